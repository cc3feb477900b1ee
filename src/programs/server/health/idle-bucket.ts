/** Checks that a host that is not currently uploading backups could write to the backup bucket. */
import { codeOf, errorText } from "#base";
import type { Clock, ObjectStore } from "#io";

/**
 * The time between successful checks. It is long because requests cost money, and a versioned
 * bucket keeps every deleted test object.
 */
const PERIOD_MS = 3_600_000;
const RETRY_MS = 10_000;

type Store = Pick<ObjectStore, "write" | "remove">;
/** Opens the bucket for the duration of `use`. */
type WithStore = (use: (store: Store) => Promise<void>) => Promise<void>;

export class IdleBucket {
  readonly #withStore: WithStore;
  readonly #clock: Clock;
  /**
   * The test object's name. Every check reuses it, since a failed write may have left the object.
   */
  readonly #name: string;
  #isWritten = false;
  #failure: string | undefined;
  #dueMs = 0;

  constructor(withStore: WithStore, clock: Clock) {
    this.#withStore = withStore;
    this.#clock = clock;
    this.#name = `write-check-${Math.round(clock.wallMs())}`;
  }

  /** Returns the last check's failure, if any, and starts the next check if it is due. */
  check(): string | undefined {
    if (this.#clock.monotonicMs() >= this.#dueMs) void this.#run();
    return this.#failure;
  }

  async #run(): Promise<void> {
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#failure = await this.#withStore((store) => this.#probe(store)).then(
      () => undefined,
      errorText,
    );
    this.#dueMs = this.#clock.monotonicMs() + (this.#failure === undefined ? PERIOD_MS : RETRY_MS);
  }

  /** Writes and deletes a test object. Skips the write if the last object could not be deleted. */
  async #probe(store: Store): Promise<void> {
    if (!this.#isWritten) await store.write(this.#name, content());
    this.#isWritten = true;
    try {
      await store.remove(this.#name);
      this.#isWritten = false;
    } catch (error) {
      // Ignore a denied delete: backups can be uploaded without that permission.
      if (codeOf(error) !== "EACCES") throw error;
    }
  }
}

async function* content(): AsyncGenerator<Uint8Array> {
  yield Buffer.from(
    "A Holdfast standby checked that it can write here. You may delete this file.\n",
  );
}
