import assert from "node:assert/strict";
import { test } from "node:test";
import { Code } from "#errors";
import { RpcFixture } from "../../../test/support/fixtures/rpc.ts";

// Regression: only a client's cancel closed the watches. A stream that the server had failed kept
// them, and was served events, for as long as the member ran.
const REFUSED: readonly [string, Buffer, Code][] = [
  ["no protobuf", Buffer.of(0xff, 0xff), Code.INTERNAL],
  ["larger than a message may be", Buffer.alloc(2_200_000), Code.RESOURCE_EXHAUSTED],
];

for (const [what, message, code] of REFUSED) {
  test(`Watch: a message that is ${what} ends the stream and closes its watches`, async () => {
    const rpc = new RpcFixture();
    const watch = rpc.stream("Watch/Watch");
    watch.call.send(message);
    await rpc.settle();
    assert.equal(watch.end?.code, code);
    assert.equal(rpc.member.watchesClosed, 1);
    rpc.services.drain();
    assert.equal(rpc.member.watchesClosed, 1);
  });
}

// Regression: streams ended with Canceled, at which clientv3 abandons a watch, so each restart of a
// member ended the watches of all its Go clients.
test("Watch, LeaseKeepAlive: open and new streams fail with Unavailable at shutdown (FR-13, WA-15)", async () => {
  const rpc = new RpcFixture();
  const stopped = { code: Code.UNAVAILABLE, message: "etcdserver: server stopped" };
  const streams = [rpc.stream("Watch/Watch"), rpc.stream("Lease/LeaseKeepAlive")];
  await rpc.settle();
  rpc.services.drain();
  streams.push(rpc.stream("Watch/Watch"), rpc.stream("Lease/LeaseKeepAlive"));
  await rpc.settle();
  for (const stream of streams) assert.deepEqual(stream.end, stopped);
});
