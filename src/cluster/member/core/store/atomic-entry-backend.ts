/**
 * Keeps an entry that is applied in slices atomic on disk.
 *
 * Many parts of a member commit the backend whenever they like. Between two slices that would store
 * half an entry under the index of the one before, so such commits wait for the end of the entry.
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

  /** Starts any deferred commit at once, before the next entry can defer it again. */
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
