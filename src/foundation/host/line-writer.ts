import { openSync, write } from "node:fs";

/**
 * Appends lines to a descriptor without blocking the event loop. One write is in flight at a time,
 * and lines that arrive meanwhile are batched into the next, in order.
 * Lines beyond `backlogBytesMax` are dropped and counted, because a stuck log reader must not stall
 * the member. Write errors (a closed pipe, a full disk) also drop lines.
 */
export class LineWriter {
  droppedLines = 0;
  readonly #descriptorFor: (bytes: number) => number;
  readonly #backlogBytesMax: number;
  #waiting = "";
  #isWriting = false;
  #idleWaiters: (() => void)[] = [];

  /** `descriptor` may be a function, which is called before each batch of whole lines. */
  constructor(descriptor: number | ((bytes: number) => number), backlogBytesMax: number) {
    this.#descriptorFor = typeof descriptor === "number" ? () => descriptor : descriptor;
    this.#backlogBytesMax = backlogBytesMax;
  }

  /** Opens the file at `path` for appending, creating it with mode 0600. */
  static open(path: string, backlogBytesMax: number): LineWriter {
    return new LineWriter(openSync(path, "a", 0o600), backlogBytesMax);
  }

  write(line: string): void {
    if (this.#waiting.length + line.length > this.#backlogBytesMax) {
      this.droppedLines += 1;
      return;
    }
    this.#waiting += line;
    if (!this.#isWriting) this.#start();
  }

  /** Resolves when all lines so far have reached the kernel, or after `limitMs`. */
  async flush(limitMs: number): Promise<void> {
    if (!this.#isWriting) return;
    await new Promise<void>((resolve) => {
      const limit = setTimeout(resolve, limitMs);
      this.#idleWaiters.push(() => {
        clearTimeout(limit);
        resolve();
      });
    });
  }

  /** Batches the lines of one event-loop iteration into one write. */
  #start(): void {
    this.#isWriting = true;
    setImmediate(() => this.#next());
  }

  #next(): void {
    if (this.#waiting === "") {
      this.#isWriting = false;
      for (const waiter of this.#idleWaiters.splice(0)) waiter();
      return;
    }
    const batch = Buffer.from(this.#waiting);
    this.#waiting = "";
    this.#send(this.#descriptorFor(batch.length), batch, 0);
  }

  #send(descriptor: number, batch: Buffer, from: number): void {
    write(descriptor, batch, from, batch.length - from, null, (error, written) => {
      if (error?.code === "EAGAIN") setTimeout(() => this.#send(descriptor, batch, from), 10);
      else if (error || written === 0 || from + written === batch.length) this.#next();
      else this.#send(descriptor, batch, from + written);
    });
  }
}
