import assert from "node:assert/strict";
import { test } from "node:test";
import type { WatchSink } from "#watch";
import { RpcFixture } from "../../../test/support/fixtures/rpc.ts";

/** Regression: an 8 MB delete sent to 200 clients with `prev_kv` took 2.6 GB. */
test("Watch: 8 MB of events for 20 clients are held in memory once", async () => {
  const rpc = new RpcFixture();
  const sinks: WatchSink[] = [];
  const open = rpc.member.openWatchStream.bind(rpc.member);
  Object.assign(rpc.member, {
    openWatchStream(sink: WatchSink) {
      sinks.push(sink);
      return open();
    },
  });
  for (let at = 0; at < 20; at += 1) rpc.stream("Watch/Watch");
  await rpc.settle();
  assert.equal(sinks.length, 20);
  const events = Buffer.alloc(8_000_000);
  const before = process.memoryUsage().arrayBuffers;
  for (const sink of sinks) sink.events(0, 42, events, false);
  const grownMb = (process.memoryUsage().arrayBuffers - before) / 1e6;
  assert.ok(grownMb < 20, `${grownMb.toFixed(0)} MB more`);
});
