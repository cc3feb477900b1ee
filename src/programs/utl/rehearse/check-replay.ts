/**
 * Replays the WAL entries that etcd has already applied, and compares the result with etcd's store.
 *
 * etcd's own releases apply a few entries differently, such as a nested transaction from a user
 * without permission. If the results differ only after such an entry, the replay starts again after
 * the last of them. The remaining time of leases is never compared.
 */
import type { DataDirectory, EtcdState, Replay } from "#datadir";
import { etcdEntries, readEtcdLog } from "#wal";
import {
  authRules,
  compare,
  type Difference,
  isAuthSwitch,
  type Rules,
  sameBytes,
  sameLease,
} from "./compare.ts";
import type { EtcdStore } from "./etcd-store.ts";
import { EMPTY_START, findStart, rebuild, type Start } from "./rebuild.ts";
import { type Barrier, WalScan } from "./wal-scan.ts";
import type { Workshop } from "./workshop.ts";

export interface ReplayCheck {
  /** The number of entries whose results were compared. */
  readonly entries: number;
  readonly differences: readonly string[];
  readonly notCompared: readonly string[];
}

export interface EtcdFiles {
  readonly paths: DataDirectory;
  readonly walBytes: number;
  readonly state: EtcdState;
  readonly etcd: EtcdStore;
}

interface ScannedFiles extends EtcdFiles {
  readonly scan: WalScan;
}

export async function checkReplay(shop: Workshop, files: EtcdFiles): Promise<ReplayCheck> {
  const { scan, firstIndex } = await scanWal(shop, files);
  const scanned = { ...files, scan };
  const storedIndex = files.state.point.index;
  let barrier = scan.limit && latest(scan.limit, scan.rebuildLimit);
  for (;;) {
    const after = barrier?.index;
    const start =
      after === undefined
        ? EMPTY_START
        : await shop.step("matching the WAL with the history", files.etcd.db.sizeBytes, () =>
            findStart(files.etcd, scan, after),
          );
    if (start === undefined || start.index > storedIndex) {
      const notCompared = [omission(files, firstIndex, storedIndex, barrier)];
      return { entries: 0, differences: [], notCompared };
    }
    const { differences, isDisputed } = await replayFrom(shop, scanned, start);
    if (!isDisputed) {
      const earlier = omission(files, firstIndex, start.index - 1, barrier);
      return {
        entries: storedIndex - start.index + 1,
        differences: differences.map(({ text }) => `after a replay of the WAL, ${text}`),
        notCompared: start === EMPTY_START ? tablesOmitted(scan) : [earlier, REBUILT],
      };
    }
    const index = scan.disputed.at(-1) as number;
    const reason = "is of a kind that etcd's releases apply in different ways";
    barrier = latest(
      { index, reason: `${reason}, and a replay across such entries differed` },
      scan.rebuildLimit,
    );
  }
}

const REBUILT =
  "changes of users, roles, alarms and lease TTLs: the replay began with their last state";

function latest(barrier: Barrier, other: Barrier | undefined): Barrier {
  return other !== undefined && other.index > barrier.index ? other : barrier;
}

async function scanWal(shop: Workshop, { paths, walBytes, state, etcd }: EtcdFiles) {
  const storedIndex = state.point.index;
  const mayBeAhead = (state.minorVersion ?? 0) <= 4;
  const { compactRevision, rows } = etcd;
  const isAuthEnabled = rows.auth.some(({ key, value }) => isAuthSwitch(key) && value[0] === 1);
  const scan = new WalScan({ storedIndex, compactRevision, isAuthEnabled, mayBeAhead });
  const terms: { index: number; term: number }[] = [];
  const log = await shop.step("reading the WAL", walBytes, () =>
    readEtcdLog(shop.disk, paths.wal, (entry) => {
      scan.take(entry);
      if (entry.term !== terms.at(-1)?.term) terms.push({ index: entry.index, term: entry.term });
      return false;
    }),
  );
  const firstIndex = log.lastIndex < storedIndex ? storedIndex + 1 : log.firstIndex;
  scan.stopAt(firstIndex - 1, "is no longer in the WAL");
  for (const { index, term } of log.snapshots) {
    // No leader has term 1, so a snapshot with that term comes from a restore. The WAL does not
    // contain the restored data, so a replay must begin after it.
    if (term === 1) scan.stopAt(index, "ends a restore from a snapshot");
    const logged = terms.findLast((run) => run.index <= index)?.term ?? term;
    if (logged !== term) scan.stopAt(index, "was replaced by the leader's snapshot");
  }
  return { scan, firstIndex };
}

