import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteWriter } from "#base";
import { encodeHeaderField, marshal } from "#wire";
import { ResponseRelay } from "./response-relay.ts";

const OWN_ID = 2n ** 63n;

function field(tag: number, bytes: Buffer): Buffer {
  const writer = new ByteWriter(16);
  writer.byte(tag);
  writer.uint(bytes.length);
  writer.raw(bytes);
  return writer.view();
}

function messagesOf(memberId: bigint, isWrapped: boolean): Buffer[] {
  const header = (revision: number) =>
    marshal(encodeHeaderField, { clusterId: 2n ** 63n, memberId, revision, raftTerm: 3 });
  const body = field(18, Buffer.alloc(100, 10));
  const messages = [Buffer.concat([header(7), body]), body, Buffer.alloc(0), header(8)];
  return isWrapped ? messages.map((message) => field(10, message)) : messages;
}

function framed(message: Buffer): Buffer {
  return Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]);
}

for (const path of ["/v3electionpb.Election/Observe", "/etcdserverpb.KV/RangeStream"]) {
  test(`ResponseRelay: ${path} in chunks of any size → the same messages, with this member's ID`, () => {
    const [given, expected] = [1n, OWN_ID].map((id) =>
      Buffer.concat(messagesOf(id, path.endsWith("Stream")).map(framed)),
    );
    for (let size = 1; size <= given.length; size += 1) {
      const sent: Uint8Array[] = [];
      const revisions: number[] = [];
      const call = {
        path,
        beginMessage: (length: number) => sent.push(Buffer.from([0, 0, 0, 0, length])) > 0,
        sendChunk: (chunk: Uint8Array) => sent.push(chunk) > 0,
      };
      const relay = new ResponseRelay(call, OWN_ID, (revision) => void revisions.push(revision));
      for (let at = 0; at < given.length; at += size) relay.push(given.subarray(at, at + size));
      assert.deepEqual([Buffer.concat(sent), revisions], [expected, [7, 8]]);
    }
  });
}
