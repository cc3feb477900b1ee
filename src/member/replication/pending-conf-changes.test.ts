import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "../../base/index.ts";
import { ETCD_RAFT_OPTIONS, MemoryStorage, RawNode } from "../../raft/index.ts";
import {
  type ConfChange,
  ConfChangeType,
  decodeConfChange,
  emptyConfState,
  encodeConfChange,
  type Entry,
  EntryType,
  marshal,
} from "../../wire/index.ts";
import { PendingConfChanges } from "./pending-conf-changes.ts";

const EMPTY = Buffer.alloc(0);

function changeOf(nodeId: bigint): ConfChange {
  return { id: nodeId, type: ConfChangeType.ADD_LEARNER, nodeId, context: EMPTY };
}

/** The only voter, which stands for election when it is told to. */
function setUp(uncommittedBytesMax = Number.MAX_SAFE_INTEGER) {
  const storage = new MemoryStorage();
  const confState = { ...emptyConfState(), voters: [1n] };
  storage.applySnapshot({ data: EMPTY, metadata: { confState, index: 4, term: 1 } });
  // An earlier leader's, not known to be committed.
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
  /** Does the node's work, all of it; answers what was applied: the member of a change, or "". */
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
 * A leader that was to be removed handed over first. The next one had not committed an entry yet,
 * made an empty entry of the removal, and the operator heard of a timeout after 7 s.
 */
test("changes: asked of a leader that has committed nothing yet → in its log when it has (CL-05)", () => {
  const { node, changes, work } = setUp();
  node.campaign();
  // It leads, and its first entry is on its way to the disk.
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

/** It was taken for the change that is under way, and became an empty entry the next time. */
test("changes: the log has no room for one → it is in the log once there is room (CL-05)", () => {
  const { node, changes, work } = setUp(100);
  node.campaign();
  work();
  node.propose(Buffer.alloc(100, "x"));
  changes.add(changeOf(7n));
  assert.equal(changes.propose(), false, "there is no room, it waits");
  work();
  assert.equal(changes.propose(), true);
  assert.deepEqual(work(), ["7"]);
});

test("changes: several at once, own and passed on → one after the other, none is lost (CL-01)", () => {
  const { node, changes, work, forwarded } = setUp();
  node.campaign();
  work();
  for (const id of [7n, 8n]) changes.add(changeOf(id));
  changes.addForwarded(forwarded(9n), 1_000);
  const applied: string[] = [];
  while (changes.propose()) applied.push(...work());
  assert.deepEqual(applied, ["7", "8", "9"]);
});

test("changes: those whose askers wait no more → not proposed any more", () => {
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
