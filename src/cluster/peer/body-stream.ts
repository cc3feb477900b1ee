/** Pull-based reading of an HTTP body, with bounded read-ahead. */
import { assert, freeBuffer } from "#base";
import type { HttpBody, HttpHeaders } from "#io";

/** Read-ahead limit. Above it, the connection is paused until half has been consumed. */
const AHEAD_BYTES_MAX = 1024 * 1024;

export class BodyStream {
  readonly #body: HttpBody;
  #queue: Buffer[] = [];
  #bytes = 0;
  #isPaused = false;
  #trailers: HttpHeaders | undefined;
  #error: Error | undefined;
  #wake: (() => void) | undefined;

  /** The body fails after `silenceMs` without data, even while nobody is reading it. */
  constructor(body: HttpBody, silenceMs: number) {
    this.#body = body;
    const events = {
      onData: (chunk: Buffer) => this.#onData(chunk),
      onEnd: (trailers: HttpHeaders) => {
        this.#trailers = trailers;
        this.#wake?.();
      },
      onError: (error: Error) => {
        this.#error = error;
        this.#wake?.();
      },
    };
    body.start(events, silenceMs);
  }

  /** The HTTP trailers; undefined until the body has ended and all chunks are consumed. */
  get trailers(): HttpHeaders | undefined {
    return this.#queue.length === 0 ? this.#trailers : undefined;
  }

  #onData(chunk: Buffer): void {
    this.#queue.push(chunk);
    this.#bytes += chunk.length;
    if (!this.#isPaused && this.#bytes > AHEAD_BYTES_MAX) {
      this.#isPaused = true;
      this.#body.pause();
    }
    this.#wake?.();
  }

  /** The next chunk, or undefined at the end. Rejects if the body failed. One call at a time. */
  async next(): Promise<Buffer | undefined> {
    for (;;) {
      const chunk = this.#queue.shift();
      if (chunk !== undefined) return this.#consume(chunk);
      if (this.#error !== undefined) throw this.#error;
      if (this.#trailers !== undefined) return undefined;
      assert(this.#bytes === 0 && !this.#isPaused, "an empty queue must not pause the body");
      assert(this.#wake === undefined, "a body must have one reader");
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = undefined;
    }
  }

  #consume(chunk: Buffer): Buffer {
    this.#bytes -= chunk.length;
    if (this.#isPaused && this.#bytes <= AHEAD_BYTES_MAX / 2) {
      this.#isPaused = false;
      this.#body.resume();
    }
    return chunk;
  }

  /** Reads exactly `count` bytes and leaves the rest queued. Rejects if the body ends first. */
  async read(count: number): Promise<Buffer> {
    const parts: Buffer[] = [];
    let missing = count;
    while (missing > 0) {
      const chunk = await this.next();
      if (chunk === undefined) throw new Error("unexpected end of the body");
      const part = chunk.subarray(0, missing);
      parts.push(part);
      missing -= part.length;
      if (part.length === chunk.length) continue;
      const rest = chunk.subarray(part.length);
      this.#queue.unshift(rest);
      this.#bytes += rest.length;
    }
    return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts, count);
  }

  /**
   * Yields the remaining chunks. A chunk is valid only until the next one is requested. Abandoning
   * the iteration destroys the body.
   */
  async *chunks(): AsyncGenerator<Buffer> {
    let isComplete = false;
    try {
      for (;;) {
        const chunk = await this.next();
        if (chunk === undefined) break;
        yield chunk;
        freeChunk(chunk);
      }
      isComplete = true;
    } finally {
      if (!isComplete) this.#body.destroy();
    }
  }
}

/**
 * Frees a chunk's memory immediately. Left to the garbage collector, chunks trigger a major GC
 * every 25 MB, which takes a quarter of the CPU time of a member that receives a snapshot.
 */
function freeChunk({ buffer, length }: Buffer): void {
  if (buffer.byteLength === length) freeBuffer(buffer);
}
