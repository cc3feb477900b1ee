/**
 * Reads the keys of an earlier state from a snapshot file or from scheduled backups, for
 * `ctl undo --from`. It uses the code of `snapshot restore`, and a temporary directory.
 */
import { statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { closing } from "#base";
import { CLUSTER_INCARNATION } from "#apply";
import { openLmdbBackend } from "#backend";
import {
  type BackupLocation,
  locatePlan,
  materialize,
  readInventory,
  readMeta,
  type RestoreTarget,
  withLocation,
} from "#backup";
import { CliError, type CliOutput, type Flags, readBackupAccess } from "#cli";
import { explainFileError, hostDisk, systemDigests, systemTimers } from "#host";
import { BboltFile, verifySnapshotFile } from "#snapshot";
import type { Write } from "#undo";
import { decodeKeyValue } from "#wire";
import { withPlainSnapshot } from "./restore-input.ts";
import { withScratch } from "./scratch.ts";

export { type BackupTarget, readTarget } from "./backup-target.ts";

/** Length of a revision in bucket `key`. A tombstone has one more byte. */
const REVISION_BYTES = 17;

export interface StoredState {
  readonly revision: number;
  /** The cluster's incarnation ID. Undefined if etcd wrote the snapshot. */
  readonly incarnation: string | undefined;
  readonly memberIds: readonly bigint[];
  /** The writes to the wanted keys up to `revision`, oldest first. */
  writes(isWanted: (key: string) => boolean): AsyncIterable<Write>;
}

/** A callback that may use `state` until the promise that it returns has settled. */
type UseState<T> = (state: StoredState) => Promise<T>;

interface Archived {
  readonly revision: number;
  readonly timeMs: number;
}

export interface StateAccess {
  readonly flags: Flags;
  readonly io: CliOutput;
}

export function isFile(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() === true;
}

/** Calls `use` with the snapshot's state at `revision`, or by default its latest state. */
export function withSnapshotState<T>(
  { flags }: StateAccess,
  path: string,
  revision: number | undefined,
  use: UseState<T>,
): Promise<T> {
  return inScratch((scratch) =>
    withPlainSnapshot(path, scratch, async (plainPath) => {
      if ((await hasValidChecksum(plainPath)) || flags.on("skip-hash-check")) {
        return await withState({ path: plainPath, name: path, revision }, use);
      }
      throw new CliError(
        `${path} has no checksum: it is truncated, or a copy of member/snap/db; for such ` +
          "a copy, give --skip-hash-check",
      );
    }),
  );
}

/**
 * Verifies a snapshot's checksum. Returns false if the file has none, and throws SnapshotCorrupt if
 * it is wrong.
 */
export async function hasValidChecksum(path: string): Promise<boolean> {
  const file = await hostDisk.open(path, "read");
  return (await closing(file, () => verifySnapshotFile(file, systemDigests.sha256()))).hasChecksum;
}

export function withBackups<T>(
  access: StateAccess,
  location: string,
  use: (backups: Backups) => Promise<T>,
): Promise<T> {
  const options = { disk: hostDisk, ...readBackupAccess(access.flags, access.io) };
  return withLocation(location, options, (opened) => use(new Backups(access, opened)));
}

export class Backups {
  readonly #access: StateAccess;
  readonly #location: BackupLocation;

  constructor(access: StateAccess, location: BackupLocation) {
    this.#access = access;
    this.#location = location;
  }

  /** The location's path or URL. */
  get name(): string {
    return this.#location.store.describe("");
  }

  /**
   * The timelines in the backups, oldest first, each with its newest file. An incarnation has
   * several if the cluster forked; `id` tells them apart. Rejects if there are no backups.
   */
  async timelines(): Promise<{ incarnation: string; id: string; last: Archived | undefined }[]> {
    const { timelines } = await readInventory(this.#location);
    return timelines.map(({ incarnation, id, ranges, stranded }) => ({
      incarnation,
      id,
      last: stranded ?? ranges.at(-1)?.last,
    }));
  }

  /**
   * Finds the last state that was archived at or before the target time. Prints a warning if that
   * state is much older than the target.
   */
  async resolve(target: RestoreTarget): Promise<Archived> {
    const { snapshot, segments, shortfall } = await locatePlan(this.#location, target);
    if (shortfall !== undefined) this.#access.io.stderr(`Warning: ${shortfall}\n`);
    return segments.at(-1) ?? snapshot;
  }

  /**
   * Restores the target state and calls `use`. Needs temporary space for two copies of the store.
   */
  withState<T>(target: RestoreTarget, use: UseState<T>): Promise<T> {
    return this.withSnapshot(target, (path, revision) =>
      withState({ path, name: this.name, revision }, use),
    );
  }

  /** Like `withState`, but calls `use` with a temporary snapshot file. */
  async withSnapshot<T>(
    target: RestoreTarget,
    use: (path: string, revision: number) => Promise<T>,
  ): Promise<T> {
    const { flags } = this.#access;
    const location = this.#location;
    const plan = await locatePlan(location, target);
    return await inScratch(async (scratch) => {
      const { path, revision } = await materialize({
        disk: hostDisk,
        timers: systemTimers,
        digests: systemDigests,
        openBackend: (directory) => openLmdbBackend({ directory }),
        location,
        plan,
        target,
        skipDigests: flags.isGiven("skip-hash-check") && flags.on("skip-hash-check"),
        scratch: join(scratch, "backups"),
      });
      return await use(path, revision);
    });
  }
}

function inScratch<T>(use: (directory: string) => Promise<T>): Promise<T> {
  const remedy = "set TMPDIR to a directory with space for two copies of the store";
  return withScratch({ parent: tmpdir(), name: "undo", remedy }, use).catch((error: unknown) => {
    throw explainFileError(error);
  });
}

async function withState<T>(
  wanted: { readonly path: string; readonly name: string; readonly revision: number | undefined },
  use: UseState<T>,
): Promise<T> {
  return closing(hostDisk.open(wanted.path, "read"), async (file) => {
    const db = await BboltFile.open(file, { reusesBuffers: true });
    const oldest = Math.max(1, (await readMeta(db)).compactRevision);
    const newest = Math.max(oldest, Number((await db.lastKey("key"))?.readBigUInt64BE(0) ?? 0));
    const { revision = newest } = wanted;
    if (revision < oldest || revision > newest) {
      throw new CliError(
        `${wanted.name} holds revisions ${oldest} to ${newest}, not ${revision}; give one of ` +
          "those, or another snapshot",
      );
    }
    return await use({
      revision,
      incarnation: (await readBucket(db, "cluster")).get(CLUSTER_INCARNATION.toString()),
      memberIds: [...(await readBucket(db, "members")).keys()].map((id) => BigInt(`0x${id}`)),
      writes: (isWanted) => writesIn(db, revision, isWanted),
    });
  });
}

async function readBucket(db: BboltFile, name: string): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  for await (const rows of db.rows(name)) {
    for (const { key, value } of rows) found.set(key.toString(), value.toString());
  }
  return found;
}

async function* writesIn(
  db: BboltFile,
  revision: number,
  isWanted: (key: string) => boolean,
): AsyncGenerator<Write> {
  for await (const rows of db.rows("key")) {
    for (const row of rows) {
      if (row.key.readBigUInt64BE(0) > revision) return;
      const { key, value, lease, createRevision, modRevision } = decodeKeyValue(row.value);
      if (!isWanted(key)) continue;
      const isDelete = row.key.length > REVISION_BYTES;
      yield { key, value: Buffer.from(value), lease, createRevision, modRevision, isDelete };
    }
  }
}
