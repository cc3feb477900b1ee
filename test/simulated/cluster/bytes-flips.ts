/**
 * Builds a three-member cluster with some history, flips one bit in one member's files, and checks
 * how that member recovers.
 */
import assert from "node:assert/strict";
import { errors } from "#errors";
import type { Disk } from "#io";
import { emptyDeleteRangeRequest } from "#wire";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode, NodeImage } from "./node.ts";
import { metricOf } from "./metric.ts";

/** Longer than a member needs after its start to verify its store and log. */
const VERIFIED_MS = 2_000;
const RESTARTS_MAX = 4;
const WELL_MS = 30_000;
const STEP_MS = 50;
const ROOT = "/data/member.etcd";
/** Settings that make the WAL span several segments, of several records each. */
const SETTINGS = {
  logSegmentBytes: 800,
  snapshotCount: 8,
  snapshotCatchUpEntries: 3,
  walsMax: 3,
};
/** Delay before a member verifies its files. If it is running, the bit is flipped in this time. */
const VERIFY_AFTER_MS: Readonly<Record<When, number>> = { down: 50, running: 500 };

/** Key -> all values that it has had, the current one last. */
type Written = Map<string, string[]>;

/** Initial state: disk images, the member to corrupt, and the values that must be readable. */
export interface Place {
  readonly images: readonly NodeImage[];
  readonly victim: string;
  readonly written: Written;
}

export interface ByteOf {
  readonly path: string;
  readonly offset: number;
  readonly bit: number;
}

/** The member's state when the bit is flipped. */
export type When = "down" | "running";

export type Outcome = "unused" | "healed" | "replaced";

async function put(
  cluster: SimulatedCluster,
  written: Written,
  key: string,
  value: string,
): Promise<void> {
  const values = written.get(key) ?? [];
  values.push(value);
  written.set(key, values);
  await cluster.put(key, value);
}

/** A cluster that has been through a repair, log purging and several kinds of entry. */
async function lived(): Promise<{ cluster: SimulatedCluster; written: Written }> {
  const cluster = await SimulatedCluster.start({ seed: 77, size: 3, settings: SETTINGS });
  const written: Written = new Map();
  await cluster.untilLeader();
  for (let number = 0; number < 30; number += 1) {
    await put(cluster, written, `k${number % 9}`, `value ${number}`);
  }
  const ill = cluster.followers()[0] as ClusterNode;
  ill.misapply("wrongValue");
  await put(cluster, written, "k0", "the last of the bad days");
  await cluster.until(() => ill.running.isQuarantined, "the quarantine");
  await cluster.until(() => !ill.running.isQuarantined, "the end of it");
  for (let number = 30; number < 40; number += 1) {
    await put(cluster, written, `k${number % 9}`, `value ${number}`);
  }
  await cluster.run(2_000);
  await oneOfEach(cluster);
  for (let number = 40; number < 46; number += 1) {
    await put(cluster, written, `k${number % 9}`, `value ${number}`);
  }
  await cluster.untilApplied();
  return { cluster, written };
}

/** Logs entries other than puts: a member add and remove, a lease grant and a delete. */
async function oneOfEach(cluster: SimulatedCluster): Promise<void> {
  const peerUrls = ["http://m9:2380"];
  await cluster.changed((node) =>
    cluster.ask(node, (member, waiter) => member.cluster.add(peerUrls, true, waiter)),
  );
  const rows = cluster.leader()?.running.members() ?? [];
  await cluster.remove(rows.find(({ isLearner }) => isLearner)?.id ?? 0n);
  const leaseGrant = { id: 7n, ttlSeconds: 600 };
  await cluster.retried((node) => cluster.propose(node, { kind: "leaseGrant", leaseGrant }));
  await cluster.put("leased", "value", 7n);
  const deleteRange = { ...emptyDeleteRangeRequest(), key: "leased" };
  await cluster.retried((node) => cluster.propose(node, { kind: "deleteRange", deleteRange }));
}

/**
 * The member to be corrupted is killed, so it leaves a preallocated WAL segment and a store that
 * lags its log. The other members shut down gracefully.
 */
