import assert from "node:assert/strict";
import { test } from "node:test";
import { BlockedLeader } from "./blocked-leader.ts";

/** The times at which leader 1 starts a transfer, within 15 s. */
function transfersWith(voters: bigint[], diallers: bigint[], isCutOff = false): number[] {
  const times: number[] = [];
  let nowMs = 0;
  const blocked = new BlockedLeader({
    id: 1n,
    raft: { isLeader: true, isCutOff },
    network: { isDialledBy: (id) => diallers.includes(id) },
    cluster: { voters, tryTransferLeadership: async () => void times.push(nowMs) },
    settings: { electionTimeoutMs: 1_000 },
    logger: { warn: () => undefined },
  });
  for (; nowMs < 15_000; nowMs += 100) blocked.tick(nowMs);
  return times;
}

test("BlockedLeader: no voter can dial the leader → it gives way after an election timeout", () => {
  assert.deepEqual(transfersWith([1n, 2n, 3n], []), [1_000, 11_000]);
});

test("BlockedLeader: a voter can dial it, it is alone, or it is cut off → no transfer", () => {
  assert.deepEqual(transfersWith([1n, 2n, 3n], [3n]), []);
  assert.deepEqual(transfersWith([1n], []), []);
  assert.deepEqual(transfersWith([1n, 2n, 3n], [], true), []);
});
