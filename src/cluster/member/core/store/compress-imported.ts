/**
 * Compresses a store that was imported from a snapshot or backup, whose values may be uncompressed.
 * A member with --value-compression does this before it serves, since the store might otherwise
 * exceed a quota that the compressed data had fit into.
 */
import { type Backend, PARTLY_COMPRESSED_KEY } from "#backend";
import { errorText } from "#base";
import { importedPoint } from "#datadir";
import type { Logger } from "#io";

/**
 * Compresses a newly imported store's values. Does nothing once an entry has been applied to the
 * store. Rejects only if the backend has failed.
 */
export async function compressImported(backend: Backend, logger: Logger): Promise<void> {
  if (backend.compression !== "active" || importedPoint(backend) === undefined) return;
  if (backend.get("local", PARTLY_COMPRESSED_KEY) === undefined) return;
  const beforeBytes = backend.sizeBytes().inUse;
  logger.info("compressing the values of a store that came from a snapshot", {
    "size-bytes": beforeBytes,
  });
  try {
    await backend.defragment();
  } catch (error) {
    if (backend.failure !== undefined) throw error;
    logger.warn(
      "cannot compress the store, so it counts toward the quota at its full size; remove the " +
        "cause and run `holdfast ctl defrag`",
      { error: errorText(error) },
    );
    return;
  }
  logger.info("compressed the store", {
    "size-before-bytes": beforeBytes,
    "size-after-bytes": backend.sizeBytes().inUse,
  });
}
