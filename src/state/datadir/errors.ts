/** A snapshot that is structurally intact, but whose contents are invalid for a store. */
export class SnapshotRefused extends Error {
  readonly path: string;

  constructor(path: string, detail: string) {
    super(
      `snapshot file ${path} cannot be used: ${detail}; take another snapshot, ` +
        "or use an earlier snapshot or another member's backups",
    );
    this.name = "SnapshotRefused";
    this.path = path;
  }
}
