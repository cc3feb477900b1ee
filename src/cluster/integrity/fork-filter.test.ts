import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyRaftMessage, MessageType } from "#wire";
import { lineageOf } from "../../../test/support/fixtures/lineage.ts";
import { ForkFilter } from "./fork-filter.ts";

const { APP, HELLO, HELLO_RESP, PRE_VOTE } = MessageType;

function member(id: bigint, writes: string, { isRolledBack = false, ...timeline } = {}) {
  const [sent, forks] = [[], []];
  const filter = new ForkFilter({
    id,
    own: () => ({ lineage: lineageOf(writes), hasLeader: false, ...timeline }),
    showsRollback: () => isRolledBack,
    send: (message) => void sent.push(message),
    nowMs: () => 0,
    electionTimeoutMs: 1_000,
    onFork: (peer) => void forks.push(peer),
  });
  /** Whether the other member's Raft gets the message. */
  const reaches = (other, type: number): boolean => {
    const message = { ...emptyRaftMessage(), type, from: id, to: other.id };
    return filter.sends(message) && other.filter.takes(message);
  };
  return { id, filter, sent, forks, reaches };
}

test("ForkFilter: one member is only behind → all messages pass", () => {
  const [a, b] = [member(1n, "a:5 b:9"), member(2n, "a:3")];
  for (const type of [HELLO, PRE_VOTE, APP]) assert.ok(a.reaches(b, type) && b.reaches(a, type));
});

test("ForkFilter: forked members → no entries either way, and one handshake tells both", () => {
  const [a, b] = [member(1n, "a:5 b:9"), member(2n, "a:5 c:9")];
  assert.deepEqual(
    [a.reaches(b, HELLO), a.reaches(b, APP), b.reaches(a, APP)],
    [false, false, false],
  );
  assert.equal(b.sent[0].type, HELLO_RESP);
  assert.equal(a.filter.takes(b.sent[0]), false);
  assert.deepEqual([a.forks, b.forks], [[2n], [1n]]);
});

test("ForkFilter: a vote arrives before the handshake → it is dropped, until the peer has other data", () => {
  const a = member(1n, "a:5 b:9");
  assert.equal(member(2n, "a:6").reaches(a, PRE_VOTE), false);
  const restarted = member(2n, "a:5");
  assert.ok(restarted.reaches(a, HELLO) && a.reaches(restarted, APP));
});

test("ForkFilter: entries that are not known to be committed → a fork only beside a rolled-back cluster", () => {
  const crashed = member(1n, "a:5", { logged: lineageOf("a:6") });
  assert.ok(crashed.reaches(member(2n, "a:5 b:9", { hasLeader: true }), HELLO));
  const serving = member(2n, "a:5 b:9", { hasLeader: true, isRolledBack: true });
  assert.equal(crashed.reaches(serving, PRE_VOTE) || crashed.reaches(serving, HELLO), false);
  assert.equal(crashed.filter.takes(serving.sent[0]), false);
  assert.deepEqual(crashed.forks, [2n]);
});
