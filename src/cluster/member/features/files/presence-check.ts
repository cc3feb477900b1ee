/** Notices that a file which the member has open is no longer at its path. */
import { errorText } from "#base";
import type { Logger } from "#io";

const PERIOD_MS = 1_000;
/** The check interval while no entries are applied, and so no new write could be lost. */
const IDLE_PERIOD_MS = 5_000;

export interface OpenPath {
  /** What the file is, for an operator: "WAL" or "store". */
  readonly what: string;
  readonly path: string;
  /**
   * The object that has the file open. A new owner shows that the member itself replaced the file.
   */
  readonly owner: object;
}

export interface PresenceCheckOptions {
  readonly identify: (path: string) => Promise<string | undefined>;
  /** The files to check. Omits a file while the member itself is replacing it. */
  readonly paths: () => readonly OpenPath[];
  readonly onLost: (file: OpenPath) => void;
  readonly logger: Pick<Logger, "debug">;
}

interface Identity {
  readonly owner: object;
  readonly id: string;
}

export class PresenceCheck {
  readonly #options: PresenceCheckOptions;
  /** The identity of each file when it was first seen. */
  #identities = new Map<string, Identity>();
  /** The paths that the last check did not find. */
  #missing = new Set<string>();
  /** When the last check began; infinite while it runs. */
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #checkedIndex = 0;

  constructor(options: PresenceCheckOptions) {
    this.#options = options;
  }

  tick(nowMs: number, appliedIndex: number): void {
    const isIdle = appliedIndex === this.#checkedIndex && this.#missing.size === 0;
    if (nowMs - this.#checkedAtMs < (isIdle ? IDLE_PERIOD_MS : PERIOD_MS)) return;
    this.#checkedAtMs = Number.POSITIVE_INFINITY;
    this.#checkedIndex = appliedIndex;
    void this.#tryCheck().then(() => (this.#checkedAtMs = nowMs));
  }

  /**
   * Runs the two consecutive checks needed to report a missing file, without a pause between them.
   * Use it only on a stopped member, which cannot be replacing a file.
   */
  async checkNow(): Promise<void> {
    await this.#tryCheck();
    await this.#tryCheck();
  }

  #tryCheck(): Promise<void> {
    // A debug line is enough, because `WriteCheck` reports an inaccessible directory.
    return this.#check().catch((error: unknown) =>
      this.#options.logger.debug("cannot check the member's files", { error: errorText(error) }),
    );
  }

  /**
   * Reports a file that is missing in two consecutive checks. A file that is missing only once may
   * just be in the middle of being replaced by the member.
   */
  async #check(): Promise<void> {
    const { identify, paths, onLost } = this.#options;
    const identities = new Map<string, Identity>();
    const missing = new Set<string>();
    for (const file of paths()) {
      const { path, owner } = file;
      const found = await identify(path);
      const known = this.#identities.get(path);
      const expected = known?.owner === owner ? known.id : found;
      if (expected !== undefined) identities.set(path, { owner, id: expected });
      if (found !== undefined && found === expected) continue;
      const isStillOpen = paths().some((open) => open.path === path && open.owner === owner);
      if (this.#missing.has(path) && isStillOpen) return onLost(file);
      missing.add(path);
    }
    this.#identities = identities;
    this.#missing = missing;
  }
}
