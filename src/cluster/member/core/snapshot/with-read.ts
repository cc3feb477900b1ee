import type { SnapshotSource } from "#peer-api";

/** Returns `source` with its `read` method replaced. Takes ownership of `source`. */
export function withRead(source: SnapshotSource, read: SnapshotSource["read"]): SnapshotSource {
  return {
    ...(source.format === undefined ? {} : { format: source.format }),
    isCold: source.isCold === true,
    hasCompressedValues: source.hasCompressedValues === true,
    sizeBytes: source.sizeBytes,
    read,
    close: () => source.close(),
  };
}
