/**
 * A file in the data directory that records that `holdfast disaster` has replaced this member's
 * cluster with a new one. It keeps the member from serving its old data after a restart.
 */
import {
  DataDirectoryError,
  isForceLeftOver,
  pathsOf,
  readRequired,
  resumeRejoin,
  writeWhole,
} from "#datadir";
import type { Disk } from "#io";
import { CLUSTER_REF, type ClusterRef } from "#recovery";
import { object, parseAs } from "#schema";

const FILE = object({ cluster: CLUSTER_REF.optional() });

interface Start {
  readonly dataDirectory: string;
  readonly walDirectory: string | undefined;
  readonly flags: { readonly "force-new-cluster": boolean };
}

export class ReplacedFile {
  /** The cluster that has replaced the member's cluster. `save` makes a change durable. */
  by: ClusterRef | undefined;
  readonly #disk: Disk;
  readonly #path: string;
  #saved: string;

  /** Loads the file. Call it before the member opens. Throws DataDirectoryError. */
  static async open(
    disk: Disk,
    { dataDirectory, walDirectory, flags }: Start,
  ): Promise<ReplacedFile> {
    const paths = pathsOf(dataDirectory);
    const path = paths.replacedBy;
    // Finish any pending rejoin first, since it moves this file aside with the data.
    if (await disk.exists(path)) await resumeRejoin(disk, dataDirectory, walDirectory);
    const file = new ReplacedFile(disk, path, (await readRequired(disk, path))?.toString() ?? "{}");
    // --force-new-cluster is a newer decision to keep this member's data, so it overrides the file.
    // If the start is refused, the file stays unchanged.
    if (flags["force-new-cluster"] && !(await isForceLeftOver(disk, paths))) return file;
    const parsed = parseAs(FILE, file.#saved);
    if (parsed === undefined) {
      throw new DataDirectoryError(
        `${path} is corrupt; start the cluster that replaced this member's cluster, and remove ` +
          "the file",
      );
    }
    file.by = parsed.cluster;
    return file;
  }

  private constructor(disk: Disk, path: string, saved: string) {
    this.#disk = disk;
    this.#path = path;
    this.#saved = saved;
  }

  /**
   * Writes `by` to the file unless it is already saved, so a failed call can simply be repeated.
   * Calls must not overlap.
   */
  async save(): Promise<void> {
    const json = JSON.stringify({ cluster: this.by });
    if (json === this.#saved) return;
    await writeWhole(this.#disk, this.#path, Buffer.from(json));
    this.#saved = json;
  }
}
