import assert from "node:assert/strict";
import { test } from "node:test";
import type { Caller, FileSummary, SecretReport } from "#host/pki";
import { reasonsToRefuse } from "./rotation.ts";
import { peerUrlOf, type HostResponses, unlisted } from "./query-hosts.ts";

const STEADY = { current: "old", revocations: "none" };
const ADDED = { ...STEADY, next: "new" };
const SWITCHED = { ...STEADY, current: "new", previous: "old" };

function responsesOf(...hosts: (FileSummary & Partial<SecretReport>)[]): HostResponses {
  const reports = hosts.map((host, at) => ({
    name: `h${at}`,
    peerUrls: [],
    peers: [],
    clients: [],
    ...host,
  }));
  return { reports, silent: [], isComplete: true };
}

test("reasonsToRefuse: a step needs every host to have the file of the step before", () => {
  const hosts = (responses: HostResponses, file: FileSummary): string =>
    reasonsToRefuse(responses, file).hosts.join();
  assert.equal(hosts(responsesOf(ADDED, ADDED), ADDED), "");
  assert.equal(hosts(responsesOf(ADDED, STEADY), ADDED), "h1 has another file (current old)");
  assert.match(hosts(responsesOf(SWITCHED, ADDED), SWITCHED), /^h1 has another file/);
  assert.match(hosts(responsesOf(SWITCHED), STEADY), /^h0 has another file/);
  assert.match(hosts(responsesOf({ ...ADDED, revocations: "x" }), ADDED), /other revocations/);
  assert.match(hosts(responsesOf({ ...ADDED, failure: "short" }), ADDED), /cannot use its file/);
  assert.match(hosts({ ...responsesOf(ADDED), isComplete: false }, ADDED), /no host has listed/);
  const silent = [{ name: "h9", peerUrls: [], error: "refused" }];
  assert.equal(hosts({ ...responsesOf(ADDED), silent }, ADDED), "h9 cannot be asked: refused");
  assert.equal(hosts({ ...responsesOf(STEADY), silent }, STEADY), "h9 cannot be asked: refused");
});

test("reasonsToRefuse: an old certificate counts until it is disconnected and replaced", () => {
  const old: Caller = {
    secretId: "old",
    name: "app",
    serial: "1",
    isIssued: true,
    expiresAtMs: 0,
    address: "10.0.0.7",
    connections: 0,
    idleMs: 5_000,
  };
  const renewed = { ...old, secretId: "new", serial: "2", idleMs: 1_000 };
  const count = (...clients: Caller[]): number =>
    reasonsToRefuse(
      responsesOf(...clients.map((one) => ({ ...SWITCHED, clients: [one] }))),
      SWITCHED,
    ).clients.length;
  assert.equal(count(old, old), 1);
  assert.equal(count(old, renewed), 0);
  assert.equal(count(old, { ...old, connections: 1 }, renewed), 1);
  assert.equal(count(old, { ...renewed, address: "10.0.0.8" }), 1);
  assert.equal(count(old, { ...renewed, idleMs: 9_000 }), 1);
  assert.equal(count({ ...old, connections: 1, isIssued: false }), 0);
});

test("unlisted: a connected host that nobody lists counts as one that cannot be asked", () => {
  const reports = [
    { name: "h1", peers: ["h2", "h3", "h4"] },
    { name: "h2", peers: ["h1", "h4"] },
  ];
  const names = unlisted(reports, [{ name: "h3", peerUrls: [] }]).map(({ name }) => name);
  assert.deepEqual(names, ["h4"]);
});

test("peerUrlOf: hosts, addresses and URLs → an https URL", () => {
  assert.deepEqual(["a", "a:1", "::1", "[::1]:2", "http://a:3/"].map(peerUrlOf), [
    "https://a:2380",
    "https://a:1",
    "https://[::1]:2380",
    "https://[::1]:2",
    "https://a:3",
  ]);
  assert.throws(() => peerUrlOf("a b"), /cannot read/);
});
