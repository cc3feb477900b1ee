/** Picks one of a member's URLs and keeps it until it fails, then moves to the next. */
export class UrlPicker {
  #urls: readonly string[];
  #picked = 0;

  constructor(urls: readonly string[]) {
    this.#urls = urls;
  }

  /** The current URL; undefined if the member has none. */
  pick(): string | undefined {
    return this.#urls[this.#picked];
  }

  all(): readonly string[] {
    return this.#urls;
  }

  /** Advances to the next URL, unless another caller has already moved past `url`. */
  unreachable(url: string): void {
    if (this.#urls[this.#picked] !== url) return;
    this.#picked = (this.#picked + 1) % this.#urls.length;
  }

  update(urls: readonly string[]): void {
    this.#urls = urls;
    this.#picked = 0;
  }
}
