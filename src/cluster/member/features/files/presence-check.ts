/** Notices that a file which the member has open is no longer at its path. */
import { errorText } from "#base";
import type { Logger } from "#io";

const PERIOD_MS = 1_000;

export interface OpenPath {
  /** What the file is, for an operator: "WAL" or "store". */
  readonly what: string;
  readonly path: string;
  /** The member never puts another file at this path. */
  readonly isFixed: boolean;
}

export interface PresenceCheckOptions {
  readonly identify: (path: string) => Promise<string | undefined>;
  /** Leaves out a file while the member itself is replacing it. */
  readonly paths: () => readonly OpenPath[];
  readonly onLost: (file: OpenPath) => void;
  readonly logger: Pick<Logger, "debug">;
}

export class PresenceCheck {
  readonly #options: PresenceCheckOptions;
  /** The identity of each fixed file when it was first seen. */
  #identities = new Map<string, string>();
  /** The paths that the last check did not find. */
  #missing = new Set<string>();
  #dueAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: PresenceCheckOptions) {
    this.#options = options;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#dueAtMs) return;
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    void this.#check()
      // The write check reports a directory that cannot be read.
      .catch((error: unknown) =>
        this.#options.logger.debug("cannot check the member's files", { error: errorText(error) }),
      )
      .finally(() => (this.#dueAtMs = nowMs + PERIOD_MS));
  }

  /** A file counts as lost at the second check, since the member may have been replacing it. */
  async #check(): Promise<void> {
    const { identify, paths, onLost } = this.#options;
    const identities = new Map<string, string>();
    const missing = new Set<string>();
    for (const file of paths()) {
      const { path, isFixed } = file;
      const found = await identify(path);
      const expected = (isFixed ? this.#identities.get(path) : undefined) ?? found;
      if (expected !== undefined) identities.set(path, expected);
      if (found !== undefined && found === expected) continue;
      if (this.#missing.has(path)) return onLost(file);
      missing.add(path);
    }
    this.#identities = identities;
    this.#missing = missing;
  }
}
