/** A snapshot or bbolt file is corrupt. */
export class SnapshotCorrupt extends Error {
  readonly path: string;
  /** Byte position in the file. */
  readonly offset: number;
  readonly found: string;
  readonly wanted: string;

  constructor(
    fault: { path: string; offset: number; found: string; wanted: string },
    message?: string,
  ) {
    const { path, offset, found, wanted } = fault;
    super(
      message ??
        `snapshot file ${path} is corrupt at offset ${offset}: found ${found}, wanted ${wanted}; ` +
          "take another snapshot, or use another copy or another member's backups; if it is a " +
          "scheduled snapshot, move it out of the backup location to restore from an earlier one",
    );
    this.name = "SnapshotCorrupt";
    this.path = path;
    this.offset = offset;
    this.found = found;
    this.wanted = wanted;
  }
}
