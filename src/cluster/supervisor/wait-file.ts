/** The file that keeps a member waiting for the other side of a split across restarts. */
import {
  DataDirectoryError,
  formatId,
  pathsOf,
  readRequired,
  removeDurably,
  writeWhole,
} from "#datadir";
import type { Disk } from "#io";
import { WAIT, type Wait } from "#recovery";
import { hexId, object, parseAs } from "#schema";

const FILE = object({ memberId: hexId, wait: WAIT });

export class WaitFile {
  readonly #disk: Disk;
  readonly #path: string;
  #saved: string | undefined;

  /** Loads the file. Call it before the member opens. Throws DataDirectoryError. */
  static async open(disk: Disk, dataDirectory: string): Promise<WaitFile> {
    const path = pathsOf(dataDirectory).waitsFor;
    const saved = (await readRequired(disk, path))?.toString();
    if (saved === undefined || parseAs(FILE, saved)) return new WaitFile(disk, path, saved);
    throw new DataDirectoryError(
      `${path} is corrupt; start the hosts that served this cluster's clients, and remove the file`,
    );
  }

  private constructor(disk: Disk, path: string, saved: string | undefined) {
    this.#disk = disk;
    this.#path = path;
    this.#saved = saved;
  }

  /** The stored wait, unless it is that of a member whose data was moved aside at this start. */
  waitOf(id: bigint): Wait | undefined {
    const { memberId, wait } = parseAs(FILE, this.#saved ?? "") ?? {};
    return memberId === formatId(id) ? wait : undefined;
  }

  /** Does nothing if `wait` is saved already, so it can be repeated. Calls must not overlap. */
  async save(id: bigint, wait: Wait | undefined): Promise<void> {
    const json = wait && JSON.stringify({ memberId: formatId(id), wait });
    if (json === this.#saved) return;
    if (json === undefined) await removeDurably(this.#disk, this.#path);
    else await writeWhole(this.#disk, this.#path, Buffer.from(json));
    this.#saved = json;
  }
}
