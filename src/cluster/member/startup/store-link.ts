/** Keeps `member/snap/db` a link to the store, for backup jobs that were written for etcd. */
import { linkStore } from "#datadir";
import type { Opening } from "./options.ts";

export async function renewStoreLink({ disk, paths, logger }: Opening): Promise<void> {
  const error = await linkStore(disk, paths.root);
  if (error === undefined) return;
  logger.warn(
    'cannot link to the store, so a copy of this path saves no data; use "etcdctl snapshot save"',
    { path: paths.etcdStore, error },
  );
}
