import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageType } from "#wire";
import {
  connected,
  messageOf,
  startConnectedPair,
  startTestMember,
} from "../../../test/support/fixtures/peer.ts";

test("ProcessCheck: a clone of a running member is rejected and notified before any message", async (t) => {
  const [peer, original] = await startConnectedPair(t);
  const heartbeat = (term: number) =>
    messageOf({ type: MessageType.HEARTBEAT, from: original.id, to: peer.id, term });
  const clone = await startTestMember(t, original.id);
  clone.peers.network.add(peer.id, [peer.url]);
  clone.peers.network.send(heartbeat(666));
  const first = await Promise.race([clone.handler.duplicates.next(), peer.handler.messages.next()]);
  assert.equal(first, true);
  original.peers.network.send(heartbeat(7));
  peer.peers.network.send(messageOf({ type: MessageType.HEARTBEAT, from: peer.id, to: clone.id }));
  await original.handler.messages.next();
  assert.ok(peer.handler.messages.all.every(({ term }) => term === 7));
  assert.deepEqual(original.handler.duplicates.all, []);
});

test("ProcessCheck: admits a new process once the member's URL stops responding", async (t) => {
  const [peer, original] = await startConnectedPair(t);
  await original.kill();
  const moved = await startTestMember(t, original.id);
  moved.peers.network.add(peer.id, [peer.url]);
  await connected(moved, peer, 2);
  assert.deepEqual(moved.handler.duplicates.all, []);
});
