/**
 * One end of a call between two threads. The caller and the called thread each have a ThreadCall.
 * Each end can stream items to the other under flow control, and then finishes with a value or an
 * error.
 */
import type { Transferable } from "node:worker_threads";
import { errorText, toError } from "#base";

/**
 * How many items may be in flight. With two, the sender can prepare an item while the receiver
 * works on the previous item.
 */
const ITEMS_AHEAD = 2;

export type CallFrame =
  | { readonly kind: "item" | "end"; readonly value: unknown }
  | { readonly kind: "taken" }
  /** An error is sent as plain properties, because cloning it would drop `name` and `code`. */
  | { readonly kind: "error"; readonly properties: object };

/**
 * A message from the parent to the worker thread. The worker answers "ping" with "alive", and also
 * sends "alive" unprompted during long synchronous work.
 */
export type ParentMessage =
  | { readonly kind: "ping" | "stop" }
  | {
      readonly kind: "start";
      readonly id: number;
      readonly method: string;
      readonly request: never;
    }
  | ({ readonly id: number } & (CallFrame | { readonly kind: "cancel" }));

export type ThreadMessage =
  | { readonly kind: "alive" }
  | { readonly kind: "notice"; readonly notice: never }
  | ({ readonly id: number } & CallFrame);

interface Port {
  postMessage(message: unknown, moved?: readonly Transferable[]): void;
}

export class ThreadCall {
  readonly #port: Port;
  readonly #id: number;
  /** Items that have arrived but were not consumed yet. Flow control bounds their number. */
  readonly #arrived: unknown[] = [];
  #outcome: { readonly value: unknown } | Error | undefined;
  #aborted: Error | undefined;
  #inFlight = 0;
  #changed = Promise.withResolvers<void>();

  constructor(port: Port, id: number) {
    this.#port = port;
    this.#id = id;
  }

  /** Sends an item, and resolves when the next may be sent. Rejects if the call is over. */
  async send(value: unknown, moved?: readonly Transferable[]): Promise<void> {
    this.#post({ kind: "item", value }, moved);
    this.#inFlight += 1;
    while (this.#inFlight >= ITEMS_AHEAD && !this.#aborted) await this.#changed.promise;
    if (this.#aborted) throw this.#aborted;
  }

  /** Sends each chunk. If `owns` is set, a chunk that fills its buffer is moved, not copied. */
  async sendChunks(
    chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    owns: boolean,
  ): Promise<void> {
    for await (const chunk of chunks) {
      const isWhole = chunk.length === chunk.buffer.byteLength;
      const moved = owns && isWhole ? chunk : new Uint8Array(chunk);
      await this.send(moved, [moved.buffer as ArrayBuffer]);
    }
  }

  /** Yields the other end's items. Returns its value, or throws its error. */
  async *receive<Item = Uint8Array>(): AsyncGenerator<Item, unknown> {
    for (;;) {
      if (this.#arrived.length > 0) {
        this.#post({ kind: "taken" });
        yield this.#arrived.shift() as Item;
      } else if (this.#outcome === undefined) await this.#changed.promise;
      else if (this.#outcome instanceof Error) throw this.#outcome;
      else return this.#outcome.value;
    }
  }

  end(value?: unknown, moved?: readonly Transferable[]): void {
    this.#post({ kind: "end", value }, moved);
  }

  /** Fails the call. The other end receives the error's message and its plain-data properties. */
  fail(error: unknown): void {
    const plain = Object.entries(toError(error)).filter(
      ([, value]) => value instanceof Uint8Array || !["object", "function"].includes(typeof value),
    );
    const properties = { ...Object.fromEntries(plain), message: errorText(error) };
    this.#post({ kind: "error", properties });
  }

  accept(frame: CallFrame): void {
    if (frame.kind === "item") this.#arrived.push(frame.value);
    else if (frame.kind === "taken") this.#inFlight -= 1;
    else if (frame.kind === "error") this.#outcome ??= Object.assign(new Error(), frame.properties);
    else this.#outcome ??= { value: frame.value };
    this.#wake();
  }

  /** Makes pending `send` and `receive` calls fail with `reason`, and stops all further sending. */
  abort(reason: Error): void {
    this.#aborted ??= reason;
    this.#outcome ??= reason;
    this.#wake();
  }

  #post(frame: CallFrame, moved?: readonly Transferable[]): void {
    if (!this.#aborted) this.#port.postMessage({ id: this.#id, ...frame }, moved);
  }

  #wake(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }
}

/** The abort reason for a call that has ended, or that its caller has abandoned. */
export const CALL_OVER = new Error("the call between two threads is over");
