/** Keeps `member/snap/db` a link to the store, for backup jobs that were written for etcd. */
import type { Backend } from "#backend";
import { keepOtherStore, linkStore, pruneOtherStores } from "#datadir";
import { yieldToLoop } from "#io";
import type { Opening } from "./options.ts";

export async function linkStoreAtStart(opening: Opening, store: Backend): Promise<void> {
  const { disk, paths, logger, timers } = opening;
  await keepOtherStore(disk, paths.root);
  await renewStoreLink(opening);
  const others = await pruneOtherStores(disk, paths.root, store, () => yieldToLoop(timers));
  for (const { path, keptBecause: reason } of others) {
    if (reason === undefined) {
      logger.info("deleted a copy of the store, since the store has all its data", { path });
      continue;
    }
    logger.warn(
      "another store file was moved aside from member/snap/db, and its data is not served; " +
        'restore it with "holdfast utl snapshot restore --skip-hash-check", or delete it',
      { path, reason },
    );
  }
}

export async function renewStoreLink({ disk, paths, logger }: Opening): Promise<void> {
  const error = await linkStore(disk, paths.root);
  if (error === undefined) return;
  logger.warn(
    'cannot link to the store, so a copy of this path saves no data; use "etcdctl snapshot save"',
    { path: paths.etcdStore, error },
  );
}
