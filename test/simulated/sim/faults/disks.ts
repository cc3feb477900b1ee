/** Disk faults: I/O errors, full or slow disks, and corruption. */
import { anyNode, type FaultRun } from "./run.ts";

/** The call that fails is chosen among this many upcoming calls of its kind. */
const CALLS_MAX = 8;
/** Minimum duration of store corruption, so that some read is likely to hit it. */
const CORRUPTION_MIN_MS = 3_000;
/** Weighted towards durable writes, which are most of the WAL's I/O. */
const OPERATIONS = [
  "writeDurable",
  "writeDurable",
  "writeDurable",
  "write",
  "sync",
  "open",
  "rename",
  "truncate",
] as const;

/** Ends a disk fault with a power failure, then restarts the member. */
function endWithCrash(run: FaultRun, node: ReturnType<typeof anyNode>, repair: () => void): void {
  run.hosts.beginDiskFault(node);
  run.later(run.lengthMs, () => {
    repair();
    if (node.isRunning) node.crash();
    else node.disk.crash(run.prng);
    run.hosts.endDiskFault(node);
    run.hosts.restart([node]);
  });
}

export const disks = {
  /** One of the next writes fails. The member must exit, since its disk state is then unknown. */
  writeError: (run: FaultRun) => {
    const { prng } = run;
    const node = anyNode(run);
    const operation = prng.pick(OPERATIONS);
    // Files are mostly created, synced and renamed during startup.
    if (operation !== "writeDurable" && prng.chance(0.5) && node.isRunning) node.kill();
    node.disk.failNext(operation, prng.pick(["EIO", "ENOSPC"]), prng.below(CALLS_MAX));
    endWithCrash(run, node, () => undefined);
    run.later(run.lengthMs / 2, () => run.hosts.restart([node]));
  },

  /** A WAL read fails, either during startup or when serving a lagging follower. */
  readError: (run: FaultRun) => {
    const { prng } = run;
    const node = anyNode(run);
    if (prng.chance(0.7)) node.crash();
    node.disk.failNext("read", "EIO", prng.below(CALLS_MAX));
    endWithCrash(run, node, () => undefined);
    run.later(run.lengthMs / 2, () => run.hosts.restart([node]));
  },

  fullDisk: (run: FaultRun) => {
    const node = anyNode(run);
    const { disk } = node;
    disk.capacityBytes = disk.usedBytes() + run.prng.pick([0, 1_024, 8_192]);
    if (run.prng.chance(0.3)) node.crash();
    run.later(run.lengthMs / 2, () => run.hosts.restart([node]));
    endWithCrash(run, node, () => {
      disk.capacityBytes = Number.MAX_SAFE_INTEGER;
    });
  },

  slowDisk: (run: FaultRun) => {
    const node = anyNode(run);
    const { diskDelayMaxMs } = run.cluster;
    node.diskDelayMaxMs = run.prng.pick([20, 100, 500, 2_000]);
    run.later(run.lengthMs, () => {
      node.diskDelayMaxMs = diskDelayMaxMs;
    });
  },

  /**
   * Flips a bit in a file of a member that is down, or in one that it may read later. The member
   * may refuse to start, fail, be replaced or be unaffected, but must never give a wrong answer.
   */
  bitFlip: (run: FaultRun) => {
    const { prng, hosts } = run;
    const node = anyNode(run);
    if (!hosts.mayDamage(node)) return;
    const isDown = prng.chance(0.8);
    if (isDown && node.isRunning) node.kill();
    run.later(run.lengthMs, () => hosts.restart([node]));
    const flip = node.disk.flipAnywhere(prng, isFlippable);
    if (flip === undefined) return;
    hosts.flipped(node, flip);
    run.cluster.note(
      `${node.host} disk: bit ${flip.bit} of byte ${flip.offset} of ${flip.path} flipped`,
    );
    run.later(run.lengthMs, () => hosts.restart([node]));
  },

  /**
   * Corrupts the newest records of a member's store. The member then takes a snapshot from the
   * others. It may fail or refuse to start, but must never serve those records. Only one member is
   * hit at a time, since data that two members lose may be gone for good.
   */
  storeCorruption: (run: FaultRun) => {
    const node = anyNode(run);
    if (!run.hosts.mayCorruptStore(node)) return;
    run.hosts.beginDiskFault(node);
    run.cluster.note(`${node.host} store: ${node.corruptStore(run.prng)} records corrupted`);
    if (run.prng.chance(0.5) && node.isRunning) node.kill();
    run.later(run.lengthMs / 2, () => run.hosts.restart([node]));
    run.later(run.lengthMs + CORRUPTION_MIN_MS, () => {
      node.repairStore();
      run.hosts.endDiskFault(node);
      run.hosts.restart([node]);
    });
  },
} as const;

/** Excludes the file that stands in for the store, which is internal to the simulator. */
function isFlippable(path: string): boolean {
  return !path.endsWith("/simulated-storage");
}
