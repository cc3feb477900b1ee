/** Validates the fields of a request, and turns errors into what the browser shows. */
import { ClientError, isRefusal } from "#client";
import { array, boolean, count, matches, type Schema, string } from "#schema";
import type { Failure } from "./api.ts";

const STATUS_OF: Readonly<Record<Failure["kind"], number>> = {
  invalid: 400,
  login: 401,
  denied: 403,
  conflict: 409,
  compacted: 410,
  unavailable: 503,
};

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
  const detail = error instanceof ClientError && error.detail ? ` (${error.detail})` : "";
  return new RequestRefused("unavailable", message + detail);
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
