import type { Code } from "./code.ts";

/**
 * An error returned to clients: a gRPC code and etcd's exact text. It has no stack trace, and the
 * errors in table.ts are shared constants, so returning an error costs nothing. Do not throw these
 * errors on hot paths.
 */
export class EtcdError extends Error {
  readonly id: string;
  readonly code: Code;

  constructor(id: string, code: Code, message: string) {
    const limit = Error.stackTraceLimit;
    Error.stackTraceLimit = 0;
    super(message);
    Error.stackTraceLimit = limit;
    this.name = "EtcdError";
    this.id = id;
    this.code = code;
  }
}
