/**
 * Finishes giving up a lock, a leadership or a lease after the call for it has failed. Expiry is no
 * substitute: a session outlives an outage, and a new leader restarts every lease's TTL.
 */
import { offAbort, onAbort } from "./abort.ts";
import type { Core } from "./core.ts";
import { ClientError, isRefusal } from "./error.ts";
import { isTransient } from "./error-table.ts";
import type { WriteOptions } from "./types.ts";

type Attempt<T> = (options: WriteOptions) => Promise<T>;

/** Lasts from the first attempt until the last one has ended. */
interface Release {
  /** Aborted once there is nothing left to do, or the program wants the thing again. */
  readonly stop: AbortController;
  readonly done: { readonly promise: Promise<void>; resolve(): void };
  /** The program's own calls that are in flight. */
  calls: number;
  isRepeating: boolean;
}

export class Releases {
  readonly #core: Core;
  /** At most one for each thing that the program has held. */
  readonly #pending = new Map<string, Release>();

  constructor(core: Core) {
    this.#core = core;
    core.onClose(() => {
      for (const name of this.#pending.keys()) this.cancel(name);
    });
  }

  /**
   * Settles like `attempt`, which must be safe to repeat. After a transient error, it also repeats
   * it in the background until it succeeds, is refused, `until` is aborted or the client is closed.
   */
  async run<T>(
    name: string,
    attempt: Attempt<T>,
    options: WriteOptions,
    until?: AbortSignal,
  ): Promise<T> {
    const release = this.#pending.get(name) ?? this.#begin(name);
    release.calls += 1;
    try {
      const result = await attempt(options);
      if (release.isRepeating && this.#pending.get(name) === release) this.cancel(name);
      return result;
    } catch (error) {
      const isOver = this.#core.isClosed || release.stop.signal.aborted || until?.aborted === true;
      if (isOver || !isTransient(this.#core.meaningOf(error).remedy)) throw error;
      if (!release.isRepeating) {
        void this.#repeat(name, release, attempt, options.endpoint, until);
      }
      // `isUnprocessed` no longer holds, since the request will be sent again.
      const { code, message, endpoint, detail, connectionCodes } = error as ClientError;
      throw new ClientError(code, message, { endpoint, detail, connectionCodes });
    } finally {
      release.calls -= 1;
      this.#endIfIdle(name, release);
    }
  }

  /** If `name` is being released, a promise that resolves when that ends. */
  pending(name: string): Promise<void> | undefined {
    return this.#pending.get(name)?.done.promise;
  }

  cancel(name: string): void {
    this.#pending.get(name)?.stop.abort();
    this.#pending.delete(name);
  }

  #begin(name: string): Release {
    const [stop, done] = [new AbortController(), Promise.withResolvers<void>()];
    const release = { stop, done, calls: 0, isRepeating: false };
    this.#pending.set(name, release);
    return release;
  }

  #endIfIdle(name: string, release: Release): void {
    if (release.calls > 0 || release.isRepeating) return;
    if (this.#pending.get(name) === release) this.#pending.delete(name);
    release.done.resolve();
  }

  async #repeat(
    name: string,
    release: Release,
    attempt: Attempt<unknown>,
    endpoint: string | undefined,
    until: AbortSignal | undefined,
  ): Promise<void> {
    const { signal } = release.stop;
    const cancel = (): void => release.stop.abort();
    const backoff = this.#core.backoff();
    release.isRepeating = true;
    onAbort(until, cancel);
    for (let isDone = false; !isDone;) {
      await backoff.take(signal);
      isDone = await attempt({ signal, endpoint, isRepeatable: true }).then(
        () => true,
        // The caller has already had an error, and nobody waits for this one.
        (error: unknown) =>
          this.#core.meaningOf(error).remedy === "stop" || isRefusal(error, "LeaseNotFound"),
      );
    }
    offAbort(until, cancel);
    release.isRepeating = false;
    this.#endIfIdle(name, release);
  }
}
