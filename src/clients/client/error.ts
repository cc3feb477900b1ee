import { Code, codeName, type ErrorId, errors } from "#errors";

const idByText: ReadonlyMap<string, ErrorId> = new Map(
  Object.entries(errors).map(([id, row]) => [row.message, id as ErrorId]),
);

const TIMED_OUT = errors.DeadlineExceeded.message;

/**
 * Makes `instanceof` true for this class's errors from every copy of the library, since a program
 * can load both `holdfast` and `holdfast-client`.
 */
export function shareAcrossCopies(type: abstract new (...all: never[]) => Error, name: string) {
  const mark = Symbol.for(`holdfast.client.${name}`);
  Object.defineProperty(type.prototype, mark, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: typeof type, value: unknown): boolean {
      // For a subclass, which inherits this method, use the ordinary `instanceof`. Otherwise every
      // subclass would match the errors of every other subclass.
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === "object" && value !== null && mark in value;
    },
  });
}

/**
 * A failed call. `message` is the server's text, which matches etcd's, or the usual gRPC text for a
 * client-side failure, such as "context canceled". A timeout's message also gives the cause if it
 * is known, so test `code` or `id` instead of the text.
 */
export class ClientError extends Error {
  /** The error's name in stack traces. Use `instanceof` to tell the subclasses apart. */
  override readonly name: string = "ClientError";
  /** The gRPC status code. 1 (CANCELLED) always comes from the caller's signal or `close`. */
  readonly code: Code;
  /** The endpoint that the error relates to, if known. */
  readonly endpoint: string | undefined;
  /** The underlying cause for an operator to read, such as the last connection error. */
  readonly detail: string | undefined;
  /**
   * If no endpoint could be connected to: Node's error codes, such as "ECONNREFUSED" or
   * "CERT_HAS_EXPIRED", and "EOF" for a server that closed the connection.
   */
  declare readonly connectionCodes?: readonly string[];
  /**
   * True if the request certainly had no effect, because the server never received it or rejected
   * it unread. If false, the outcome is unknown.
   */
  readonly isUnprocessed: boolean;

  /** Creates an error from a gRPC status. `more` sets the properties of the same names. */
  constructor(
    code: Code,
    message: string,
    more: {
      endpoint?: string | undefined;
      detail?: string | undefined;
      connectionCodes?: readonly string[] | undefined;
      isUnprocessed?: boolean;
    } = {},
  ) {
    super(message);
    this.code = code;
    this.endpoint = more.endpoint;
    this.detail = more.detail;
    if (more.connectionCodes?.length) this.connectionCodes = more.connectionCodes;
    this.isUnprocessed = more.isUnprocessed ?? false;
  }

  /** The name of this etcd error, such as "Compacted"; undefined for other messages. */
  get id(): ErrorId | undefined {
    return this.message.startsWith(`${TIMED_OUT}: `)
      ? "DeadlineExceeded"
      : idByText.get(this.message);
  }

  /** The error as Go clients print it: `rpc error: code = Unavailable desc = ...`. */
  get statusText(): string {
    return `rpc error: code = ${codeName(this.code)} desc = ${this.message}`;
  }
}

shareAcrossCopies(ClientError, "ClientError");

/** Whether `error` is the etcd error named `id`: `isRefusal(error, "LeaseNotFound")`. */
export function isRefusal(error: unknown, id: ErrorId): boolean {
  return error instanceof ClientError && error.id === id;
}

/**
 * Rejects with `error`, after replacing the stack of a socket or timer callback with that of the
 * functions that await the result. V8 finds those by following the promises, so a call that
 * succeeds pays nothing.
 */
export async function rejectWithCaller(error: unknown): Promise<never> {
  // A promise that is resolved with this one takes a microtask to subscribe to it.
  await Promise.resolve();
  await Promise.resolve();
  if (error instanceof ClientError) Error.captureStackTrace(error);
  throw error;
}

export function cancelled(): ClientError {
  return new ClientError(Code.CANCELLED, "context canceled");
}

export function deadlineExceeded(awaited?: string): ClientError {
  const text = awaited === undefined ? TIMED_OUT : `${TIMED_OUT}: waited too long for ${awaited}`;
  return new ClientError(Code.DEADLINE_EXCEEDED, text);
}

export function closing(): ClientError {
  const text = "grpc: the client connection is closing";
  return new ClientError(Code.CANCELLED, text, { isUnprocessed: true });
}