async function atRest(): Promise<Place> {
  const { cluster, written } = await lived();
  const victim = cluster.followers()[0] as ClusterNode;
  const { raftAppliedIndex } = victim.running.status();
  victim.kill();
  const durable = victim.image().storages.at(-1)?.applied.index ?? 0;
  assert.ok(durable > 0 && durable < raftAppliedIndex - 5, `${durable} of ${raftAppliedIndex}`);
  // Sync the killed member's WAL directory, as the kernel eventually would.
  await whileDown(victim, ({ disk }) => disk.syncDirectory(`${ROOT}/member/wal`));
  await cluster.close();
  return { images: cluster.nodes.map((node) => node.image()), victim: victim.host, written };
}

/** The member to be corrupted lost its log and is partway through rejoining under a new ID. */
async function onItsWay(): Promise<Place> {
  const { cluster, written } = await lived();
  const victim = cluster.followers()[0] as ClusterNode;
  victim.crash();
  victim.wasRolledBack = true;
  await whileDown(victim, async ({ disk }) => {
    const wal = `${ROOT}/member/wal`;
    for (const name of await disk.list(wal)) await disk.remove(`${wal}/${name}`);
    await disk.syncDirectory(wal);
  });
  await cluster.settled(victim.start());
  let isJoining = false;
  for (let step = 0; step < 2_000 && !isJoining; step += 1) {
    await cluster.run(2);
    isJoining = await whileDown(victim, ({ disk }) => disk.exists(`${ROOT}/rejoin.json`));
  }
  assert.ok(isJoining, "it comes back");
  // Without this sync, a crash would leave rejoin.json under its temporary name.
  await whileDown(victim, ({ disk }) => disk.syncDirectory(ROOT));
  victim.crash();
  for (const node of cluster.live) await cluster.settled(node.stop());
  return { images: cluster.nodes.map((node) => node.image()), victim: victim.host, written };
}

/** Disables disk latency during `work`: delays need the timers of a running process. */
async function whileDown<T>(node: ClusterNode, work: (node: ClusterNode) => Promise<T>) {
  const { diskDelayMaxMs } = node;
  node.diskDelayMaxMs = 0;
  try {
    return await work(node);
  } finally {
    node.diskDelayMaxMs = diskDelayMaxMs;
  }
}

/** Lists files recursively, except the harness's stand-in for the store file. */
async function pathsIn(disk: Disk, directory: string): Promise<string[]> {
  const paths: string[] = [];
  for (const name of await disk.list(directory)) {
    const path = `${directory}/${name}`;
    const isDirectory = await disk.list(path).then(
      () => true,
      () => false,
    );
    if (isDirectory) paths.push(...(await pathsIn(disk, path)));
    else if (name !== "simulated-storage") paths.push(path);
  }
  return paths;
}

function restored(
  { images, victim }: Place,
  when: When,
): { cluster: SimulatedCluster; node: ClusterNode } {
  const settings = { ...SETTINGS, verifyAfterMs: VERIFY_AFTER_MS[when] };
  const cluster = new SimulatedCluster({ seed: 77, size: 3, settings });
  for (const [at, node] of cluster.nodes.entries()) {
    node.putBack(images[at] as NodeImage);
    // All three disk images are from the same moment, so restoring them is not a disk rollback.
    node.wasRolledBack = false;
  }
  const node = cluster.node(victim);
  node.wasRolledBack = true;
  node.mayFail = true;
  return { cluster, node };
}

/** A read must return a value that the key once had, or fail with Corrupt. */
function checkRead(
  { member }: ClusterNode,
  cluster: SimulatedCluster,
  written: Written,
  turn: number,
) {
  if (member === undefined) return;
  const keys = [...written.keys()];
  const key = keys[turn % keys.length] as string;
  let found: string | undefined;
  try {
    found = cluster.read(cluster.nodes.find((node) => node.member === member) as ClusterNode, key);
  } catch (error) {
    assert.equal(error, errors.Corrupt);
    return;
  }
  // A member that is being rebuilt has no keys yet.
  if (found !== undefined) assert.ok(written.get(key)?.includes(found), `${key} is ${found}`);
}

