import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { fakeLogger } from "#fakes";
import { Counter } from "#base";
import { openHttpClient } from "#host";
import { decodeRaftMessage, emptyRaftMessage, EntryType, MessageType } from "#wire";
import { Pipeline } from "./pipeline.ts";
import { UrlPicker } from "./url-picker.ts";

/** A pipeline to a server that resets the connection after request number `breakAt`. */
async function setUp(t: TestContext, breakAt = 0) {
  const taken: string[] = [];
  const server = createServer((request, response) => {
    const parts: Buffer[] = [];
    request.on("data", (part: Buffer) => parts.push(part));
    request.on("end", () => {
      const { entries, index } = decodeRaftMessage(Buffer.concat(parts));
      taken.push(String(entries[0]?.data ?? index));
      if (taken.length === breakAt) return void request.socket.resetAndDestroy();
      response.writeHead(204).end();
    });
  });
  let connections = 0;
  server.on("connection", () => (connections += 1));
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  const http = openHttpClient();
  t.after(() => {
    http.close();
    server.close();
    server.closeAllConnections();
  });
  const abandoned = new Set<string>();
  const context = {
    http,
    dialTimeoutMs: 10_000,
    readTimeoutMs: 10_000,
    serverVersion: "3.7.1",
    holdfastVersion: "1",
    processId: "1",
    peerUrls: [],
    handler: { id: 1n, clusterId: 2n, isAbandoned: (data: Buffer) => abandoned.has(String(data)) },
    logger: fakeLogger(),
  };
  let settle = (): void => undefined;
  const sentBytes = new Counter();
  const add = sentBytes.add.bind(sentBytes);
  sentBytes.add = (count) => {
    add(count);
    settle();
  };
  const pipeline = new Pipeline(context, {
    id: 3n,
    picker: new UrlPicker([`http://127.0.0.1:${(server.address() as AddressInfo).port}`]),
    sentBytes,
    sentFailures: new Counter(),
    isActive: () => false,
    onUnreachable: () => settle(),
    onRemoved: () => undefined,
  });
  t.after(() => pipeline.stop());
  const settled = () => new Promise<void>((resolve) => (settle = resolve));
  return { pipeline, taken, abandoned, settled, connections: () => connections };
}

function proposalOf(put: string) {
  const entries = [{ type: EntryType.NORMAL, term: 0, index: 0, data: Buffer.from(put) }];
  return { ...emptyRaftMessage(), type: MessageType.PROP, from: 1n, to: 3n, entries };
}

/**
 * Regression: the connection broke after the leader had accepted a put. The HTTP client resent it,
 * which overwrote another client's write in between. A connection per message avoids that, but its
 * TLS handshakes made a follower without outbound streams too slow to serve.
 */
test("Pipeline: reuses a connection, and does not resend a proposal when it breaks (PE-03)", async (t) => {
  const { pipeline, taken, settled, connections } = await setUp(t, 2);
  for (const put of ["a=1", "a=2", "a=3", "a=4"]) {
    pipeline.send(proposalOf(put));
    await settled();
  }
  assert.deepEqual(taken, ["a=1", "a=2", "a=3", "a=4"]);
  assert.equal(connections(), 2);
});

test("Pipeline: acknowledgements pile up → only the newest waits, and a proposal is taken (PE-36)", async (t) => {
  const { pipeline, taken, settled } = await setUp(t);
  for (let index = 1; index <= 200; index += 1) {
    pipeline.send({ ...emptyRaftMessage(), type: MessageType.APP_RESP, index });
  }
  assert.ok(pipeline.send(proposalOf("a=1")));
  while (taken.length < 3) await settled();
  assert.deepEqual(taken.sort(), ["1", "200", "a=1"]);
});

test("Pipeline: callers leave while their proposals wait → only the other entries are sent", async (t) => {
  const { pipeline, taken, abandoned, settled } = await setUp(t);
  const mixed = proposalOf("a=3");
  mixed.entries.push(...proposalOf("a=4").entries);
  for (const message of [proposalOf("a=1"), proposalOf("a=2"), mixed]) pipeline.send(message);
  abandoned.add("a=2").add("a=3");
  while (taken.length < 2) await settled();
  assert.deepEqual(taken, ["a=1", "a=4"]);
});
