import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import {
  DowngradeRequestSchema,
  DowngradeResponseSchema,
  encodeMessage,
  HashKVResponseSchema,
  MoveLeaderRequestSchema,
  StatusResponseSchema,
} from "#wire";
import { RpcFixture, memberRow, seen } from "../../../test/support/fixtures/rpc.ts";

const moveTo = (targetID: bigint) => encodeMessage(MoveLeaderRequestSchema, { targetID });
const VALIDATE = 0;
const ENABLE = 1;
const CANCEL = 2;
/** Encodes the action by hand, since one test needs an invalid one. */
const downgradeOf = (action: number, version = "") =>
  Buffer.concat([Buffer.from([0x08, action]), encodeMessage(DowngradeRequestSchema, { version })]);

test("MoveLeader: works only on the leader, and only for a known voter (MA-08)", async () => {
  const rpc = new RpcFixture();
  const move = async (target: bigint) => {
    const { code, message } = await rpc.call("Maintenance/MoveLeader", moveTo(target));
    return { code, message };
  };
  assert.deepEqual(await move(3n), seen(errors.NotLeader));
  rpc.member.lead(1n);
  rpc.member.rows.push(memberRow(4n, { isLearner: true }));
  assert.deepEqual(await move(4n), seen(errors.BadLeaderTransferee));
  assert.deepEqual(await move(9n), seen(errors.BadLeaderTransferee));
  assert.deepEqual(rpc.member.asked, []);
  assert.deepEqual(await move(1n), { code: 0, message: "" });
  assert.deepEqual(await move(3n), { code: 0, message: "" });
  assert.deepEqual(rpc.member.asked, [["move", 3n]]);
});

test("MoveLeader: the response has no header, and a slow transfer times out (MA-08, FR-28)", async () => {
  const rpc = new RpcFixture();
  rpc.member.lead(1n);
  const { code, bytes } = await rpc.call("Maintenance/MoveLeader", moveTo(2n));
  assert.deepEqual([code, bytes.length], [0, 0]);
  rpc.member.move = errors.TimeoutLeaderTransfer;
  const late = await rpc.call("Maintenance/MoveLeader", moveTo(2n));
  assert.equal(late.code, 2);
  assert.equal(late.message, "etcdserver: request timed out, leader transfer took too long");
});

test("Downgrade: validate returns the cluster version and changes nothing (MA-09)", async () => {
  const rpc = new RpcFixture();
  const answer = await rpc.ok(
    "Maintenance/Downgrade",
    downgradeOf(VALIDATE, "3.6.11"),
    DowngradeResponseSchema,
  );
  assert.equal(answer.version, "3.7");
  assert.equal(answer.header?.revision, 42n);
  assert.deepEqual(rpc.member.asked, []);
});

test("Downgrade: validate and enable refuse the same requests (MA-09)", async () => {
  const rpc = new RpcFixture();
  const refused = async (version: string, error: (typeof errors)["NoLeader"]) => {
    for (const action of [VALIDATE, ENABLE]) {
      const answer = await rpc.call("Maintenance/Downgrade", downgradeOf(action, version));
      assert.deepEqual({ code: answer.code, message: answer.message }, seen(error));
    }
  };
  await refused("six", errors.WrongDowngradeVersionFormat);
  await refused("3.5", errors.InvalidDowngradeTargetVersion);
  await refused("3.7", errors.InvalidDowngradeTargetVersion);
  rpc.member.downgrade = { enabled: true, targetVersion: "3.6.0" };
  await refused("3.6", errors.DowngradeInProcess);
  rpc.member.clusterVersion = undefined;
  await refused("3.6", errors.ClusterVersionUnavailable);
  rpc.member.read = errors.NoLeader;
  await refused("3.6", errors.NoLeader);
  assert.deepEqual(rpc.member.asked, []);
});

test("Downgrade: enable goes through the log (MA-09)", async () => {
  const rpc = new RpcFixture();
  await rpc.ok("Maintenance/Downgrade", downgradeOf(ENABLE, "3.6"), DowngradeResponseSchema);
  assert.deepEqual(rpc.member.asked, [
    { kind: "downgradeInfoSet", enabled: true, version: "3.6.0" },
  ]);
  rpc.member.proposal = () => errors.Timeout;
  const late = await rpc.call("Maintenance/Downgrade", downgradeOf(ENABLE, "3.6"));
  assert.deepEqual({ code: late.code, message: late.message }, seen(errors.Timeout));
});

test("Downgrade: cancel succeeds with no downgrade in progress, and reports a failure (MA-09)", async () => {
  const rpc = new RpcFixture();
  const cancel = () =>
    rpc.ok("Maintenance/Downgrade", downgradeOf(CANCEL), DowngradeResponseSchema);
  assert.equal((await cancel()).version, "3.7");
  assert.deepEqual(rpc.member.asked, []);
  rpc.member.downgrade = { enabled: true, targetVersion: "3.6.0" };
  await cancel();
  assert.deepEqual(rpc.member.asked, [{ kind: "downgradeInfoSet", enabled: false, version: "" }]);
  const refusal = async () =>
    (await rpc.call("Maintenance/Downgrade", downgradeOf(CANCEL))).message;
  rpc.member.proposal = () => errors.Timeout;
  assert.equal(await refusal(), errors.Timeout.message);
  rpc.member.read = errors.NoLeader;
  assert.equal(await refusal(), errors.NoLeader.message);
});

