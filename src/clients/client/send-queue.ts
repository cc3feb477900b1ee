/**
 * Limits the request bytes in flight on one connection. Further requests wait here, in order,
 * because the HTTP/2 layer closes a connection that has too much data blocked by flow control.
 */
import { SEND_BYTES_IN_FLIGHT_MAX, SEND_BYTES_SMALL, WAITING_CALLS_MAX } from "./limits.ts";

export interface Sender {
  readonly bytes: number;
  /** Whether the call has already ended, in which case the queue skips it. */
  readonly isDone: boolean;
  /** Called when the call may be sent. It loses its turn unless it calls `began` synchronously. */
  resume(): void;
}

export class SendQueue {
  #bytesInFlight = 0;
  #waiting: (Sender | undefined)[] = [];
  #head = 0;
  #isDraining = false;

  /**
   * Whether a request of this size may be sent now. Small requests never wait, so that a burst
   * cannot hold up locks, leases and guards.
   */
  admits(bytes: number): boolean {
    if (bytes <= SEND_BYTES_SMALL) return true;
    return this.#head === this.#waiting.length && this.#bytesInFlight < SEND_BYTES_IN_FLIGHT_MAX;
  }

  /** Queues a call that was not admitted. Returns false if the queue is full. */
  add(sender: Sender): boolean {
    if (this.#waiting.length - this.#head >= WAITING_CALLS_MAX) return false;
    this.#waiting.push(sender);
    return true;
  }

  began(bytes: number): void {
    this.#bytesInFlight += bytes;
  }

  ended(bytes: number): void {
    this.#bytesInFlight -= bytes;
    // Prevent recursion: on a closed connection, a resumed call ends at once and calls this again.
    if (this.#isDraining || this.#waiting.length === 0) return;
    this.#isDraining = true;
    while (this.#head < this.#waiting.length && this.#bytesInFlight < SEND_BYTES_IN_FLIGHT_MAX) {
      const sender = this.#waiting[this.#head] as Sender;
      this.#waiting[this.#head] = undefined;
      this.#head += 1;
      if (!sender.isDone) sender.resume();
    }
    this.#isDraining = false;
    if (2 * this.#head < this.#waiting.length) return;
    this.#waiting = this.#waiting.slice(this.#head);
    this.#head = 0;
  }
}
