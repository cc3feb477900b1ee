/**
 * Keeps a log entry atomic on disk even when it is applied in several slices.
 *
 * Many components may commit the backend at any time. A commit between two slices would store half
 * of the entry's changes under the previous entry's index, so such a commit waits until the entry
 * is fully applied.
 */
import { DigestingBackend } from "#integrity";

export class AtomicEntryBackend extends DigestingBackend {
  /** Set while an entry is half applied. */
  #entry: PromiseWithResolvers<void> | undefined;
  /** A commit that was requested while an entry is half applied, and waits for the entry's end. */
  #commit: PromiseWithResolvers<void> | undefined;

  /** Settles when the half-applied entry is finished or abandoned; undefined when there is none. */
  get entryEnd(): Promise<void> | undefined {
    return this.#entry?.promise;
  }

  holdCommits(): void {
    this.#entry ??= Promise.withResolvers<void>();
  }

  /**
   * Allows commits again once an entry is fully applied. A deferred commit starts at once, before
   * the next entry can defer it again.
   */
  releaseCommits(): void {
    const commit = this.#commit;
    this.#entry?.resolve();
    this.#entry = undefined;
    this.#commit = undefined;
    commit?.resolve(super.commit());
  }

  override commit(): Promise<void> {
    if (this.#entry === undefined) return super.commit();
    this.#commit ??= Promise.withResolvers<void>();
    return this.#commit.promise;
  }

  override abandon(): void {
    super.abandon();
    this.releaseCommits();
  }

  override close(): Promise<void> {
    if (this.#entry !== undefined) this.abandon();
    return super.close();
  }
}
