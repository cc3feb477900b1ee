/**
 * Takes the lock by which etcd marks its data as in use: an open file description lock on a WAL
 * segment.
 */
import { closeSync, existsSync, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { DirectoryInUse, type DirectoryLock, tryLockFile } from "./directory-lock.ts";

/**
 * Locks etcd's WAL so that etcd cannot start on it. Throws DirectoryInUse if etcd is running. A
 * shared lock needs no permission to write.
 */
export function lockEtcdWal(directory: string, { isShared = false } = {}): DirectoryLock {
  const names = existsSync(directory) ? readdirSync(directory) : [];
  const newest = names
    .filter((name) => name.endsWith(".wal"))
    .sort()
    .at(-1);
  if (newest === undefined) return { release: () => Promise.resolve() };
  const descriptor = openSync(join(directory, newest), isShared ? "r" : "r+");
  if (tryLockFile(descriptor, isShared)) return { release: async () => closeSync(descriptor) };
  closeSync(descriptor);
  throw new DirectoryInUse(`WAL directory ${directory} is in use by etcd: stop it first`);
}
