import assert from "node:assert/strict";
import { test } from "node:test";
import { entryForEtcd, MessageType } from "#wire";
import {
  connected,
  messageOf,
  startConnectedPair,
  startPair,
  startTestMember,
  streamsOf,
} from "../../../test/support/fixtures/peer.ts";
import { releaseOf, skewError } from "./release.ts";
import { HEADER } from "./versions.ts";

test("releaseOf: distinguishes etcd and Holdfast", () => {
  const headers = { [HEADER.holdfastVersion]: "0.8.0", [HEADER.features]: "auth,v2" };
  assert.deepEqual(releaseOf({}), { version: "", features: [] });
  assert.deepEqual(releaseOf(headers), { version: "0.8.0", features: ["auth", "v2"] });
});

test("skewError: accepts etcd, 0.8.0 and every later release, whatever its own number", () => {
  for (const own of ["0.8.0", "0.9.0", "0.11.0", "1.0.0"]) {
    const errorFor = (other: string) => skewError(own, { [HEADER.holdfastVersion]: other });
    assert.equal(skewError(own, {}), undefined);
    for (const other of ["0.8.0", "0.8.3", "0.9.0", "0.12.0", "1.0.0", "2.1.0"])
      assert.equal(errorFor(other), undefined, `${own} beside ${other}`);
    for (const other of ["0.1.0", "0.7.0", "0.7.9"])
      assert.match(errorFor(other) ?? "", /upgrade all members to 0\.8\.0 first, or stop all/);
  }
});

test("Peers: a zone of any text reaches the other member", async (t) => {
  const zone = "Zürich, 東\n1";
  const [a, b] = await startConnectedPair(t, { zone });
  assert.equal(a.peers.network.releaseOf(b.id)?.zone, zone);
  assert.equal(a.peers.network.releaseOf(a.id)?.zone, zone);
});

test("Peer: a 503 from a starting member does not change its recorded release", async (t) => {
  const [a, b] = await startConnectedPair(t, { holdfastVersion: "0.8.0" });
  const announced = a.peers.network.releaseOf(b.id);
  assert.ok(announced?.features.includes("v2"));
  b.route = (_request, response) => response.send(503, {}, "starting\n");
  b.gate.destroyAll();
  await a.log.until(() => a.log.lines.some((line) => line.includes("status 503")));
  assert.deepEqual(a.peers.network.releaseOf(b.id), announced);
  assert.ok(a.peers.network.isHoldfast(b.id));
  assert.ok(a.peers.network.takesStores?.(b.id));
});

test("Peers: one member is too old → the other opens no stream with it, and both log why", async (t) => {
  const a = await startTestMember(t, 0xan, { holdfastVersion: "0.7.0" });
  const b = await startTestMember(t, 0xbn, { holdfastVersion: "1.0.0" });
  a.peers.network.add(b.id, [b.url]);
  b.peers.network.add(a.id, [a.url]);
  for (const { log } of [a, b]) {
    await log.until(() => log.lines.some((line) => /cannot be in one cluster; upgrade/.test(line)));
  }
  assert.equal(streamsOf(b, a.id), 0);
  assert.equal(b.peers.network.releaseOf(a.id), undefined);
});

test("StreamReader: the peer is too old → logs what to do, whether the peer accepts or refuses", async (t) => {
  for (const status of [200, 412]) {
    const a = await startTestMember(t, 0xan, { holdfastVersion: "0.9.0" });
    const b = await startTestMember(t, 0xbn);
    const headers = { [HEADER.serverVersion]: "3.7.1", [HEADER.holdfastVersion]: "0.7.0" };
    b.route = (_request, response) =>
      status === 200 ? response.writeHead(200, headers) : response.send(412, headers, "no\n");
    a.peers.network.add(b.id, [b.url]);
    await a.log.until(() => a.log.lines.some((line) => line.includes("0.9.0 and 0.7.0")));
    assert.equal(a.peers.network.releaseOf(b.id), undefined);
  }
});

test("Peer: an alarm entry that etcd cannot take is converted until the peer is known to be Holdfast, then sent unchanged", async (t) => {
  const [a, b] = await startPair(t, { holdfastVersion: "0.8.0" });
  const data = Buffer.from("5209080110071801887d01", "hex");
  const append = (index: number) => {
    const entries = [{ type: 0, term: 1, index: index + 1, data }];
    return messageOf({ type: MessageType.APP, from: a.id, to: b.id, term: 1, index, entries });
  };
  a.peers.network.send(append(1));
  const converted = append(1).entries.map(entryForEtcd);
  assert.notDeepEqual(converted, append(1).entries);
  assert.deepEqual((await b.handler.messages.next()).entries, converted);
  await connected(a, b);
  a.peers.network.send(append(2));
  assert.deepEqual((await b.handler.messages.next()).entries, append(2).entries);
});
