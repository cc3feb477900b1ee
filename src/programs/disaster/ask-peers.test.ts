import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { askOverNetwork } from "./ask-peers.ts";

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