/**
 * Replays the WAL from `start`, and returns how the result differs from etcd's store. `isDisputed`
 * is true if every difference may stem from an entry that etcd's own releases apply in different
 * ways. The differences then prove nothing.
 */
async function replayFrom(
  shop: Workshop,
  files: ScannedFiles,
  start: Start,
): Promise<{ differences: Difference[]; isDisputed: boolean }> {
  const { paths, state, etcd, scan } = files;
  const directory = `${paths.root}/replayed`;
  await shop.step("rebuilding an earlier state", etcd.db.sizeBytes, () =>
    rebuild(shop, { path: state.storePath, etcd, scan }, start, directory),
  );
  const disputed = scan.disputed.find((index) => index >= start.index);
  let undisputedRevision = Number.POSITIVE_INFINITY;
  const applyAll = async (replay: Replay): Promise<void> => {
    for await (const entries of etcdEntries(shop.disk, paths.wal, start.index, state.point.index)) {
      const at = entries.findIndex(({ index }) => index === disputed);
      if (at >= 0) {
        await replay.apply(entries.slice(0, at));
        undisputedRevision = replay.revision;
      }
      await replay.apply(entries);
    }
    if (scan.ahead.compaction) replay.store.compact(etcd.compactRevision);
  };
  const differences = await shop.withStore(directory, async (replay) => {
    await shop.step("replaying the WAL", files.walBytes, () => applyAll(replay));
    const rules = rulesFor(scan, start);
    return await shop.step("comparing", etcd.db.sizeBytes, () => compare(etcd, replay, rules));
  });
  const isCertain = differences.some(
    ({ revision }) => (revision ?? Number.NaN) <= undisputedRevision,
  );
  return {
    differences,
    isDisputed: differences.length > 0 && disputed !== undefined && !isCertain,
  };
}

function rulesFor({ ahead, hasPlainPasswords }: WalScan, start: Start): Rules {
  const isWhole = start === EMPTY_START;
  return {
    lease: (ours, etcds, key) =>
      ahead.leases.has(key.readBigInt64BE(0)) ||
      (isWhole ? sameLease(ours, etcds, key) : (ours === undefined) === (etcds === undefined)),
    ...(!ahead.auth && authRules(!hasPlainPasswords)),
    ...(!ahead.alarms && { alarm: sameBytes }),
  };
}

export function entriesText(first: number, last: number): string {
  return first === last ? `entry ${first}` : `entries ${first} to ${last}`;
}

function omission(
  { etcd }: EtcdFiles,
  first: number,
  last: number,
  barrier: Barrier | undefined,
): string {
  if (last < first) return "the results of earlier entries: the WAL does not have them";
  const compacted =
    etcd.compactRevision > 0 ? ` after the compacted revision ${etcd.compactRevision}` : "";
  return (
    `the results of ${entriesText(first, last)}: ` +
    (barrier === undefined ? "" : `entry ${barrier.index} ${barrier.reason}; `) +
    `a later replay can begin only at the third put of a unique value${compacted}`
  );
}

function tablesOmitted({ ahead, hasPlainPasswords }: WalScan): string[] {
  const unsettled = [
    ...(ahead.leases.size > 0 ? [`${ahead.leases.size} of the leases`] : []),
    ...(ahead.auth ? ["users and roles"] : []),
    ...(ahead.alarms ? ["alarms"] : []),
  ];
  return [
    ...unsettled.map(
      (what) =>
        `${what} after the replay: etcd 3.4 does not record whether it stored their last change`,
    ),
    ...(hasPlainPasswords
      ? ["password hashes after the replay: each member salted them itself"]
      : []),
  ];
}
