/** Members move to a survivor's incarnation one at a time, while their own still has a leader. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import {
  advice,
  keysOf,
  put,
  untilIncarnation,
  untilVoters,
} from "../../support/harness/diagnosis.ts";

const WAIT_MS = 60_000;

test("--join-incarnation: the side to discard has replaced a wiped member → every member ends with the survivor's data", async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 5 });
  t.after(() => cluster.dispose());
  const [survivor, first, ...others] = cluster.members;
  const flag = `--join-incarnation=${await untilIncarnation(survivor)}`;
  await put(survivor, "old");
  await cluster.bootstrapAgain(survivor);
  await put(first, "new");
  survivor.launch();
  await advice(survivor, "incarnation-conflict");

  // Regression: the replacement's handshake made the survivor leave Raft.
  await first.stop();
  first.wipe();
  await first.launch().says(/rejoined as voter/, { deadlineMs: WAIT_MS });
  assert.deepEqual(await keysOf(first), ["new"]);
  assert.doesNotMatch(survivor.server.log, /leaving Raft/);

  // Regression: told that its old ID was removed, the member rejoined the side that it had left.
  await first.stop();
  await first
    .launch([flag])
    .says(/could not publish|this member was removed/, { deadlineMs: WAIT_MS });
  for (const member of others) {
    await member.stop();
    await member.launch([flag]).says("joining a cluster");
  }

  assert.doesNotMatch(first.server.log, /this member was removed/);
  await untilVoters(cluster, 5);
  for (const member of cluster.members) assert.deepEqual(await keysOf(member), ["old"]);
});

test("--join-incarnation: the member's own incarnation → it keeps its data, and says what resolves a fork", async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 1 });
  t.after(() => cluster.dispose());
  const [member] = cluster.members;
  const flag = `--join-incarnation=${await untilIncarnation(member)}`;
  await put(member, "kept");
  await member.restart([flag]);
  await member.server.says(/already belongs to that incarnation.*holdfast disaster/);
  assert.deepEqual(await keysOf(member), ["kept"]);
});
