import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { ETCD_RAFT_OPTIONS, RawNode } from "#raft";
import { MemoryStorage } from "#fakes/memory-storage";
import {
  type ConfChange,
  ConfChangeType,
  decodeConfChange,
  emptyConfState,
  encodeConfChange,
  type Entry,
  EntryType,
  marshal,
} from "#wire";
import { PendingConfChanges } from "./pending-conf-changes.ts";

const EMPTY = Buffer.alloc(0);

function changeOf(nodeId: bigint): ConfChange {
  return { id: nodeId, type: ConfChangeType.ADD_LEARNER, nodeId, context: EMPTY };
}

/** A single voter, which campaigns when the test tells it to. */
function setUp(uncommittedBytesMax = Number.MAX_SAFE_INTEGER) {
  const storage = new MemoryStorage();
  const confState = { ...emptyConfState(), voters: [1n] };
  storage.applySnapshot({ data: EMPTY, metadata: { confState, index: 4, term: 1 } });
  // An earlier leader's entry, not known to be committed.
  storage.append([{ type: EntryType.NORMAL, term: 1, index: 5, data: EMPTY }]);
  const node = new RawNode({
    ...ETCD_RAFT_OPTIONS,
    id: 1n,
    storage,
    prng: new Prng(1),
    readEpoch: 1n,
    uncommittedBytesMax,
  });
  const changes = new PendingConfChanges(node);
  /** Processes every Ready. Returns, per applied entry, the member ID of a change or "". */
  const work = (): string[] => {
    const applied: string[] = [];
    const apply = ({ type, data }: Entry): void => {
      const change = type === EntryType.CONF_CHANGE ? decodeConfChange(data) : undefined;
      if (change !== undefined) node.applyConfChange(change);
      applied.push(change === undefined ? "" : String(change.nodeId));
    };
    while (node.hasReady()) {
      const { hardState, entries, committedEntries } = node.ready();
      if (hardState !== undefined) storage.setHardState(hardState);
      storage.append(entries);
      for (const entry of committedEntries) apply(entry);
      node.advance();
    }
    return applied;
  };
  const forwarded = (nodeId: bigint) => {
    const data = marshal(encodeConfChange, changeOf(nodeId));
    return [{ type: EntryType.CONF_CHANGE, term: 0, index: 0, data }];
  };
  return { node, changes, work, forwarded };
}

/**
 * Regression: a leader transferred leadership before its removal. The successor had committed
 * nothing yet, turned the removal into an empty entry, and the request timed out after 7 s.
 */
test("PendingConfChanges: a new leader proposes a change only after its first commit (CL-05)", () => {
  const { node, changes, work } = setUp();
  node.campaign();
  // The node is the leader, and its first entry is still being written.
  while (node.raft.role !== "leader") {
    node.ready();
    node.advance();
  }
  changes.add(changeOf(7n));
  assert.equal(changes.propose(), false);
  assert.deepEqual(work(), ["", ""]);
  assert.equal(changes.propose(), true);
  assert.deepEqual(work(), ["7"]);
});

/** Regression: a dropped change counted as pending, so its retry became an empty entry. */
test("PendingConfChanges: a change dropped by the uncommitted size limit is retried (CL-05)", () => {
  const { node, changes, work } = setUp(100);
  node.campaign();
  work();
  node.propose(Buffer.alloc(100, "x"));
  changes.add(changeOf(7n));
  assert.equal(changes.propose(), false, "there is no capacity, it waits");
  work();
  assert.equal(changes.propose(), true);
  assert.deepEqual(work(), ["7"]);
});

test("PendingConfChanges: local and forwarded changes are all proposed, one at a time (CL-01)", () => {
  const { node, changes, work, forwarded } = setUp();
  node.campaign();
  work();
  for (const id of [7n, 8n]) changes.add(changeOf(id));
  changes.addForwarded(forwarded(9n), 1_000);
  const applied: string[] = [];
  while (changes.propose()) applied.push(...work());
  assert.deepEqual(applied, ["7", "8", "9"]);
});

test("PendingConfChanges: dropped and expired changes are not proposed", () => {
  const { node, changes, work, forwarded } = setUp();
  const change = changeOf(7n);
  changes.add(change);
  changes.addForwarded(forwarded(8n), 1_000);
  changes.addForwarded(forwarded(9n), 2_000);
  assert.equal(changes.propose(), false, "nobody leads");
  changes.drop(change);
  changes.expire(1_500);
  node.campaign();
  work();
  assert.equal(changes.propose(), true);
  assert.deepEqual(work(), ["9"]);
});
