import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import type { PeerRelease } from "#peer-api";
import { openLocalStore } from "../../../../../test/support/fixtures/local-store.ts";
import { encodeFeatureRecord } from "./feature-record.ts";
import { Negotiation } from "./negotiation.ts";

const OLD: PeerRelease = { version: "0.1.0", features: [] };
const NEW: PeerRelease = { version: "0.3.0", features: ["v2"] };

/** Member 1 is the leader. Member 2 has announced the release `NEW`, and is disconnected. */
async function setUp() {
  const { machine } = await openLocalStore();
  for (const id of [1n, 2n]) {
    machine.putMember({ id, name: `m${id}`, peerUrls: [], clientUrls: [], isLearner: false });
  }
  const announced = new Map([1n, 2n].map((id) => [id, { ...NEW }]));
  const proposed: (string | undefined)[] = [];
  const failures: string[] = [];
  const negotiation = new Negotiation({
    id: 1n,
    state: { current: { machine } },
    raft: { isLeader: true },
    network: { releaseOf: (id: bigint) => announced.get(id), connectedSinceMs: () => undefined },
    proposer: {
      propose: (operation, waiter) => {
        if (operation.kind === "memberAttributesSet") proposed.push(operation.features);
        waiter.done({ kind: "memberAttributesSet" });
      },
    },
    logger: fakeLogger(),
    onUnsupported: (error: Error) => failures.push(error.message),
  });
  const store = (text: string): void => {
    Object.defineProperty(machine.stored.features, "text", { value: text, configurable: true });
    negotiation.reloadRecord();
  };
  let nowMs = 0;
  const tick = (): (string | undefined)[] => {
    negotiation.tick((nowMs += 1_000), { name: "m1", clientUrls: [] });
    return proposed.splice(0);
  };
  return { negotiation, machine, announced, failures, store, tick };
}

/** An encoded feature record in which members 1, 2 and so on run `releases`. */
function recordOf(releases: readonly PeerRelease[], inUse: readonly string[] = []): string {
  return encodeFeatureRecord(
    releases.map((release, at) => [BigInt(at + 1), release]),
    inUse,
  );
}

test("Negotiation.reloadRecord: a member's newly recorded release overrides the one that it announced, until it announces again", async () => {
  const { negotiation, announced, store } = await setUp();
  store(recordOf([NEW, OLD]));
  assert.deepEqual(negotiation.releaseOf(2n), OLD);
  assert.deepEqual(negotiation.blockingMembers("v2"), [{ id: 2n, name: "m2", release: OLD }]);
  announced.set(2n, { ...NEW });
  assert.deepEqual(negotiation.releaseOf(2n), NEW);
  store(recordOf([OLD, OLD], ["v2"]));
  assert.deepEqual(
    negotiation.blockingMembers("v2"),
    [],
    "only other parts of the record have changed",
  );
});

test("Negotiation: a member's zone is recorded when it changes, and known while the member is down", async () => {
  const { negotiation, announced, store, tick } = await setUp();
  store(recordOf([NEW, NEW]));
  announced.set(2n, { ...NEW, zone: "east" });
  const [record = ""] = tick();
  announced.delete(2n);
  store(record);
  assert.equal(negotiation.releaseOf(2n)?.zone, "east");
  assert.deepEqual(tick(), []);
});

test("Negotiation.reloadRecord: stops the member if the cluster uses a feature that it does not know", async () => {
  const { failures, store } = await setUp();
  store(recordOf([NEW, NEW], ["v2"]));
  assert.equal(failures.length, 0);
  store(recordOf([NEW, NEW], ["v2", "later"]));
  assert.match(failures.join(), /lacks \(later\)/);
});

test("Negotiation.tick: the leader proposes a feature record only if the stored one differs", async () => {
  const { machine, announced, store, tick } = await setUp();
  const current = recordOf([NEW, NEW]);
  assert.deepEqual(tick(), [current]);
  const others = ["{", recordOf([NEW]), recordOf([NEW, NEW, NEW]), recordOf([NEW, NEW], ["v2"])];
  for (const text of [...others, current.replace("{", '{"more":1,')]) {
    store(text);
    assert.deepEqual(tick(), [current], text);
    store(current);
    assert.deepEqual(tick(), []);
  }
  announced.set(2n, { ...NEW, features: ["auth"] });
  Object.defineProperty(machine.stored.v2, "isActive", { value: true });
  assert.deepEqual(tick(), [recordOf([NEW, { ...NEW, features: ["auth"] }], ["v2"])]);
});
