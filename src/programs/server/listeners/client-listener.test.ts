import assert from "node:assert/strict";
import { test } from "node:test";
import type { Connection, HttpRequest } from "#io";
import { connectionPair } from "#fakes";
import { ClientListener } from "./client-listener.ts";

const REQUEST: HttpRequest = {
  method: "GET",
  target: "/health",
  isWebSocket: false,
  onGone: () => undefined,
  path: "/health",
  query: new URLSearchParams(),
  headers: {},
  body: Buffer.alloc(0),
  peer: { address: "127.0.0.1:1", isTls: false },
};

test("ClientListener: data sent before the member serves is buffered and delivered in order", () => {
  const listener = new ClientListener();
  const [client, server] = connectionPair();
  listener.onConnection(server);
  client.write(Buffer.from("hello"));
  client.deliver();
  // Keep reading: a disconnect is only seen after the data, and dead clients would fill the port.
  assert.equal(server.isPaused, false);
  const large = "x".repeat(64 * 1024);
  client.write(Buffer.from(large));
  client.deliver();
  assert.equal(server.isPaused, true, "a client cannot fill the memory meanwhile");
  client.write(Buffer.from(" there"));
  const seen: string[] = [];
  listener.open((connection: Connection) => {
    connection.events = {
      onData: (chunk) => seen.push(chunk.toString()),
      onDrain: () => undefined,
      onClose: () => undefined,
    };
  });
  client.deliver();
  assert.deepEqual(seen, ["hello", large, " there"]);
});

test("ClientListener: a connection that closed while it was held is not served", () => {
  const listener = new ClientListener();
  const [client, server] = connectionPair();
  listener.onConnection(server);
  client.destroy();
  let served = 0;
  listener.open(() => {
    served += 1;
  });
  assert.equal(served, 0);
});

test("ClientListener: health paths respond once the member exists, other paths once it serves", async () => {
  const listener = new ClientListener();
  const answered: string[] = [];
  const ask = async (path: string): Promise<void> => {
    answered.push((await listener.http({ ...REQUEST, path })).body.toString());
  };
  const version = ask("/version");
  // Regression: the paths of single checks hung until there was a leader, so probes killed members.
  const early = ["/health", "/livez/serializable_read", "/readyz/data_corruption"];
  const asked = early.map((path) => ask(path));
  listener.answer((request) => Promise.resolve({ status: 200, headers: {}, body: request.path }));
  await Promise.all(asked);
  assert.deepEqual(answered, early);
  listener.open(() => undefined);
  await version;
  assert.deepEqual(answered, [...early, "/version"]);
});
