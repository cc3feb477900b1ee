/** Per-stream state of a server connection: a gRPC call or a plain HTTP request. */
export interface Exchange {
  streamData(chunk: Buffer, lo: number, hi: number, endStream: boolean): void;
  /** The client ended the request with a HEADERS frame: its trailers, or headers without a body. */
  streamEnd(): void;
  /** The peer reset the stream, or the connection is gone. No further method is called. */
  streamReset(): void;
  streamDrain(): void;
  /** Called when the request's deadline has passed. */
  expire(): void;
  readonly deadlineMs: number;
  /** True until the client has sent its whole request. No handler has seen the exchange yet. */
  readonly awaitsRequest: boolean;
}
