/**
 * A method's retry policy (FR-34). "read": safe to repeat, so it is retried on any UNAVAILABLE.
 * "idempotent": the same, but it changes something, so it is not taken from a silent server.
 * "write": retried only if it was certainly not processed.
 */
export type Repeat = "read" | "idempotent" | "write";

/** A call of one request and one response. */
export interface UnaryMethod<Q, R> {
  /** The gRPC path, such as "/etcdserverpb.KV/Put". */
  readonly path: string;
  readonly repeat: Repeat;
  encode(request: Q): Buffer;
  /** The result may hold views into `bytes`. Throws MalformedError. */
  decode(bytes: Buffer): R;
}

/** A server-streaming or bidirectional call. */
export interface StreamMethod<Q, R> {
  readonly path: string;
  /** The responses are a large transfer, of which more may be in flight and buffered. */
  readonly isBulk?: boolean;
  encode(request: Q): Buffer;
  decode(bytes: Buffer): R;
}
