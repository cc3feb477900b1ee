/** The client library with a near and a distant endpoint of a real member. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect, type WatchBatch } from "#client";
import { NetworkPath, startDelayProxy } from "../../../src/programs/dev/delay-proxy.ts";
import { GrpcClient } from "../../../src/protocol/grpc/client.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { start } from "../../support/harness/process.ts";

test("client: the near endpoint is cut off → a guard stays fresh, and a watch resumes without a gap", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const server = await start("holdfast");
  t.after(() => server.dispose());
  const targetPort = Number(new URL(server.url).port);
  const [near, far] = [new NetworkPath(0), new NetworkPath(150, 10)];
  const proxies = await Promise.all(
    [near, far].map((path) => startDelayProxy({ targetPort, path })),
  );
  const endpoints = proxies.map(({ port }) => `http://127.0.0.1:${port}`);
  using direct = connect({ endpoints: [server.url] });
  using client = connect({ endpoints });
  t.after(() => Promise.all(proxies.map((proxy) => proxy.close())));
  const opened = t.mock.method(GrpcClient.prototype, "stream");
  const watchStreams = (): number =>
    opened.mock.calls.filter(({ arguments: [path] }) => path.endsWith("/Watch")).length;

  await direct.kv.put("primary", "east");
  const guard = await client.guard({ key: "primary", maxStaleMs: 3_000 });
  const watch = client.watch("k");
  await watch.created;
  const expectEvent = async (value: string): Promise<void> => {
    await direct.kv.put("k", value);
    const batch: WatchBatch | undefined = (await watch[Symbol.asyncIterator]().next()).value;
    assert.deepEqual(
      batch?.events.map(({ kv }) => kv.value.toString()),
      [value],
    );
  };
  await expectEvent("before");
  near.cut();
  await expectEvent("during");
  assert.equal(watchStreams(), 2);
  guard.assertFresh();
  await guard.close();
});
