/**
 * Checks regularly that the location still has what the uploading member stored in it: a snapshot,
 * and the WAL from there on without a gap. Each check reads names and sizes from the newest
 * snapshot on, and the sizes of a batch of older files.
 */
import { type BackupFile, type Chain, endOf, latestFilesOf, reachOf } from "../location/chain.ts";
import type { FileSizes } from "./file-sizes.ts";
import { forEachInSlices } from "../location/in-slices.ts";
import { CHECK_FILES, CHECK_MS, listedAfter } from "../limits.ts";
import { writtenSizesIn } from "../location/lineage-files.ts";
import type { OwnDirectory } from "../timelines/own-directory.ts";
import type { BackupMetrics, BackupParts } from "../types.ts";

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
  readonly #sizes: FileSizes;
  /** Maps the path of each truncated backup file to a message that describes it. */
  readonly #cut = new Map<string, string>();
  /** The files of the last full listing whose sizes are still to be checked. */
  #unchecked: BackupFile[] = [];
  #checked = { atMs: Number.NEGATIVE_INFINITY, snapshots: 0 };

  constructor(parts: BackupParts, metrics: BackupMetrics, sizes: FileSizes) {
    this.#sizes = sizes;
    this.#parts = parts;
    this.#metrics = metrics;
  }

  /**
   * Runs the check if it is due, and resolves with the whole chain if the chain is damaged. Must
   * not be called while a WAL file is being written. Rejects if the location cannot be listed, or
   * with DirectoryLeft if the member must switch directories.
   */
  async run(own: OwnDirectory, directory: string): Promise<Chain | undefined> {
    const { clock, logger } = this.#parts;
    const { lastSnapshot, archivedIndex, snapshots } = this.#metrics;
    const atMs = clock.monotonicMs();
    const mayBeRepaired = this.damage !== undefined && snapshots !== this.#checked.snapshots;
    const isDue = mayBeRepaired || atMs - this.#checked.atMs >= CHECK_MS;
    if (!isDue || lastSnapshot === undefined) return undefined;
    const isFull = this.#unchecked.length === 0;
    let chain = isFull
      ? await this.#listAll(own, directory)
      : (await own.read(directory, { after: listedAfter(lastSnapshot.timeMs) })).chain;
    // Confirm the damage with a full listing. Names sort by the uploader's clock, so a listing of
    // only the recent names may miss files.
    if (!isFull && damageOf(chain, archivedIndex) !== undefined) {
      ({ chain } = await own.read(directory));
    }
    const latest = latestFilesOf(chain);
    await this.#checkSizes([...this.#unchecked.splice(0, CHECK_FILES), ...latest], chain);
    const cut = latest.map(({ path }) => this.#cut.get(path)).find((text) => text !== undefined);
    const damage = damageOf(chain, archivedIndex) ?? cut;
    if (damage !== undefined && this.damage === undefined) {
      logger.error("the backups cannot restore the latest state; taking a new snapshot", {
        error: damage,
      });
    }
    this.damage = damage && `${damage}; a new snapshot follows`;
    this.#checked = { atMs, snapshots };
    return damage === undefined ? undefined : chain;
  }

  /**
   * Lists all files to begin a new round of size checks, and forgets files that no longer exist.
   */
  async #listAll(own: OwnDirectory, directory: string): Promise<Chain> {
    const gone = new Set(this.#cut.keys());
    await forEachInSlices(this.#parts.location.store, (await this.#sizes.all()).keys(), (path) =>
      gone.add(path),
    );
    const { chain } = await own.read(directory);
    this.#unchecked = [...chain.snapshots, ...chain.segments];
    await forEachInSlices(this.#parts.location.store, this.#unchecked, ({ path }) =>
      gone.delete(path),
    );
    for (const path of gone) {
      this.#sizes.forget(path);
      this.#cut.delete(path);
    }
    return chain;
  }

  /** Checks `files` for truncation, which a file server crash or a failed copy can cause. */
  async #checkSizes(files: readonly BackupFile[], chain: Chain): Promise<void> {
    const { location, logger } = this.#parts;
    const sizes = await this.#sizes.all();
    const writtenSizeOf = writtenSizesIn(chain);
    for (const [path, file] of new Map(files.map((one) => [one.path, one]))) {
      const bytes = file.bytes ?? (await location.local?.sizeOf(path));
      const written = sizes.has(path) ? undefined : writtenSizeOf(file);
      if (written !== undefined) this.#sizes.record(path, written);
      const wanted = sizes.get(path);
      if (bytes === undefined || bytes >= (wanted ?? 1)) {
        if (bytes !== undefined && wanted === undefined) this.#sizes.record(path, bytes);
        this.#cut.delete(path);
        continue;
      }
      const fault = bytes === 0 ? "is empty" : `has only ${bytes} of its ${wanted} bytes`;
      const error = `${location.store.describe(path)} ${fault}`;
      if (!this.#cut.has(path)) logger.error("a backup file is cut short", { error });
      this.#cut.set(path, error);
    }
    this.#metrics.cutFiles = [...this.#cut.values()];
  }
}
