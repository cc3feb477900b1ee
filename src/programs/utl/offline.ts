/** Opens the store of a stopped member, holding its directory lock. */
import { closing } from "#base";
import { type Backend, openLmdbBackend, openStoreReadOnly } from "#backend";
import { type DataDirectory, findDataDirectory, pathsOf, recordFormat } from "#datadir";
import {
  asMemberUser,
  DirectoryInUse,
  type DirectoryLock,
  giveOwner,
  holdingTimers,
  hostDisk,
  lockDirectory,
  systemClock,
  withRealPaths,
} from "#host";
import { CliError, type CliOutput } from "#cli";
import { sleep } from "#io";

const POLL_MS = 100;
const NOTICE_AFTER_MS = 1_000;

export interface OfflineOptions {
  readonly dataDirectory: string;
  /** How long to wait for a member that is shutting down to release the lock. */
  readonly timeoutMs: number;
  /** Opens the store read-only. */
  readonly isReadOnly: boolean;
  /**
   * Whether to compress the values that are written. By default they are compressed if the store
   * already has format 2, the format that allows compression.
   */
  readonly compresses?: boolean | undefined;
}

type Work<T> = (backend: Backend, paths: DataDirectory) => Promise<T>;

/**
 * Runs `work` on the store while holding the directory lock. Throws CliError if there is no member
 * directory, and DirectoryInUse if the lock is not released within the timeout.
 */
export function withStore<T>(options: OfflineOptions, io: CliOutput, work: Work<T>): Promise<T> {
  return asMemberUser({ directory: options.dataDirectory }, ({ directory }) =>
    withLockedStore({ ...options, dataDirectory: directory }, io, work),
  );
}

async function withLockedStore<T>(
  options: OfflineOptions,
  io: CliOutput,
  work: Work<T>,
): Promise<T> {
  const { dataDirectory, isReadOnly, compresses } = options;
  const { member } = pathsOf(dataDirectory);
  if (!(await hostDisk.exists(member))) {
    throw new CliError(`data-dir "${dataDirectory}" has no member: no such directory`);
  }
  const lock = await takeLock(options, io);
  try {
    const paths = await findDataDirectory(hostDisk, dataDirectory);
    if (compresses === true) await recordFormat(hostDisk, paths, "active");
    const backend = isReadOnly
      ? await openStoreReadOnly(paths.store)
      : await openLmdbBackend({ directory: paths.store, compresses });
    return await closing(backend, () => work(backend, paths));
  } finally {
    // Give the files back to the owner of the member directory. This tool may run as root, and even
    // a read-only open creates files that the member must be able to write.
    giveOwner(member, member);
    await lock.release();
  }
}

async function takeLock(
  { dataDirectory, timeoutMs }: OfflineOptions,
  io: CliOutput,
): Promise<DirectoryLock> {
  const startMs = systemClock.monotonicMs();
  let isNoticePrinted = false;
  for (;;) {
    try {
      return await lockDirectory(dataDirectory);
    } catch (error) {
      const waitedMs = systemClock.monotonicMs() - startMs;
      if (!(error instanceof DirectoryInUse) || waitedMs >= timeoutMs) throw error;
      if (!isNoticePrinted && waitedMs >= NOTICE_AFTER_MS) {
        isNoticePrinted = true;
        const shown = withRealPaths(dataDirectory);
        io.stderr(`waiting for the member to close and release its lock on "${shown}"\n`);
      }
      await sleep(holdingTimers, POLL_MS);
    }
  }
}
