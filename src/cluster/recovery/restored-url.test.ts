import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER, rows, urlsOf, voter } from "../../../test/support/fixtures/fleet-reports.ts";
import { lineageOf } from "../../../test/support/fixtures/lineage.ts";
import { hasWrongUrl, isListedByOtherCluster } from "./restored-url.ts";

const [DEFAULT, OTHER, OWN] = ["http://localhost:2380", "https://x:2380", urlsOf("c")[0]];

/** The answers before and after another cluster has been seen to list this host. */
function answers(url: string, record = {}, more = {}): boolean[] {
  const members = [{ ...rows("c")[0], peerUrls: [url] }];
  const member = { members, removed: [], record: { predecessors: [], ...record }, ...more };
  return [undefined, url].map((suspectUrl) => hasWrongUrl(member, [OWN], suspectUrl));
}

test("hasWrongUrl: a placeholder → wrong at once; any other URL → once another cluster lists the host", () => {
  assert.deepEqual(answers(DEFAULT), [true, true]);
  assert.deepEqual(answers(OTHER), [false, true]);
  assert.deepEqual(answers(OWN), [false, false]);
  assert.deepEqual(answers(OWN.replace("http", "https")), [false, false]);
});

test("hasWrongUrl: `member update` has changed the suspect URL → the new one stands", () => {
  const members = [{ ...rows("c")[0], peerUrls: [OTHER] }];
  assert.equal(hasWrongUrl({ members, removed: [] }, [OWN], OWN), false);
});

test("hasWrongUrl: an operator chose the running member → its URL is still wrong", () => {
  assert.deepEqual(answers(OTHER, { predecessors: [CLUSTER] }), [false, true]);
});

test("hasWrongUrl: the cluster has or had other members → the URL stands", () => {
  for (const url of [DEFAULT, OTHER]) {
    const recovered = { unsettled: [CLUSTER], formerUrls: [url, ...urlsOf("b")] };
    assert.deepEqual(answers(url, recovered), [false, false]);
    assert.deepEqual(answers(url, { unsettled: [CLUSTER] }), [false, false]);
    assert.deepEqual(answers(url, { copiedFrom: CLUSTER }), [false, false]);
    assert.deepEqual(answers(url, {}, { removed: ["b"] }), [false, false]);
    const members = [{ ...rows("c")[0], peerUrls: [url] }, ...rows("b")];
    assert.deepEqual(answers(url, {}, { members }), [false, false]);
  }
});

test("hasWrongUrl: the restored member was recovered offline → only a placeholder is wrong", () => {
  const recovered = (url: string) => answers(url, { unsettled: [CLUSTER], formerUrls: [url] });
  assert.deepEqual(recovered(DEFAULT), [true, true]);
  assert.deepEqual(recovered(OTHER), [false, false]);
});

test("isListedByOtherCluster: only another cluster's member at the URL counts", () => {
  const peer = voter("a", lineageOf("a:5"));
  const restored = { ...peer, cluster: { id: "e", incarnation: "3" } };
  assert.equal(isListedByOtherCluster(restored, [OWN], [peer]), true);
  assert.equal(isListedByOtherCluster(restored, [OTHER], [peer]), false);
  assert.equal(isListedByOtherCluster(peer, [OWN], [peer]), false);
});
