/**
 * Permissions change under traffic while simulated members crash, are cut off and catch up from
 * snapshots. No request succeeds unless its user had the permission at some moment during it.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Caller } from "#auth";
import { Prng } from "#base";
import type { EtcdError } from "#errors";
import { type AuthRequest, emptyPutRequest } from "#wire";
import { randomRuns } from "../../support/harness/long-suite.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";
import { metricOf } from "./metric.ts";

const SEEDS = randomRuns(4, 200);
const ROUNDS = 25;
const KEYS = ["a", "b", "c"];

class Run {
  readonly #cluster: SimulatedCluster;
  /** The keys that the test user may use now, or that a pending change may have granted. */
  readonly #possible = new Set<string>();
  /** Pending requests, and whether each was permitted at any time since it was sent. */
  readonly #open = new Set<{ key: string; wasPermitted: boolean }>();
  readonly violations: string[] = [];
  readonly counts = { permitted: 0, denied: 0 };

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  /** Makes an auth change as root. A retry may find that an earlier attempt was already applied. */
  async change(request: AuthRequest): Promise<void> {
    const attempt = async (node: ClusterNode): Promise<void> => {
      const { auth } = node.running;
      const root = { username: "root", authRevision: auth.store.revision };
      await node.whileRunning(auth.change(request, root)).catch((error: unknown) => {
        if (!/already exists|is not granted/.test(String(error))) throw error;
      });
    };
    await this.#cluster.settled(this.#cluster.retried(attempt));
  }

  async toggle(key: string): Promise<void> {
    const range = { key: Buffer.from(key), rangeEnd: Buffer.alloc(0) };
    if (this.#possible.has(key)) {
      await this.change({ type: "roleRevokePermission", role: "app", ...range });
      this.#possible.delete(key);
      return;
    }
    this.#possible.add(key);
    for (const open of this.#open) open.wasPermitted ||= open.key === key;
    await this.change({
      type: "roleGrantPermission",
      name: "app",
      perm: { permType: 2, ...range },
    });
  }

  /** As in the gRPC services, a write carries its user, and a read is checked after ReadIndex. */
  send(node: ClusterNode, key: string, isWrite: boolean): void {
    const member = node.running;
    const ann = (): Caller => ({ username: "ann", authRevision: member.auth.store.revision });
    const open = { key, wasPermitted: this.#possible.has(key) };
    this.#open.add(open);
    const end = (error: EtcdError | undefined): void => {
      this.#open.delete(open);
      if (error === undefined) this.counts.permitted += 1;
      if (error?.id === "PermissionDenied") this.counts.denied += 1;
      if (error === undefined && !open.wasPermitted) this.violations.push(`${node.host}: ${key}`);
    };
    if (isWrite) {
      const put = { ...emptyPutRequest(), key };
      member.propose({ kind: "put", put }, { done: () => end(undefined), refused: end }, ann());
    } else {
      const done = () => end(member.auth.authorizer.checkRange(ann(), "read", key, ""));
      member.readIndex({ done, refused: end });
    }
  }
}

async function simulate(seed: number): Promise<{ run: Run; snapshots: number }> {
  const settings = { snapshotCount: 20, snapshotCatchUpEntries: 10 };
  const cluster = await SimulatedCluster.start({ size: 3, seed, settings });
  await cluster.untilLeader();
  const prng = new Prng(seed);
  const run = new Run(cluster);
  const user = { password: "", hashedPassword: "", options: undefined };
  await run.change({ type: "userAdd", name: "root", ...user });
  await run.change({ type: "userAdd", name: "ann", ...user });
  await run.change({ type: "roleAdd", name: "app" });
  await run.change({ type: "userGrantRole", user: "root", role: "root" });
  await run.change({ type: "userGrantRole", user: "ann", role: "app" });
  await run.change({ type: "enable" });
  for (let round = 0; round < ROUNDS; round += 1) {
    const victim = prng.pick(cluster.live);
    const others = cluster.live.filter((node) => node !== victim).map(({ host }) => host);
    if (round % 5 === 0 && prng.below(2) === 0) victim.crash();
    else if (round % 5 === 0) cluster.network.partition([[victim.host], others]);
    for (let burst = 0; burst < 3; burst += 1) {
      for (let count = 0; count < 12; count += 1) {
        run.send(prng.pick(cluster.live), prng.pick(KEYS), prng.below(3) > 0);
      }
      if (burst === 1) await run.toggle(prng.pick(KEYS));
      await cluster.run(prng.pick([1, 20, 400]));
    }
    if (round % 5 === 3) await cluster.heal();
  }
  await cluster.heal();
  await cluster.untilApplied();
  await cluster.sameHash();
  const snapshots = cluster.snapshotsDelivered;
  for (const { running } of cluster.live)
    assert.equal(metricOf(running, "holdfast_digest_mismatch_total"), 0);
  await cluster.close();
  return { run, snapshots };
}

test(`auth: ${SEEDS} seeds of permission changes and faults → no request succeeds without permission`, async () => {
  let snapshots = 0;
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const outcome = await simulate(seed);
    const { violations, counts } = outcome.run;
    assert.deepEqual(violations, [], `seed ${seed}`);
    assert.ok(counts.permitted > 0 && counts.denied > 0, `seed ${seed}: ${JSON.stringify(counts)}`);
    snapshots += outcome.snapshots;
  }
  assert.ok(snapshots > 0, "some member caught up from a snapshot");
});
