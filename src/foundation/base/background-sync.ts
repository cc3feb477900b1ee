/**
 * Runs fsync in the background while a file is being written, so that disk and CPU work overlap.
 */
export class BackgroundSync {
  readonly #sync: () => Promise<void>;
  /** The running sync, if any. A failed sync stays here, which prevents any further sync. */
  #running: Promise<void> | undefined;
  #isDirty = false;

  /** `sync` syncs the file, which must stay open until `settled` has resolved. */
  constructor(sync: () => Promise<void>) {
    this.#sync = sync;
  }

  /** Starts a sync, or queues one behind the running sync. Call it after each write. */
  begin(): void {
    this.#isDirty = true;
    if (this.#running !== undefined) return;
    this.#running = this.#run();
    // Avoid an unhandled rejection. The caller gets the failure from `finished`.
    this.#running.catch(() => undefined);
  }

  /** Resolves when everything that was written before the last `begin` is durable. */
  async finished(): Promise<void> {
    await this.#running;
  }

  /** Waits like `finished`, but never rejects. Use it to clean up after an error. */
  async settled(): Promise<void> {
    await this.#running?.catch(() => undefined);
  }

  async #run(): Promise<void> {
    while (this.#isDirty) {
      this.#isDirty = false;
      await this.#sync();
    }
    this.#running = undefined;
  }
}