test("Downgrade: an unknown action is refused (MA-09)", async () => {
  const rpc = new RpcFixture();
  const answer = await rpc.call("Maintenance/Downgrade", downgradeOf(99, "3.6"));
  assert.deepEqual({ code: answer.code, message: answer.message }, seen(errors.UnknownMethod));
});

test("Status: a learner without a leader answers, and lists the errors (MA-03, FR-26)", async () => {
  const rpc = new RpcFixture();
  rpc.member.lead(0n);
  rpc.member.isLearner = true;
  rpc.member.raftTerm = 8;
  rpc.member.downgrade = { enabled: true, targetVersion: "3.6.0" };
  const status = await rpc.ok("Maintenance/Status", Buffer.alloc(0), StatusResponseSchema);
  assert.equal(status.leader, 0n);
  assert.equal(status.isLearner, true);
  assert.equal(status.raftTerm, 8n);
  assert.equal(status.header?.raftTerm, 8n);
  assert.equal(status.header?.revision, 42n);
  assert.deepEqual(status.errors, ["etcdserver: no leader"]);
  assert.equal(status.downgradeInfo?.enabled, true);
  assert.equal(status.downgradeInfo?.targetVersion, "3.6.0");
});

test("Snapshot: the read transaction is released when the server ends a stalled stream", async () => {
  // Regression: only a client's cancel ended the stall, so old database pages were never freed.
  const rpc = new RpcFixture();
  let isReleased = false;
  async function* chunks() {
    try {
      for (let left = 100; left > 0; left -= 1) {
        yield { remainingBytes: left, blob: Buffer.alloc(100_000) };
      }
    } finally {
      isReleased = true;
    }
  }
  const opened = { version: "3.7.0", chunks: chunks() };
  Object.assign(rpc.member, { snapshot: () => Promise.resolve(opened) });
  const snapshot = rpc.stream("Maintenance/Snapshot");
  snapshot.call.pauseMessages();
  snapshot.call.send(Buffer.alloc(0));
  for (let round = 0; round < 5; round += 1) await rpc.settle();
  assert.equal(isReleased, false);
  snapshot.call.send(Buffer.alloc(2_200_000));
  for (let round = 0; round < 5; round += 1) await rpc.settle();
  assert.equal(isReleased, true);
});

/** Regression: an hourly backup to a dead mount leaked a 25 MB thread each time. */
test("Snapshot: calls over the concurrency limit are refused until one ends (MA-07)", async () => {
  const rpc = new RpcFixture();
  Object.assign(rpc.member, { snapshot: () => new Promise(() => {}) });
  const ask = () => {
    const stream = rpc.stream("Maintenance/Snapshot");
    stream.call.send(Buffer.alloc(0));
    return stream;
  };
  const streams = Array.from({ length: 17 }, ask);
  await rpc.settle();
  assert.deepEqual(
    streams.map(({ end }) => end?.code),
    [...Array.from({ length: 16 }, () => undefined), errors.TooManyRequests.code],
  );
  streams[0]?.call.cancel();
  await rpc.settle();
  const next = ask();
  await rpc.settle();
  assert.equal(next.end, undefined);
});

/**
 * Regression: a client kept timing out on a large store's hash and retrying. Each abandoned hash
 * kept a read transaction open until none was left, and the member crashed at its next read.
 */
test("Hash, HashKV: calls over the concurrency limit are refused until one ends (MA-05)", async () => {
  const rpc = new RpcFixture();
  const done: ((outcome: object) => void)[] = [];
  const hashKv = () => new Promise((resolve) => done.push(resolve));
  Object.assign(rpc.member, { hashKv, hash: hashKv });
  const codes: number[] = [];
  const ask = async (method: string) => {
    const path = `/etcdserverpb.Maintenance/${method}`;
    rpc.client.unary(path, Buffer.alloc(0), (code) => codes.push(code), { metadata: [] });
    await rpc.settle();
  };
  for (let call = 0; call < 16; call += 1) await ask("HashKV");
  assert.deepEqual(codes, []);
  await ask("HashKV");
  await ask("Hash");
  assert.deepEqual(codes.splice(0), [8, 8]);
  done[0]?.({ hash: 7, compactRevision: -1, hashRevision: 1 });
  await rpc.settle();
  assert.deepEqual(codes.splice(0), [0]);
  await ask("HashKV");
  assert.deepEqual([codes.length, done.length], [0, 17]);
});

// Regression: the header had the revision at the end of hashing, which can take seconds. Tools that
// compare members by header revision and hash, as with etcd before 3.6, saw a mismatch.
test("HashKV: the header has the hashed revision despite concurrent writes (MA-06)", async () => {
  const rpc = new RpcFixture();
  const hashKv = () => {
    rpc.member.currentRevision = 50;
    return Promise.resolve({ hash: 7, compactRevision: -1, hashRevision: 42 });
  };
  Object.assign(rpc.member, { hashKv });
  const answer = await rpc.ok("Maintenance/HashKV", Buffer.alloc(0), HashKVResponseSchema);
  assert.deepEqual([answer.header?.revision, answer.hashRevision], [42n, 42n]);
});
