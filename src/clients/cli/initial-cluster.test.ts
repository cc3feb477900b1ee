import assert from "node:assert/strict";
import { test } from "node:test";
import { formatInitialCluster, parseInitialCluster, parsePeerUrls } from "./initial-cluster.ts";

test("initial cluster: repeated names, spaces, a trailing comma → sorted members", () => {
  const members = parseInitialCluster("b=http://h:3, a=unix://a:1,b=https://[::1]:2,");
  assert.deepEqual(members, [
    { name: "a", peerUrls: ["unix://a:1"] },
    { name: "b", peerUrls: ["http://h:3", "https://[::1]:2"] },
  ]);
  assert.equal(formatInitialCluster(members), "a=unix://a:1,b=http://h:3,b=https://[::1]:2");
  assert.deepEqual(parsePeerUrls("http://h:2, http://h:1"), ["http://h:1", "http://h:2"]);
});

test("initial cluster: an invalid URL → etcd's error text", () => {
  assert.throws(() => parseInitialCluster("a"), /scheme must be .*: a is not name=url$/);
  assert.throws(() => parseInitialCluster("a=ftp://h:1"), /scheme must be .*: ftp:/);
  assert.throws(() => parseInitialCluster("a=http://h"), /does not have the form "host:port"/);
  assert.throws(() => parsePeerUrls("http://h:1/p"), /must not contain a path/);
});
