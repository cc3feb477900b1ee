/**
 * Looks for backups while a host has no cluster. The agent needs the result on every tick, so it is
 * cached and refreshed in the background. A slow listing is repeated less often, since a bucket
 * charges for each page of results.
 */
import { errorText } from "#base";
import { type FoundBackups, hasLaterWrites, type HostBackups } from "#fleet";
import type { Clock } from "#io";

const INTERVAL_MS_MIN = 2_000;
const INTERVAL_MS_MAX = 300_000;
/** The pause after a successful check is this many times its duration. */
const PAUSE_FACTOR = 50;
/** A result of "no backups" is no longer trusted once the next check is overdue by this long. */
const GRACE_MS = 10_000;
/** After a failed restore, this host stops offering its backups to the fleet for this long. */
const WITHDRAWN_MS = 60_000;

export interface BackupProbeOptions {
  readonly clock: Clock;
  /** --initial-restore-from and --backup-location; "" if not set. */
  readonly restoreFrom: string;
  readonly location: string;
  /** Describes the backups at a location. Resolves with undefined if there are none. */
  readonly describe: (location: string) => Promise<HostBackups | undefined>;
  readonly isSnapshotFile: (location: string) => Promise<boolean>;
}

export class BackupProbe {
  readonly #options: BackupProbeOptions;
  #found: FoundBackups = unknown("the check has not finished");
  #dueMs = Number.NEGATIVE_INFINITY;
  #isChecking = false;
  #failure: { readonly refusal: string; readonly untilMs: number } | undefined;

  constructor(options: BackupProbeOptions) {
    this.#options = options;
  }

  /**
   * The result of the latest check. It reports that there are no backups only if every configured
   * location was recently listed without error.
   */
  find(): FoundBackups {
    const { clock, restoreFrom, location } = this.#options;
    if (restoreFrom === "" && location === "") return { backups: "none" };
    const lateMs = clock.monotonicMs() - this.#dueMs;
    if (lateMs >= 0 && !this.#isChecking) void this.#check();
    const { newest } = this.#found;
    const { refusal, untilMs = 0 } = this.#failure ?? {};
    if (newest !== undefined && refusal !== undefined && clock.monotonicMs() < untilMs)
      return { ...this.#found, newest: { ...newest, refusal } };
    const isStale = lateMs > GRACE_MS && this.#found.backups === "none";
    return isStale ? unknown("the check has not finished") : this.#found;
  }

  restoreFailed(refusal: string): void {
    this.#failure = { refusal, untilMs: this.#options.clock.monotonicMs() + WITHDRAWN_MS };
  }

  async #check(): Promise<void> {
    const { clock } = this.#options;
    const startMs = clock.monotonicMs();
    let pauseMs = INTERVAL_MS_MIN;
    this.#isChecking = true;
    try {
      this.#found = await this.#look();
      pauseMs = Math.max(pauseMs, PAUSE_FACTOR * (clock.monotonicMs() - startMs));
    } catch (error) {
      this.#found = unknown(errorText(error));
    }
    this.#dueMs = clock.monotonicMs() + Math.min(pauseMs, INTERVAL_MS_MAX);
    this.#isChecking = false;
  }

  async #look(): Promise<FoundBackups> {
    const { restoreFrom, location, describe, isSnapshotFile } = this.#options;
    const at = async (text: string) => (text === "" ? undefined : describe(text));
    const newest = await at(restoreFrom);
    const own = location === restoreFrom ? undefined : await at(location);
    if (newest === undefined) {
      if (own !== undefined) return { backups: "found", newest: own };
      const isMissing = restoreFrom !== "" && restoreFrom !== location;
      return isMissing ? { backups: "none", missingBackups: restoreFrom } : { backups: "none" };
    }
    if (own === undefined || !(hasLaterWrites(own, newest) || (await isSnapshotFile(restoreFrom))))
      return { backups: "restorable", newest };
    const refusal =
      `${location} holds backups, which may be newer than ${restoreFrom}; ` +
      "set --initial-restore-from to that location, or use an empty --backup-location";
    return { backups: "restorable", newest: { ...newest, refusal } };
  }
}

function unknown(backupsError: string): FoundBackups {
  return { backups: "found", backupsError };
}
