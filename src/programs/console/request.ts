/** Validates the fields of a request, and turns errors into what the browser shows. */
import { ClientError, isRefusal } from "#client";
import { array, boolean, count, matches, type Schema, string } from "#schema";
import type { Attempt, Failure } from "./api.ts";

const STATUS_OF: Readonly<Record<Failure["kind"], number>> = {
  invalid: 400,
  login: 401,
  denied: 403,
  conflict: 409,
  compacted: 410,
  refused: 422,
  unavailable: 503,
  unknown: 504,
};

const NO_SERVICE = /deadline exceeded|timed out|no leader|leader changed|connection/;
/** Errors that repeating the request does not fix, each with its next step. */
const REFUSALS: readonly (readonly [RegExp, string])[] = [
  [
    /request is too large|larger than max/,
    "The value is too large. Shorten it, or raise --max-request-bytes on the members.",
  ],
  [/database space exceeded/, "The store is full. The Cluster page says how to free space."],
  [
    /^holdfast: .*quota/,
    "A quota is used up. Delete keys or wait, or see `holdfast ctl quota list` for the limits.",
  ],
  [/bad leader transferee/, "That member cannot lead. Choose a voting member that responds."],
];

export class RequestRefused extends Error {
  readonly kind: Failure["kind"];
  readonly status: number;

  constructor(kind: Failure["kind"], message: string) {
    super(message);
    this.kind = kind;
    this.status = STATUS_OF[kind];
  }
}

export function refusalOf(error: unknown): RequestRefused {
  if (error instanceof RequestRefused) return error;
  const { message } = error as Error;
  if (isRefusal(error, "Compacted")) {
    return new RequestRefused("compacted", "This revision has been compacted. Choose a later one.");
  }
  if (isRefusal(error, "FutureRev")) {
    return new RequestRefused(
      "invalid",
      "This revision does not exist yet. Choose an earlier one.",
    );
  }
  if (isRefusal(error, "UserEmpty")) {
    const remedy = "Start the console with --user or --auth cluster.";
    return new RequestRefused("denied", `The cluster has authentication enabled. ${remedy}`);
  }
  if (isRefusal(error, "AuthFailed")) {
    return new RequestRefused("denied", "The cluster does not accept the user name or password.");
  }
  if (isDenied(error)) {
    const remedy = "Search for a prefix that your roles cover, or ask for a role that covers this.";
    return new RequestRefused("denied", `Your user does not have this permission. ${remedy}`);
  }
  const refused = REFUSALS.find(([pattern]) => pattern.test(message));
  if (refused !== undefined) return new RequestRefused("refused", `${refused[1]} (${message})`);
  const detail = error instanceof ClientError && error.detail ? `: ${error.detail}` : "";
  const isSilent = error instanceof ClientError && NO_SERVICE.test(message);
  const text = isSilent
    ? "The cluster does not respond, or has no quorum."
    : "The cluster could not serve the request.";
  const remedy = "See the Cluster page, or run `holdfast health`, for the cause.";
  return new RequestRefused("unavailable", `${text} ${remedy} (${message}${detail})`);
}

/** Throws the error of a write that was sent, as "unknown" unless it certainly had no effect. */
export function failedWrite(error: unknown): never {
  const refusal = refusalOf(error);
  const isUnsent = error instanceof ClientError && error.isUnprocessed;
  throw refusal.kind === "unavailable" && !isUnsent
    ? new RequestRefused("unknown", refusal.message)
    : refusal;
}

/** The result of checking a write that has had no effect, but may be on its way. */
export function notApplied(): RequestRefused {
  return new RequestRefused("unknown", "It has not been applied so far. You can send it again.");
}

/**
 * Whether the error is "permission denied". A denied watch has this text inside a longer message,
 * so a substring is matched.
 */
export function isDenied(error: unknown): boolean {
  return error instanceof ClientError && error.message.includes("permission denied");
}

const KEY = string.assert((key) => !/[^\0-\xff]/.test(key));

export class RequestFields {
  readonly #fields: Readonly<Record<string, unknown>>;

  constructor(json: string) {
    try {
      this.#fields = { ...JSON.parse(json) };
    } catch {
      throw new RequestRefused("invalid", "The request is not JSON.");
    }
  }

  text(name: string): string {
    return this.#read(name, string, "a string");
  }

  count(name: string): number {
    return this.#read(name, count, "a whole number, 0 or more");
  }

  has(name: string): boolean {
    return this.#fields[name] !== undefined;
  }

  attempt(): Attempt {
    const given = this.has("attempt") ? this.text("attempt") : "first";
    if (given === "first" || given === "again" || given === "check") return given;
    throw new RequestRefused("invalid", '"attempt" must be first, again or check.');
  }

  flag(name: string): boolean {
    return this.#read(name, boolean, "true or false");
  }

  key(name: string): Buffer {
    return Buffer.from(this.#read(name, KEY, "a byte string"), "latin1");
  }

  keys(name: string, lengthMax: number): Buffer[] {
    const list = array().assert((keys) => keys.length <= lengthMax);
    this.#read(name, list, `a list of at most ${lengthMax} keys`);
    return this.#read(name, array(KEY), "a byte string").map((key) => Buffer.from(key, "latin1"));
  }

  #read<T>(name: string, schema: Schema<T>, wanted: string): T {
    const value = this.#fields[name];
    if (matches(schema, value)) return value;
    throw new RequestRefused("invalid", `"${name}" must be ${wanted}.`);
  }
}
