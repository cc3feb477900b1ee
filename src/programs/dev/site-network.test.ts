import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, get } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { freePort } from "../../../test/support/harness/ports.ts";
import { SiteNetwork } from "./site-network.ts";

test("SiteNetwork: a site is cut off → nothing passes in or out, but traffic within and among others does", async (t) => {
  const arrived: string[] = [];
  const server = createServer((request, response) => {
    arrived.push(request.url ?? "");
    response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const listenPeerPort = (server.address() as AddressInfo).port;
  const members: { site: number; peerPort: number; listenPeerPort: number }[] = [];
  for (const site of [1, 1, 2, 3])
    members.push({ site, peerPort: await freePort(), listenPeerPort });
  const network = new SiteNetwork(4);
  await network.start(members);
  t.after(() => network.close().then(() => server.close()));
  const urlOf = (at: number): string => `http://127.0.0.1:${members[at]?.peerPort}`;
  const call = async (from: number, to: number, header = "x-peerurls"): Promise<void> => {
    const options = { agent: false, headers: { [header]: urlOf(from) } };
    const [response] = await once(get(`${urlOf(to)}/${from}-${to}`, options), "response");
    await text(response);
  };

  network.toggle(1);
  const held = [call(0, 2), call(2, 0), call(1, 3, "x-holdfast-agent")];
  await call(0, 1);
  await call(2, 3);
  await call(3, 2, "x-holdfast-agent");
  assert.deepEqual(arrived, ["/0-1", "/2-3", "/3-2"]);
  network.toggle(1);
  await Promise.all(held);
  assert.equal(arrived.length, 6);
});
