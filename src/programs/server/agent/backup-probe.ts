/**
 * Looks for backups while a host has no cluster. The agent asks on every tick, so the location is
 * listed in the background, and less often if that is slow: a bucket charges for each page.
 */
import { errorText } from "#base";
import type { FoundBackups } from "#fleet";
import type { Clock } from "#io";

const INTERVAL_MS_MIN = 2_000;
const INTERVAL_MS_MAX = 300_000;
/** The pause after a successful check is this many times its duration. */
const PAUSE_FACTOR = 50;
/** A result stays valid for this long after the next check was due. */
const GRACE_MS = 10_000;

export interface BackupProbeOptions {
  readonly clock: Clock;
  /** --initial-restore-from and --backup-location; "" if not set. */
  readonly restoreFrom: string;
  readonly location: string;
  readonly hasBackups: (location: string) => Promise<boolean>;
}

export class BackupProbe {
  readonly #options: BackupProbeOptions;
  #found: FoundBackups = unknown("the check has not finished");
  #dueMs = Number.NEGATIVE_INFINITY;
  #isChecking = false;

  constructor(options: BackupProbeOptions) {
    this.#options = options;
  }

  /** The latest result. Never "none" unless a recent listing of each location succeeded. */
  find(): FoundBackups {
    const { clock, restoreFrom, location } = this.#options;
    if (restoreFrom === "" && location === "") return { backups: "none" };
    const lateMs = clock.monotonicMs() - this.#dueMs;
    if (lateMs >= 0 && !this.#isChecking) void this.#check();
    const isStale = lateMs > GRACE_MS && this.#found.backups === "none";
    return isStale ? unknown("the check has not finished") : this.#found;
  }

  async #check(): Promise<void> {
    const { clock, restoreFrom, location, hasBackups } = this.#options;
    const has = async (text: string): Promise<boolean> => text !== "" && (await hasBackups(text));
    const startMs = clock.monotonicMs();
    let pauseMs = INTERVAL_MS_MIN;
    this.#isChecking = true;
    try {
      if (await has(restoreFrom)) this.#found = { backups: "restorable" };
      else if (location !== restoreFrom && (await has(location)))
        this.#found = { backups: "found" };
      else this.#found = { backups: "none" };
      pauseMs = Math.max(pauseMs, PAUSE_FACTOR * (clock.monotonicMs() - startMs));
    } catch (error) {
      this.#found = unknown(errorText(error));
    }
    this.#dueMs = clock.monotonicMs() + Math.min(pauseMs, INTERVAL_MS_MAX);
    this.#isChecking = false;
  }
}

function unknown(backupsError: string): FoundBackups {
  return { backups: "found", backupsError };
}
