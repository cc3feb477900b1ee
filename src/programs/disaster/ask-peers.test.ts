import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { askOverNetwork, type AskPeer, askPeers } from "./ask-peers.ts";
import type { Survivor } from "./survivor.ts";

test("askOverNetwork: tells a member from a port that it cannot use, and both from silence", async (t) => {
  const server = createServer((_, response) => {
    const ids = { "x-etcd-cluster-id": "c1", "x-holdfast-leader": "2" };
    response.writeHead(200, ids).end('[{"id":2,"name":"m2","peerURLs":["http://m2:2380"]}]');
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const address = `127.0.0.1:${server.address().port}`;
  const member = { kind: "member", clusterId: 0xc1n, hasLeader: true };
  assert.deepEqual(await askOverNetwork(`http://${address}`), member);
  assert.equal((await askOverNetwork(`https://${address}`)).kind, "unknown");
  await once(server.close(), "close");
  const { kind, error } = await askOverNetwork(`http://${address}`);
  assert.deepEqual([kind, /ECONNREFUSED/.test(error)], ["silent", true]);
});

test("askOverNetwork: an etcd follower on a socket with an absolute path → runs, with an unknown leader", async (t) => {
  const directory = mkdtempSync(`${tmpdir()}/ask-`);
  t.after(() => rmSync(directory, { recursive: true }));
  const server = createServer(({ url }, response) => {
    if (url !== "/members") return void response.writeHead(404).end();
    response.writeHead(200, { "x-etcd-cluster-id": "c1" });
    response.end('[{"id":2,"name":"m2","peerURLs":["http://m2:2380"]}]');
  }).listen(`${directory}/peer`);
  t.after(() => server.close());
  await once(server, "listening");
  const member = { kind: "member", clusterId: 0xc1n, hasLeader: undefined };
  assert.deepEqual(await askOverNetwork(`unix://${directory}/peer`), member);
});

test("askPeers: a voter answers only at its second URL → it is not silent", async () => {
  const members = [{ id: 2n, isLearner: false, peerUrls: ["http://a:1", "http://b:1"] }];
  const answer = { kind: "member", clusterId: 1n, hasLeader: true } as const;
  const ask: AskPeer = async (url) =>
    url === "http://b:1" ? answer : { kind: "silent", error: "E" };
  const asked = await askPeers([{ members } as unknown as Survivor], ask);
  assert.deepEqual(asked, [{ id: 2n, url: "http://b:1", answer }]);
});
