/** A large entry that is applied over several event loop turns is never only partly on disk. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { LeaseAnswer } from "#peer-api";
import type { RaftOperation } from "#wire";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

const KEYS = 40;
const OPERATIONS: RaftOperation[] = [
  { kind: "deleteRange", deleteRange: { key: "k", rangeEnd: "l", prevKv: false } },
  { kind: "leaseRevoke", leaseRevoke: { id: 7n } },
];

for (const operation of OPERATIONS) {
  test(`${operation.kind} applied over several event loop turns: the store commits halfway, then the member crashes → applied exactly once`, async () => {
    const cluster = await SimulatedCluster.start({
      seed: 32,
      size: 3,
      settings: { applySliceUnits: 2 },
    });
    const leader = await cluster.untilLeader();
    const grant = { kind: "leaseGrant", leaseGrant: { id: 7n, ttlSeconds: 600 } } as const;
    await cluster.settled(cluster.propose(leader, grant));
    for (let at = 0; at < KEYS; at += 1) {
      await cluster.settled(cluster.putOn(leader, `k${at}`, "v", 7n));
    }
    await cluster.untilApplied();
    const [node] = cluster.followers();
    assert.ok(node !== undefined);
    const { backend, store } = node.running.core.state.current;
    const { currentRevision } = store;
    const put = backend.put.bind(backend);
    const halfWay = Promise.withResolvers<string | undefined>();
    let tombstones = 0;
    backend.put = (table, key, value) => {
      if (table === "key" && ++tombstones === KEYS / 2) {
        const read = cluster.read(node, "k0");
        halfWay.resolve(backend.commit().then(() => read));
      }
      return put(table, key, value);
    };
    const proposed = cluster.propose(leader, operation);
    assert.equal(await cluster.settled(halfWay.promise), "v");
    node.crash();
    await cluster.settled(proposed);
    await cluster.settled(node.start());
    await cluster.untilApplied();
    for (const each of cluster.live) {
      // One revision for the entry, and one for the key that `untilApplied` writes.
      assert.equal(each.running.core.state.current.store.currentRevision, currentRevision + 2);
      assert.equal(cluster.read(each, "k0"), undefined);
    }
    await cluster.sameHash();
    await cluster.close();
  });
}

for (const operation of OPERATIONS) {
  test(`${operation.kind} applied over several event loop turns: a lease's keys are listed meanwhile → never only some of them`, async (t) => {
    const settings = { applySliceUnits: 2 };
    const cluster = await SimulatedCluster.start({ seed: 34, size: 3, settings });
    const leader = await cluster.untilLeader();
    const grant = { kind: "leaseGrant", leaseGrant: { id: 7n, ttlSeconds: 600 } } as const;
    await cluster.settled(cluster.propose(leader, grant));
    for (let at = 0; at < KEYS; at += 1) {
      await cluster.settled(cluster.putOn(leader, `k${at}`, "v", 7n));
    }
    // Hold back the confirmation of a read that began before the entry was committed.
    const { barrier, driver, state } = leader.running.core;
    const confirm = t.mock.method(barrier, "readIndex", () => undefined);
    const listed = new Promise<LeaseAnswer>((done, refused) =>
      leader.running.leases.times(7n, true, { done, refused }),
    );
    const [waiter] = confirm.mock.calls[0]?.arguments ?? [];
    confirm.mock.restore();
    let isConfirmed = false;
    t.mock.method(driver.reads, "sliceApplied", () => {
      if (isConfirmed || state.current.leasedKeys(7n)?.length === KEYS) return;
      isConfirmed = true;
      waiter?.done();
    });
    await cluster.settled(cluster.propose(leader, operation));
    assert.deepEqual((await cluster.settled(listed)).keys, []);
    await cluster.close();
  });
}

/** Sends a readiness probe and a read while a long delete is applied. Returns results in order. */
async function probedDuringDelete(cluster: SimulatedCluster, node: ClusterNode): Promise<string[]> {
  const events: string[] = [];
  const noting = (name: string) => ({
    done: () => void events.push(`${name} sees ${cluster.read(node, "k0") ?? "nothing"}`),
    refused: (error: Error) => void events.push(`${name}: ${error.message}`),
  });
  const { backend } = node.running.core.state.current;
  const put = backend.put.bind(backend);
  let tombstones = 0;
  backend.put = (table, key, value) => {
    if (table === "key" && ++tombstones === KEYS / 4) {
      node.running.readIndex(noting("read"));
      node.running.probe(noting("probe"));
    }
    return put(table, key, value);
  };
  await cluster.until(() => events.length === 2, "both results");
  return events;
}

test("readiness probe: sent while a long range delete is applied → passes before the delete ends, unless the member is replaying its WAL", async () => {
  const cluster = await SimulatedCluster.start({
    seed: 33,
    size: 1,
    settings: { applySliceUnits: 2 },
  });
  const node = await cluster.untilLeader();
  for (let at = 0; at < KEYS; at += 1) await cluster.put(`k${at}`, "v");
  await cluster.settled(node.running.core.state.current.backend.commit());
  const deleted = cluster.propose(node, OPERATIONS[0] as RaftOperation);
  assert.deepEqual(await probedDuringDelete(cluster, node), ["probe sees v", "read sees nothing"]);
  await cluster.settled(deleted);

  node.crash();
  const replayed = node.start().then(() => probedDuringDelete(cluster, node));
  assert.deepEqual(await cluster.settled(replayed), ["read sees nothing", "probe sees nothing"]);
  await cluster.close();
});
