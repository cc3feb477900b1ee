/** The messages that arrived while a call was paused, oldest first. */
import { Deque } from "#base";
import { KEPT_MESSAGE_BYTES } from "./limits.ts";
import { type BufferBudget, compact } from "./message-reader.ts";

export class Inbox {
  readonly #budget: BufferBudget;
  readonly #messages = new Deque<Buffer>();
  #isDraining = false;

  constructor(budget: BufferBudget) {
    this.#budget = budget;
  }

  get isEmpty(): boolean {
    return this.#messages.first === undefined;
  }

  /** Returns false, keeping nothing, if the connection's memory budget is exhausted. */
  keep(message: Buffer): boolean {
    if (!this.#budget.take(message.length + KEPT_MESSAGE_BYTES)) return false;
    this.#messages.push(compact(message));
    return true;
  }

  /**
   * Passes messages to `deliver` until it pauses the call again, and returns whether the inbox is
   * empty and the call still runs. If `deliver` resumes the call, the nested `drain` returns false
   * and the outer one continues, so that the stack does not grow with the messages.
   */
  drain(isPaused: () => boolean, deliver: (message: Buffer) => void): boolean {
    if (this.#isDraining) return false;
    this.#isDraining = true;
    try {
      while (!isPaused() && !this.isEmpty) deliver(this.#take());
    } finally {
      this.#isDraining = false;
    }
    return !isPaused();
  }

  clear(): void {
    while (!this.isEmpty) this.#take();
  }

  #take(): Buffer {
    const message = this.#messages.shift() as Buffer;
    this.#budget.give(message.length + KEPT_MESSAGE_BYTES);
    return message;
  }
}
