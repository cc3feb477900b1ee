import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CLUSTER,
  host,
  member,
  rows,
  urlsOf,
} from "../../../../test/support/fixtures/fleet-reports.ts";
import { readRecord, recordAfterDisaster } from "../record.ts";
import type { HostReport } from "../report.ts";
import { decideHost } from "./decide.ts";
import { mayBeCopy, originalAmong, splitRemembered, stillUnconfirmed } from "./unconfirmed.ts";

const urls = (names: string): string[] => names.split("").flatMap(urlsOf);
const running = (name: string, leader?: string, voters = "abc"): HostReport =>
  host(name, {
    cluster: CLUSTER,
    hasData: true,
    member: member(name, { leader, members: rows(voters) }),
  });
/** Host x, with the data of host a. */
const COPY = host("x", {
  cluster: CLUSTER,
  hasData: true,
  stored: { memberId: "a", peerUrls: urls("a") },
  unconfirmed: urls("abc"),
});

test("splitRemembered: the host starts at another address → it uses no remembered URL, unless --join names its old one", () => {
  const state = { peerUrls: urls("bc"), ownUrls: urls("a") };
  const at = (peerUrls: string[], listed: string) =>
    splitRemembered(state, undefined, { peerUrls, listed: urls(listed) });
  const trusted = { peerUrls: urls("bc"), unconfirmed: [] };
  assert.deepEqual(at(urls("a"), "xyz"), trusted);
  assert.deepEqual(at(["https://a:2380"], "xyz"), trusted);
  assert.deepEqual(at(urls("x"), "a"), trusted);
  assert.deepEqual(at(urls("x"), "xyz"), { peerUrls: [], unconfirmed: urls("bca") });
});

test("splitRemembered: a second start, or data without agent.json → the URLs stay unconfirmed", () => {
  const at = { peerUrls: urls("x"), listed: [] };
  const again = { peerUrls: urls("yb"), ownUrls: urls("ax"), unconfirmed: urls("bc") };
  assert.deepEqual(splitRemembered(again, undefined, at).peerUrls, urls("y"));
  assert.deepEqual(splitRemembered({ peerUrls: urls("abc") }, COPY.stored, at).peerUrls, []);
});

test("stillUnconfirmed: a URL is kept, and passed on, until it is confirmed or in no member list", () => {
  const isB = (url: string): boolean => urls("b").includes(url);
  assert.deepEqual(stillUnconfirmed(COPY, [], isB), urls("ac"));
  const leader = { ...running("y", "y", "xyc"), unconfirmed: urls("abc") };
  assert.deepEqual(stillUnconfirmed(host("z", { cluster: CLUSTER }), [leader], isB), urls("c"));
  assert.deepEqual(stillUnconfirmed(COPY, [leader], isB), urls("ac"), "its own list is not read");
});

test("originalAmong: only the same member elsewhere proves a copy, and a leader there holds it back", () => {
  const among = (...hosts: HostReport[]) =>
    originalAmong(COPY, new Map(hosts.map((one) => [one.name, one])));
  assert.deepEqual(among(running("b", "b"), running("a")), { url: "a", isProof: true });
  assert.deepEqual(among(running("b", "b")), { url: "b", isProof: false });
  assert.equal(among(running("c")), undefined, "the rest of a cluster that is moving");
  assert.deepEqual(among(host("a", { hasData: true })), { url: "a", isProof: false }, "starting");
  const electing = new Map([["c", running("c")]]);
  assert.equal(originalAmong({ ...COPY, originalAt: "b" }, electing)?.url, "c");
  assert.equal(among({ ...running("a", "a"), cluster: { id: "d" } }), undefined);
  assert.deepEqual([mayBeCopy(COPY, []), mayBeCopy(COPY, [running("b")])], [true, false]);
});

test("decideHost: a copy has become a cluster → the other copies join it, and the original's hosts never do", () => {
  const row = recordAfterDisaster(undefined, CLUSTER, {
    incarnation: "2",
    at: "",
    isCopy: true,
    memberId: "y",
    zones: [],
  });
  const separate = host("y", {
    cluster: { id: "d", incarnation: "2" },
    member: member("y", { leader: "y", record: readRecord(row, "2") }),
  });
  const kindOf = (self: HostReport, ...others: HostReport[]): string =>
    decideHost(self, others, undefined).kind;
  const held = { ...COPY, originalAt: "http://a:2380" };
  assert.equal(kindOf(held), "wait");
  assert.equal(kindOf(held, separate), "enter");
  assert.equal(kindOf(running("a"), separate), "none");
  const moved = { ...running("a", "b"), unconfirmed: urls("c") };
  assert.equal(kindOf(moved, separate, running("b", "b")), "none");
});
