import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfChangeType, encodeConfChange, type Entry, EntryType, marshal } from "#wire";
import { MemoryStorage } from "#fakes/memory-storage";
import {
  confState,
  EMPTY,
  entry,
  newNode,
} from "../../../test/support/fixtures/raft-small-cluster.ts";

/** A storage whose entries are evicted from memory until `isInMemory` is set. */
class PagedStorage extends MemoryStorage {
  isInMemory = false;

  override entries(lo: number, hi: number, bytesMax: number): Entry[] | "compacted" {
    // Entries only on disk are "pending". The cast is safe: Raft only checks for a string.
    return this.isInMemory ? super.entries(lo, hi, bytesMax) : ("pending" as "compacted");
  }
}

// Regression: a single member with a long log to apply crashed when it campaigned mid-batch. The
// applied entries had been evicted, and Raft is only told of them at the end of the batch.
test("Raft: does not campaign while entries not yet reported as applied are evicted from memory", () => {
  const storage = new PagedStorage();
  storage.applySnapshot({
    data: EMPTY,
    metadata: { confState: confState([1n]), index: 1, term: 1 },
  });
  storage.append([entry(1, 2, "a"), entry(1, 3, "b")]);
  storage.setHardState({ term: 1, vote: 0n, commit: 3 });
  const { node } = newNode({ storage });
  node.campaign();
  assert.equal(node.raft.role, "follower");
  storage.isInMemory = true;
  node.campaign();
  assert.notEqual(node.raft.role, "follower");
});

/** A member that restarts with commit index 1. Each letter is a later entry: "c" adds a voter. */
function restartedWith(log: string) {
  const storage = new MemoryStorage();
  const metadata = { confState: confState([1n, 2n, 3n]), index: 1, term: 1 };
  storage.applySnapshot({ data: EMPTY, metadata });
  const entries = log.split("").map((letter, at): Entry => {
    if (letter !== "c") return entry(1, at + 2, letter);
    const change = {
      id: 0n,
      type: ConfChangeType.ADD_NODE,
      nodeId: BigInt(at + 4),
      context: EMPTY,
    };
    const data = marshal(encodeConfChange, change);
    return { type: EntryType.CONF_CHANGE, term: 1, index: at + 2, data };
  });
  storage.append(entries);
  storage.setHardState({ term: 1, vote: 0n, commit: 1 });
  return newNode({ storage }).node;
}

test("Raft: a torn write kept two configuration changes but not their commit index → no campaign with the old voters", () => {
  for (const [log, commit] of [
    ["cc", 2],
    ["xcxcx", 3],
    ["cxcc", 4],
  ] as const) {
    const node = restartedWith(log);
    node.campaign();
    assert.equal(node.raft.role, "follower", log);
    assert.equal(node.ready().hardState?.commit, commit, log);
  }
});

test("Raft: restarts with one configuration change after the commit index → it stays uncommitted", () => {
  const node = restartedWith("xcx");
  assert.equal(node.raft.log.committed, 1);
  node.campaign();
  assert.notEqual(node.raft.role, "follower");
});