function isWell(cluster: SimulatedCluster, { member }: ClusterNode): boolean {
  const leader = cluster.leader()?.running;
  if (member === undefined || leader === undefined || member.isQuarantined) return false;
  const rows = leader.members();
  const isVoter = rows.some(({ id, isLearner }) => id === member.id && !isLearner);
  const isEven = member.status().raftAppliedIndex >= leader.status().raftAppliedIndex;
  return isVoter && isEven && rows.length === 3 && leader.alarms().length === 0;
}

/** Whether background verification of store and log has completed a pass since the start. */
function isVerified({ member }: ClusterNode): boolean {
  return member !== undefined && metricOf(member, "holdfast_verify_passes_total") > 0;
}

/** Corrupts a running member, waits long enough for a verification pass, then kills it. */
async function underIt(
  cluster: SimulatedCluster,
  node: ClusterNode,
  corrupt: () => void,
): Promise<void> {
  await cluster.settled(node.start());
  await cluster.untilApplied();
  assert.equal(metricOf(node.running, "holdfast_verified_bytes_total"), 0);
  corrupt();
  await cluster.put("k3", "under it");
  await cluster.run(VERIFIED_MS);
  if (node.isRunning) node.kill();
}

export async function flipped(place: Place, flip: ByteOf, when: When): Promise<Outcome> {
  const { cluster, node } = restored(place, when);
  const corrupt = (): void => node.disk.flip(flip.path, flip.offset, flip.bit);
  try {
    const written: Written = new Map([...place.written].map(([key, all]) => [key, [...all]]));
    const others = cluster.nodes.filter((other) => other !== node);
    await cluster.settled(Promise.all(others.map((other) => other.start())));
    await cluster.untilLeader();
    let id: bigint | undefined = cluster.bootstrapId(node);
    if (when === "down") {
      corrupt();
      id = undefined;
    } else {
      written.get("k3")?.push("under it");
      await underIt(cluster, node, corrupt);
    }
    await put(cluster, written, "k1", "while it was down");
    let starts = 0;
    // Also wait until the member has verified its files, unless it found damage, which delays that.
    const isOver = (ms: number): boolean =>
      isWell(cluster, node) &&
      (isVerified(node) || (ms >= VERIFIED_MS && node.counts.repairEvents > 0));
    for (let ms = 0; !isOver(ms); ms += STEP_MS) {
      assert.ok(ms < WELL_MS, "it is not well");
      if (!node.isRunning) {
        starts += 1;
        assert.ok(starts <= RESTARTS_MAX, "it does not stay up");
        await cluster.settled(node.start()).catch((error: unknown) => {
          if (starts === RESTARTS_MAX) throw error;
        });
      }
      id ??= node.member?.id;
      checkRead(node, cluster, written, ms / STEP_MS);
      await cluster.run(STEP_MS);
    }
    await put(cluster, written, "k2", "after it");
    for (const [key, values] of written) {
      assert.equal(await cluster.settled(cluster.getOn(node, key)), values.at(-1), key);
    }
    await cluster.untilApplied();
    await cluster.sameHash();
    if (node.id !== id) return "replaced";
    return node.counts.repairEvents > 0 ? "healed" : "unused";
  } finally {
    cluster.abandon();
  }
}

const PLACES = { atRest, onItsWay };
export type PlaceName = keyof typeof PLACES;

export function placeOf(name: PlaceName): Promise<Place> {
  return PLACES[name]();
}

/** The paths and sizes of the victim's files. */
export async function filesOf(place: Place): Promise<{ path: string; length: number }[]> {
  const { node } = restored(place, "down");
  return whileDown(node, async ({ disk }) => {
    const files: { path: string; length: number }[] = [];
    for (const path of await pathsIn(disk, ROOT)) {
      files.push({ path, length: (await disk.readFile(path)).length });
    }
    return files;
  });
}

/** The kind of a file: its relative path without the parts that vary. */
export function kindOf(path: string): string {
  return path
    .slice(ROOT.length + 1)
    .replace(/member\.quarantine-[^/]*/, "member.quarantine")
    .replace(/[0-9a-f]{16}(-[0-9a-f]{16})?/g, "N");
}
