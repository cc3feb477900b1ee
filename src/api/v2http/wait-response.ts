/**
 * Writes the body of the response to a v2 `?wait=true` request. The body is a single event or, with
 * `stream=true`, a series of events with one on each line.
 */
import type { HttpChannel } from "#io";
import { eventJson } from "./render.ts";
import type { TimedEvent } from "./watch-hub.ts";

/** The most events queued for a slow client. On overflow, they are sent and the response ends. */
const BACKLOG_MAX = 1_000;

export class WaitResponse {
  readonly #isStream: boolean;
  readonly #onGone: () => void;
  readonly #later: (run: () => void) => void;
  readonly #backlog: TimedEvent[] = [];
  #channel: HttpChannel | undefined;
  #hasCapacity = true;
  #isEnding = false;

  /**
   * `later` runs work in the client's next turn. `onGone` is called when the response has ended or
   * the client has left. It may be called twice.
   */
  constructor(isStream: boolean, later: (run: () => void) => void, onGone: () => void) {
    this.#later = later;
    this.#isStream = isStream;
    this.#onGone = onGone;
  }

  open(channel: HttpChannel): void {
    this.#channel = channel;
    channel.onClose = this.#onGone;
    channel.onDrain = () => {
      this.#hasCapacity = true;
      this.#flush();
    };
    this.#flush();
  }

  /** Queues an event for the client. Returns false if the response takes no further events. */
  deliver(event: TimedEvent): boolean {
    this.#backlog.push(event);
    this.#isEnding = !this.#isStream || this.#backlog.length > BACKLOG_MAX;
    // One event may have thousands of watchers, which must not all be written while it is applied.
    // A burst is written at once, or it would overflow the backlog of a client that keeps up.
    if (this.#backlog.length > BACKLOG_MAX / 2) this.#flush();
    else if (this.#backlog.length === 1) this.#later(() => this.#flush());
    return !this.#isEnding;
  }

  end(): void {
    this.#isEnding = true;
    this.#flush();
  }

  #flush(): void {
    const channel = this.#channel;
    if (channel === undefined) return;
    while (this.#hasCapacity && this.#backlog.length > 0) {
      const { event, atMs } = this.#backlog.shift() as TimedEvent;
      this.#hasCapacity = channel.write(eventJson(event, atMs));
    }
    if (!this.#isEnding || this.#backlog.length > 0) return;
    this.#channel = undefined;
    channel.end();
    this.#onGone();
  }
}
