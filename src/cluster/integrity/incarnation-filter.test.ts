import assert from "node:assert/strict";
import { test } from "node:test";
import {
  emptyRaftMessage,
  type Entry,
  EntryType,
  marshalRaftRequest,
  type Message,
  MessageType,
} from "#wire";
import { IncarnationFilter } from "./incarnation-filter.ts";

const { APP, APP_RESP, HEARTBEAT, HELLO, PROP, READ_INDEX, VOTE } = MessageType;
const [OLD, NEW] = ["00000000000000aa", "00000000000000bb"];

function member(incarnation?: string, unapplied: Entry[] = []) {
  const state = { incarnation };
  return { state, filter: new IncarnationFilter({ own: () => state.incarnation, unapplied }) };
}

function proposal(incarnation: string): Entry {
  const data = marshalRaftRequest({
    header: { id: 1n, username: "", authRevision: 0 },
    operation: { kind: "clusterVersionSet", version: "3.7.0", incarnation },
  });
  return { type: EntryType.NORMAL, term: 2, index: 5, data };
}

/** Without `sender`, the message has no incarnation ID, like those of etcd. */
function message(type: number, sender?: { filter: IncarnationFilter }, entries: Entry[] = []) {
  const sent: Message = { ...emptyRaftMessage(), type, from: 2n, entries };
  sender?.filter.sends(sent);
  return sent;
}

test("IncarnationFilter: a peer is rejected for as long as its messages carry another cluster incarnation's ID", () => {
  const [{ filter }, other] = [member(OLD), member(NEW)];
  for (const type of [HELLO, VOTE, HEARTBEAT, APP, APP_RESP]) {
    assert.equal(filter.takes(message(type, other)), false);
  }
  assert.deepEqual([filter.others, filter.admits(2n, NEW)], [[2n], false]);
  assert.equal(filter.admits(2n, undefined), true);
  assert.equal(filter.takes(message(APP_RESP, member())), true);
  assert.deepEqual(filter.others, []);
});

test("IncarnationFilter: a peer may be foreign until this member has logged or applied its incarnation", () => {
  const mayBeForeign = ({ filter }: ReturnType<typeof member>, sender = member(OLD)) => {
    filter.takes(message(HELLO, sender));
    return filter.mayBeForeign(2n);
  };
  for (const other of [member(), member(NEW), member(undefined, [proposal(NEW)])])
    assert.equal(mayBeForeign(other), true);
  for (const same of [member(OLD), member(undefined, [proposal(OLD)])])
    assert.equal(mayBeForeign(same), false);
  assert.equal(mayBeForeign(member(), member()), false);
});

test("IncarnationFilter: a peer is foreign only if both have logged or applied an incarnation", () => {
  const joining = (id: string) => member(undefined, [proposal(id)]);
  const isForeign = ({ filter }: ReturnType<typeof member>, sender: ReturnType<typeof member>) => {
    filter.takes(message(HELLO, sender));
    return filter.isForeign(2n);
  };
  assert.equal(isForeign(member(OLD), joining(NEW)), true);
  assert.equal(isForeign(joining(NEW), member(OLD)), true);
  assert.equal(isForeign(member(OLD), joining(OLD)), false);
  assert.equal(isForeign(member(OLD), member()), false);
  assert.equal(isForeign(member(), member(OLD)), false);
});

test("IncarnationFilter: a peer whose messages carry no incarnation ID is admitted, even if they did before a downgrade", () => {
  const { filter } = member(OLD);
  filter.takes(message(HELLO, member()));
  for (const type of [HEARTBEAT, VOTE, APP]) assert.equal(filter.takes(message(type)), true);
});

test("IncarnationFilter: vote requests and appends from a peer with no applied incarnation ID are accepted only if its log proposes this member's ID", () => {
  const { filter } = member(OLD);
  assert.equal(filter.takes(message(VOTE, member(undefined, [proposal(NEW)]))), false);
  assert.equal(filter.takes(message(APP, member())), false);
  assert.equal(filter.takes(message(VOTE, member(undefined, [proposal(OLD)]))), true);
});

test("IncarnationFilter: appends are still accepted after this member applies the incarnation ID that the leader proposed, before the next heartbeat", () => {
  const [leader, { filter, state }] = [member(), member()];
  filter.takes(message(HEARTBEAT, leader));
  filter.takes(message(APP, leader, [proposal(OLD)]));
  state.incarnation = OLD;
  assert.equal(filter.takes(message(APP, leader)), true);
  assert.equal(filter.takes(message(HEARTBEAT, leader)), true);
});

// Regression: a member of the old cluster took a wiped and newly bootstrapped member for its
// leader, and forwarded a write to the new cluster.
test("IncarnationFilter: a member without an incarnation accepts a forwarded write only if its log proposes the sender's incarnation", () => {
  const survivor = member(OLD);
  for (const [log, isTaken] of [
    [[], false],
    [[proposal(OLD)], true],
  ] as const) {
    const { filter } = member(undefined, [...log]);
    filter.takes(message(HELLO, survivor));
    assert.equal(filter.takes(message(PROP, survivor)), isTaken);
  }
});

test("IncarnationFilter: a forwarded request from a peer not heard from before is rejected if it carries another incarnation ID", () => {
  for (const type of [PROP, MessageType.BOUND_PROP, READ_INDEX, MessageType.RENEW]) {
    assert.equal(member().filter.takes(message(type, member(OLD))), false);
    assert.equal(member(NEW).filter.takes(message(type, member(OLD))), false);
    assert.equal(member(NEW).filter.takes(message(type, member(NEW))), true);
    assert.equal(member(NEW).filter.takes(message(type, member())), true);
  }
});
