import assert from "node:assert/strict";
import { test } from "node:test";
import type { PeerReport } from "#peer-api";
import { lineageOf } from "../../../../test/support/fixtures/lineage.ts";
import { type ForeignWalFacts, planNewRegistration, planRejoin } from "./added-again.ts";

const peerUrls = ["http://h3:2380"];
const SELF = { id: 3n, clusterId: 9n, incarnation: "aa", peerUrls, lineage: lineageOf("a:5") };
const ADDED = { id: 4n, name: "", peerUrls, clientUrls: [], isLearner: false };
const LEADER: PeerReport = {
  ...{ id: 1n, clusterId: 9n, incarnation: "aa", leader: 1n, isLeader: true, isHoldfast: true },
  ...{ members: [ADDED], data: undefined, replacing: [] },
  lineage: JSON.stringify(lineageOf("a:7")),
};

const noteAfter = (change: Partial<PeerReport>) =>
  planNewRegistration(SELF, [{ ...LEADER, ...change }], 0)?.note;

test("planNewRegistration: an unstarted member at its URL → takes that ID and role, also from etcd", () => {
  assert.equal(noteAfter({})?.id, 4n);
  assert.equal(
    noteAfter({ isHoldfast: false, incarnation: undefined, lineage: undefined })?.id,
    4n,
  );
  assert.equal(
    noteAfter({ members: [{ ...ADDED, isLearner: true }] })?.members[0]?.staysLearner,
    true,
  );
});

for (const [name, change] of Object.entries<Partial<PeerReport>>({
  "the cluster lacks one of its writes": { lineage: JSON.stringify(lineageOf("a:4 b:9")) },
  "another cluster": { clusterId: 8n },
  "another incarnation": { incarnation: "bb" },
  "nobody was added": { members: [] },
  "the list is outdated": { members: [{ ...ADDED, id: SELF.id }] },
  "the new member has run under etcd": {
    isHoldfast: false,
    members: [{ ...ADDED, clientUrls: ["http://h3:2379"] }],
  },
})) {
  test(`planNewRegistration: ${name} → the data stays`, () => {
    assert.equal(noteAfter(change), undefined);
  });
}

test("planNewRegistration: the host ran once without its volume → that member is replaced", () => {
  const note = noteAfter({ members: [{ ...ADDED, clientUrls: ["http://h3:2379"] }] });
  assert.deepEqual([note?.id, note?.recovery], [4n, "replace"]);
});

test("planRejoin: store and WAL are of two members of this host → it rejoins only if the leader has the writes of both", () => {
  const peer = { ...ADDED, id: 2n, peerUrls: ["http://h2:2380"] };
  const idAfter = (change: Partial<ForeignWalFacts>) =>
    planRejoin({
      ...{ kind: "wal-foreign", cause: new Error("foreign"), peerUrls, wallMs: 0 },
      known: { clusterId: 9n, id: 3n, members: [] },
      owner: { clusterId: 9n, nodeId: 4n },
      ...{ lineage: lineageOf("a:5"), walWrites: lineageOf("a:7") },
      reports: [{ ...LEADER, members: [peer, ADDED] }],
      ...change,
    })?.note.id;
  assert.equal(idAfter({}), 4n);
  assert.equal(idAfter({ lineage: lineageOf("a:8") }), undefined);
  assert.equal(idAfter({ walWrites: lineageOf("a:8") }), undefined);
  assert.equal(idAfter({ owner: { clusterId: 9n, nodeId: peer.id } }), undefined);
  assert.equal(idAfter({ owner: { clusterId: 8n, nodeId: 4n } }), undefined);
});
