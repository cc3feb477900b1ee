/** Runs asynchronous jobs a few at a time, taking turns among clients. */
import { errors } from "#errors";
import { FairQueue, internalRequester, Lane, type Requester } from "#scheduler";

const ADMINISTRATION = internalRequester("administration");

export class BoundedQueue {
  readonly #concurrency: number;
  readonly #waitingMax: number;
  readonly #waiting = new FairQueue<{ start(): void; refuse(error: Error): void }>(1, () => 1);
  #running = 0;

  constructor(concurrency: number, waitingMax: number) {
    this.#concurrency = concurrency;
    this.#waitingMax = waitingMax;
  }

  /**
   * Runs `job` when a slot is free. If the queue is full, one job of the client with the most jobs
   * is rejected with `too many requests`.
   */
  async run<T>(job: () => Promise<T>, requester: Requester = ADMINISTRATION): Promise<T> {
    if (this.#running < this.#concurrency) this.#running += 1;
    else await this.#turn(requester);
    try {
      return await job();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) {
        this.#running -= 1;
      } else {
        this.#waiting.charge(1);
        next.start();
      }
    }
  }

  #turn(requester: Requester): Promise<void> {
    return new Promise((start, refuse) => {
      const waiting = this.#waiting;
      waiting.push(requester, Lane.SMALL, { start, refuse });
      if (waiting.size > this.#waitingMax) waiting.popHeaviest()?.refuse(errors.TooManyRequests);
    });
  }
}
