/** Keeps `member/snap/db` a link to the store, for backup jobs that were written for etcd. */
import { keepOtherStore, linkStore } from "#datadir";
import type { Opening } from "./options.ts";

export async function linkStoreAtStart(opening: Opening): Promise<void> {
  const path = await keepOtherStore(opening.disk, opening.paths.root);
  if (path !== undefined) {
    opening.logger.warn(
      "member/snap/db was not a link to the store, so it was moved aside and its data is not " +
        'served; restore it with "holdfast utl snapshot restore --skip-hash-check", or delete it',
      { path },
    );
  }
  await renewStoreLink(opening);
}

export async function renewStoreLink({ disk, paths, logger }: Opening): Promise<void> {
  const error = await linkStore(disk, paths.root);
  if (error === undefined) return;
  logger.warn(
    'cannot link to the store, so a copy of this path saves no data; use "etcdctl snapshot save"',
    { path: paths.etcdStore, error },
  );
}
