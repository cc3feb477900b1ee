/**
 * A method's retry policy. A "read" is retried after any UNAVAILABLE, and moves to another endpoint
 * if its server goes silent. An "idempotent" call is retried too, but waits for a silent server. A
 * "write" is retried only if it was certainly not processed.
 */
export type Repeat = "read" | "idempotent" | "write";

/** A call of one request and one response. */
export interface UnaryMethod<Q, R> {
  /** The gRPC path, such as "/etcdserverpb.KV/Put". */
  readonly path: string;
  /** When a failed call may be retried. */
  readonly repeat: Repeat;
  /** Encodes a request as a protobuf message. */
  encode(request: Q): Buffer;
  /** Decodes a response, or throws if it is malformed. The result may hold views into `bytes`. */
  decode(bytes: Buffer): R;
}

/** A server-streaming or bidirectional call. */
export interface StreamMethod<Q, R> {
  /** The gRPC path, such as "/etcdserverpb.Watch/Watch". */
  readonly path: string;
  /** Allows more response data to be in flight and buffered, for large transfers. */
  readonly isBulk?: boolean;
  /** Encodes one request as a protobuf message. */
  encode(request: Q): Buffer;
  /** Decodes one response. */
  decode(bytes: Buffer): R;
}
