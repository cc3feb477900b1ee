import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import {
  encodeMessage,
  MemberAddRequestSchema,
  MemberAddResponseSchema,
  MemberListRequestSchema,
  MemberListResponseSchema,
  MemberPromoteRequestSchema,
  MemberPromoteResponseSchema,
  MemberRemoveRequestSchema,
  MemberRemoveResponseSchema,
  MemberUpdateRequestSchema,
  MemberUpdateResponseSchema,
} from "#wire";
import { RpcFixture, memberRow, seen } from "../../../test/support/fixtures/rpc.ts";

const URLS = ["http://new:2380"];
const addOf = (peerURLs: string[], isLearner = false) =>
  encodeMessage(MemberAddRequestSchema, { peerURLs, isLearner });
const removeOf = (ID: bigint) => encodeMessage(MemberRemoveRequestSchema, { ID });
const updateOf = (ID: bigint, peerURLs: string[]) =>
  encodeMessage(MemberUpdateRequestSchema, { ID, peerURLs });
const promoteOf = (ID: bigint) => encodeMessage(MemberPromoteRequestSchema, { ID });

test("MemberAdd: returns the new member and all members, with no header revision (CL-01, CL-11, FR-27)", async () => {
  const rpc = new RpcFixture();
  const added = memberRow(9n, { name: "", peerUrls: URLS, clientUrls: [], isLearner: true });
  rpc.member.change = { result: { member: added, members: [...rpc.member.rows, added] } };
  const answer = await rpc.ok("Cluster/MemberAdd", addOf(URLS, true), MemberAddResponseSchema);
  assert.deepEqual(rpc.member.asked, [["add", URLS, true]]);
  const { clusterId, memberId, raftTerm, revision } = answer.header ?? {};
  assert.deepEqual([clusterId, memberId, raftTerm, revision], [77n, 1n, 5n, 0n]);
  const { ID, name, peerURLs, clientURLs, isLearner } = answer.member ?? {};
  assert.deepEqual([ID, name, peerURLs, clientURLs, isLearner], [9n, "", URLS, [], true]);
  assert.deepEqual(
    answer.members.map((member) => member.ID),
    [1n, 2n, 3n, 9n],
  );
});

test("MemberAdd, MemberUpdate: invalid URLs are refused before they reach the member (CL-01, CL-06, DV-02)", async () => {
  const rpc = new RpcFixture();
  for (const urls of [[], ["bad"], ["http://a:1/path"]]) {
    for (const answer of [
      await rpc.call("Cluster/MemberAdd", addOf(urls)),
      await rpc.call("Cluster/MemberUpdate", updateOf(2n, urls)),
    ]) {
      assert.equal(answer.code, 3);
      assert.equal(answer.message, "etcdserver: given member URLs are invalid");
    }
  }
  assert.deepEqual(rpc.member.asked, []);
});

test("MemberRemove, MemberUpdate, MemberPromote: pass the request on and return the members (CL-05, CL-06, CL-08)", async () => {
  const rpc = new RpcFixture();
  rpc.member.raftTerm = 6;
  rpc.member.change = { result: { member: undefined, members: [memberRow(1n)] } };
  const answers = [
    await rpc.ok("Cluster/MemberRemove", removeOf(3n), MemberRemoveResponseSchema),
    await rpc.ok("Cluster/MemberUpdate", updateOf(3n, URLS), MemberUpdateResponseSchema),
    await rpc.ok("Cluster/MemberPromote", promoteOf(3n), MemberPromoteResponseSchema),
  ];
  assert.deepEqual(rpc.member.asked, [
    ["remove", 3n],
    ["update", 3n, URLS],
    ["promote", 3n],
  ]);
  for (const { header, members } of answers) {
    assert.equal(header?.revision, 0n);
    assert.equal(header?.raftTerm, 6n);
    assert.deepEqual(
      members.map(({ ID, clientURLs }) => [ID, clientURLs]),
      [[1n, ["http://m1:2379"]]],
    );
  }
});

test("Cluster: membership errors carry etcd's code and message (CL-02, CL-03, CL-04, CL-05, CL-08, CL-12)", async () => {
  const refusals = [
    [errors.MemberNotEnoughStarted, 9],
    [errors.Unhealthy, 14],
    [errors.TooManyLearners, 9],
    [errors.MemberExist, 9],
    [errors.PeerURLExist, 9],
    [errors.MemberNotFound, 5],
    [errors.MemberNotLearner, 9],
    [errors.MemberLearnerNotReady, 9],
    [errors.Timeout, 14],
  ] as const;
  const calls = [
    ["Cluster/MemberAdd", addOf(URLS)],
    ["Cluster/MemberRemove", removeOf(3n)],
    ["Cluster/MemberUpdate", updateOf(3n, URLS)],
    ["Cluster/MemberPromote", promoteOf(3n)],
  ] as const;
  const rpc = new RpcFixture();
  for (const [error, code] of refusals) {
    rpc.member.change = error;
    for (const [path, request] of calls) {
      const answer = await rpc.call(path, request);
      assert.deepEqual({ code: answer.code, message: answer.message }, seen(error));
      assert.equal(answer.code, code);
    }
  }
});

test("Cluster: a malformed request fails only its own call", async () => {
  const rpc = new RpcFixture();
  for (const name of ["MemberAdd", "MemberRemove", "MemberUpdate", "MemberPromote"]) {
    assert.equal((await rpc.call(`Cluster/${name}`, Buffer.from([0x0a, 0xff]))).code, 13);
  }
});

test("MemberList: is local by default, and linearizable on request (CL-07)", async () => {
  const rpc = new RpcFixture();
  rpc.member.read = errors.NoLeader;
  const list = (linearizable: boolean) => encodeMessage(MemberListRequestSchema, { linearizable });
  const local = await rpc.ok("Cluster/MemberList", list(false), MemberListResponseSchema);
  assert.equal(local.members.length, 3);
  assert.equal(local.header?.revision, 0n);
  const refused = await rpc.call("Cluster/MemberList", list(true));
  assert.deepEqual([refused.code, refused.message], [14, "etcdserver: no leader"]);
  rpc.member.read = { result: undefined };
  const sure = await rpc.ok("Cluster/MemberList", list(true), MemberListResponseSchema);
  assert.deepEqual(
    sure.members.map(({ ID }) => ID),
    [1n, 2n, 3n],
  );
});
