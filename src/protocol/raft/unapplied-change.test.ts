import assert from "node:assert/strict";
import { test } from "node:test";
import type { Entry } from "#wire";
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
