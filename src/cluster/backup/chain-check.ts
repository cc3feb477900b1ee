/**
 * Checks regularly that the location still has what the uploading member stored in it: a snapshot,
 * and the WAL from there on without a gap. It reads names and sizes from the newest snapshot on.
 */
import { type Chain, endOf, latestFilesOf, reachOf } from "./chain.ts";
import { CHECK_MS, listedAfter } from "./limits.ts";
import type { OwnDirectory } from "./own-directory.ts";
import type { BackupMetrics, BackupParts } from "./types.ts";

/** Why `chain` cannot restore the log up to `archivedIndex`; undefined if it can. */
export function damageOf(chain: Chain, archivedIndex: number): string | undefined {
  const reach = reachOf(chain);
  if (reach === undefined) return `${chain.directory} has lost its snapshots`;
  if (endOf(reach) >= archivedIndex) return undefined;
  return `${chain.directory} lacks the WAL after revision ${reach.revision}`;
}

export class ChainCheck {
  /** What the last check found missing. */
  damage: string | undefined;
  readonly #parts: BackupParts;
  readonly #metrics: BackupMetrics;
  #checked = { atMs: Number.NEGATIVE_INFINITY, snapshots: 0 };

  constructor(parts: BackupParts, metrics: BackupMetrics) {
    this.#parts = parts;
    this.#metrics = metrics;
  }

  /**
   * Checks if that is due, and then resolves with the whole chain if it is damaged. No WAL file may
   * be in progress. Rejects if the location cannot be listed, and with DirectoryLeft.
   */
  async run(own: OwnDirectory, directory: string): Promise<Chain | undefined> {
    const { clock, logger } = this.#parts;
    const { lastSnapshot, archivedIndex, snapshots } = this.#metrics;
    const atMs = clock.monotonicMs();
    const mayBeRepaired = this.damage !== undefined && snapshots !== this.#checked.snapshots;
    const isDue = mayBeRepaired || atMs - this.#checked.atMs >= CHECK_MS;
    if (!isDue || lastSnapshot === undefined) return undefined;
    let { chain } = await own.read(directory, { after: listedAfter(lastSnapshot.timeMs) });
    // Names sort by the uploader's clock, so a short listing may miss files.
    if (damageOf(chain, archivedIndex) !== undefined) ({ chain } = await own.read(directory));
    const damage = damageOf(chain, archivedIndex) ?? (await this.#findEmptyFile(chain));
    if (damage !== undefined && this.damage === undefined) {
      logger.error("the backups cannot restore the latest state; taking a new snapshot", {
        error: damage,
      });
    }
    this.damage = damage && `${damage}; a new snapshot follows`;
    this.#checked = { atMs, snapshots };
    return damage === undefined ? undefined : chain;
  }

  /** A file server that crashes, or a copy that fails, can leave a file's name without its data. */
  async #findEmptyFile(chain: Chain): Promise<string | undefined> {
    const { local, store } = this.#parts.location;
    for (const { path, bytes } of latestFilesOf(chain)) {
      if ((bytes ?? (await local?.sizeOf(path))) === 0) return `${store.describe(path)} is empty`;
    }
    return undefined;
  }
}
