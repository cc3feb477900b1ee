import assert from "node:assert/strict";
import { test } from "node:test";
import type { PeerReport } from "#peer-api";
import { decideEmptyStart } from "./empty-start.ts";

const FLAGS = { clusterId: 0xc1n, id: 3n, tokenId: "aa" };

/** Members `firstId` to `firstId + 2`; the last has this member's URL. */
function members(firstId: bigint, hasServed: boolean): PeerReport["members"] {
  return [0n, 1n, 2n].map((at) => ({
    id: firstId + at,
    name: `m${at}`,
    peerUrls: [`http://m${at}`],
    clientUrls: hasServed ? ["http://client"] : [],
    isLearner: false,
  }));
}

/** A peer's status from a running cluster whose IDs differ from those that the flags would give. */
const SERVING: PeerReport = {
  clusterId: 0xc2n,
  id: 11n,
  members: members(11n, true),
  isHoldfast: true,
  leader: 11n,
  isLeader: true,
  incarnation: "00000000000000bb",
  data: { keys: 1, revision: 2 },
  replacing: [],
  origin: "restored",
  holdsData: true,
  tokenIds: ["bb", "aa"],
};
const RESTORED: PeerReport = {
  ...SERVING,
  members: members(11n, false),
  leader: 0n,
  isLeader: false,
  incarnation: undefined,
};
const SAME_IDS = { clusterId: 0xc1n, id: 1n, members: members(1n, false) };
const BOOTSTRAPPED: PeerReport = {
  ...SERVING,
  ...SAME_IDS,
  data: { keys: 0, revision: 1 },
  origin: "empty",
  holdsData: false,
};

function decide(reports: PeerReport[], isNew = true): string {
  const start = decideEmptyStart(reports, {
    peerUrls: ["http://m2"],
    bootstrap: isNew ? FLAGS : undefined,
  });
  return start.kind === "join" ? `${start.recovery ?? "join"} ${start.id}` : start.kind;
}

test("decideEmptyStart: a cluster with other IDs is rejoined only if it knows this member's --initial-cluster-token", () => {
  assert.equal(decide([SERVING]), "replace 13");
  assert.equal(decide([{ ...SERVING, leader: 0n, isLeader: false }]), "replace 13");
  assert.equal(decide([{ ...SERVING, tokenIds: ["bb"] }]), "configured");
  assert.equal(decide([{ ...SERVING, tokenIds: [] }]), "configured");
  assert.equal(decide([{ ...SERVING, tokenIds: ["bb"] }], false), "replace 13");
});

test("decideEmptyStart: an empty member never bootstraps while a peer restored from a backup is waiting for it", () => {
  assert.equal(decide([RESTORED]), "join 13");
  assert.equal(decide([RESTORED], false), "join 13");
  assert.equal(decide([{ ...RESTORED, ...SAME_IDS }]), "join 3");
  assert.equal(decide([{ ...RESTORED, data: { keys: 0, revision: 1 } }]), "join 13", "only users");
  assert.equal(decide([BOOTSTRAPPED, RESTORED]), "join 13");
  assert.equal(decide([BOOTSTRAPPED, { ...RESTORED, tokenIds: ["bb"] }]), "awaited");
});

test("decideEmptyStart: a member that starts after the others have bootstrapped a new cluster starts as its flags say", () => {
  assert.equal(decide([]), "configured");
  assert.equal(decide([BOOTSTRAPPED]), "configured");
});

test("decideEmptyStart: a peer runs a recovered cluster → no bootstrap; it joins once it has been added", () => {
  const recovered = { ...SERVING, origin: undefined, tokenIds: ["bb"], parent: "00000000000000aa" };
  const kindWith = (rows: PeerReport["members"]): string =>
    decideEmptyStart([{ ...recovered, members: rows }], {
      peerUrls: ["http://m2"],
      bootstrap: FLAGS,
    }).kind;
  const [first, , added] = members(11n, false);
  const survivor = { ...first!, clientUrls: ["http://client"] };
  assert.equal(kindWith([survivor]), "succeeded");
  const both = [{ ...recovered, members: [survivor] }, BOOTSTRAPPED];
  assert.equal(
    decideEmptyStart(both, { peerUrls: ["http://m2"], bootstrap: FLAGS }).kind,
    "succeeded",
  );
  assert.equal(kindWith([survivor, { ...added!, name: "", isLearner: true }]), "join");
});
