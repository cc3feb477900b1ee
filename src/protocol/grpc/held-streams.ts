/**
 * Flow control for large messages. When a connection's buffer budget runs low, streams with a
 * partly received message get no flow-control window updates until memory is freed. One stream is
 * always allowed to continue, to avoid deadlock.
 */
import type { Http2Connection, Stream } from "#http2";
import type { Exchange } from "./exchange.ts";
import type { BufferBudget } from "./message-reader.ts";

export class HeldStreams {
  readonly #http2: Http2Connection<Exchange>;
  readonly #budget: BufferBudget;
  /** Paused streams, oldest first. */
  readonly #held = new Set<Stream<Exchange>>();
  #passing: Stream<Exchange> | undefined = undefined;

  constructor(http2: Http2Connection<Exchange>, budget: BufferBudget) {
    this.#http2 = http2;
    this.#budget = budget;
  }

  /** Called when the stream has received part of a message and expects more. */
  partCame(stream: Stream<Exchange>): void {
    if (!this.#budget.isLow || stream === this.#passing || this.#held.has(stream)) return;
    if (this.#passing === undefined) {
      this.#passing = stream;
      return;
    }
    this.#held.add(stream);
    this.#http2.pauseStream(stream);
  }

  /** Called when the stream's message is complete or its call has ended. */
  done(stream: Stream<Exchange>): void {
    if (stream === this.#passing) this.#passing = undefined;
    this.#held.delete(stream);
    for (const next of this.#held) {
      if (this.#budget.isLow) {
        if (this.#passing !== undefined) return;
        this.#passing = next;
      }
      this.#held.delete(next);
      this.#http2.resumeStream(next);
    }
  }
}
