/** Validates the fields of a request, and turns errors into what the browser shows. */
import { ClientError, isRefusal } from "#client";
import type { Failure } from "./api.ts";

const STATUS_OF: Readonly<Record<Failure["kind"], number>> = {
  invalid: 400,
  login: 401,
  denied: 403,
  conflict: 409,
  compacted: 410,
  unavailable: 503,
};

export class Refusal extends Error {
  readonly kind: Failure["kind"];
  readonly status: number;

  constructor(kind: Failure["kind"], message: string) {
    super(message);
    this.kind = kind;
    this.status = STATUS_OF[kind];
  }
}

export function refusalOf(error: unknown): Refusal {
  if (error instanceof Refusal) return error;
  const { message } = error as Error;
  if (isRefusal(error, "Compacted")) {
    return new Refusal("compacted", "This revision has been compacted. Choose a later one.");
  }
  if (isRefusal(error, "FutureRev")) {
    return new Refusal("invalid", "This revision does not exist yet. Choose an earlier one.");
  }
  if (isRefusal(error, "UserEmpty")) {
    const remedy = "Start the console with --user or --auth cluster.";
    return new Refusal("denied", `The cluster has authentication enabled. ${remedy}`);
  }
  if (isRefusal(error, "AuthFailed")) {
    return new Refusal("denied", "The cluster does not accept the user name or password.");
  }
  if (isDenied(error)) {
    const remedy = "Search for a prefix that your roles cover, or ask for a role that covers this.";
    return new Refusal("denied", `Your user does not have this permission. ${remedy}`);
  }
  const detail = error instanceof ClientError && error.detail ? ` (${error.detail})` : "";
  return new Refusal("unavailable", message + detail);
}

/** A watch is refused with the same text inside a longer one. */
export function isDenied(error: unknown): boolean {
  return error instanceof ClientError && error.message.includes("permission denied");
}

export class Fields {
  readonly #fields: Readonly<Record<string, unknown>>;

  constructor(json: string) {
    try {
      this.#fields = { ...JSON.parse(json) };
    } catch {
      throw new Refusal("invalid", "The request is not JSON.");
    }
  }

  text(name: string): string {
    const value = this.#fields[name];
    if (typeof value !== "string") throw invalid(name, "a string");
    return value;
  }

  count(name: string): number {
    const value = this.#fields[name];
    if (Number.isSafeInteger(value) && (value as number) >= 0) return value as number;
    throw invalid(name, "a whole number, 0 or more");
  }

  flag(name: string): boolean {
    const value = this.#fields[name];
    if (typeof value !== "boolean") throw invalid(name, "true or false");
    return value;
  }

  key(name: string): Buffer {
    return bytesOf(name, this.#fields[name]);
  }

  keys(name: string, lengthMax: number): Buffer[] {
    const value = this.#fields[name];
    if (!Array.isArray(value) || value.length > lengthMax) {
      throw invalid(name, `a list of at most ${lengthMax} keys`);
    }
    return value.map((one) => bytesOf(name, one));
  }
}

function bytesOf(name: string, value: unknown): Buffer {
  if (typeof value !== "string" || /[^\0-\xff]/.test(value)) throw invalid(name, "a byte string");
  return Buffer.from(value, "latin1");
}

function invalid(name: string, wanted: string): Refusal {
  return new Refusal("invalid", `"${name}" must be ${wanted}.`);
}
