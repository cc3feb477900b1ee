/** Whether the member still accepts work: running, then closing or failed. */
export class Lifecycle {
  /**
   * Whether this member's name and client URLs have been published through Raft, which shows that
   * it has caught up at least once.
   */
  isPublished = false;
  /** Called once, with the first fatal error, or with undefined after `halt`. */
  onFailed: ((error: Error | undefined) => void) | undefined;
  #hasFailed = false;
  #isClosing = false;
  #isHalted = false;

  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  get isHalted(): boolean {
    return this.#isHalted;
  }

  /** Whether the member is closing or has failed. New requests then get `server stopped`. */
  get isStopped(): boolean {
    return this.#isClosing || this.#hasFailed;
  }

  beginClose(): void {
    this.#isClosing = true;
  }

  fail(error: Error): void {
    this.#end(error);
  }

  /** Stops Raft for good, as a failure does, but lets the process live to serve local reads. */
  halt(): void {
    this.#isHalted = true;
    this.#end(undefined);
  }

  #end(error: Error | undefined): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.onFailed?.(error);
  }
}
