/** Removes the expired backups of one member. */
import { errorText } from "#base";
import { readChain } from "./chain.ts";
import { pathIn } from "./location.ts";
import { expiredFiles } from "./retention.ts";
import type { BackupParts } from "./types.ts";

/** Resolves with the number of WAL files that remain in `directory`. Rejects if listing fails. */
export async function prune(
  { location: { store }, clock, settings, logger }: BackupParts,
  directory: string,
): Promise<number> {
  const chain = await readChain(store, directory);
  const names = expiredFiles(chain, { nowMs: clock.wallMs(), retentionMs: settings.retentionMs });
  const removed = new Set<string>();
  let failure: { readonly path: string; readonly error: string } | undefined;
  for (const name of names) {
    const path = pathIn(directory, name);
    try {
      await store.remove(path);
      removed.add(name);
    } catch (error) {
      failure ??= { path: store.describe(path), error: errorText(error) };
    }
  }
  if (failure !== undefined) {
    logger.warn("cannot remove an expired backup; it keeps using space", failure);
  }
  if (removed.size > 0) {
    const fields = { directory: chain.directory, count: removed.size, oldest: names[0] };
    logger.info("removed old backups", fields);
  }
  return chain.segments.filter(({ name }) => !removed.has(name)).length;
}
