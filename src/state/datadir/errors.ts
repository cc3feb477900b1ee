/** A snapshot that is structurally intact, but whose contents are invalid for a store. */
export class SnapshotRefused extends Error {
  readonly path: string;

  constructor(path: string, detail: string) {
    super(`snapshot file ${path} cannot be used: ${detail}; take another snapshot`);
    this.name = "SnapshotRefused";
    this.path = path;
  }
}
