import assert from "node:assert/strict";
import { test } from "node:test";
import type { Connection, HttpRequest } from "../../io/index.ts";
import { connectionPair } from "../../testing/index.ts";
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

test("front door: what a client sends before the member serves is kept, in order", () => {
  const door = new ClientListener();
  const [client, server] = connectionPair();
  door.onConnection(server);
  client.write(Buffer.from("hello"));
  client.deliver();
  // Clients that had given up filled the port: that they are gone comes behind what they sent.
  assert.equal(server.isPaused, false);
  const much = "x".repeat(64 * 1024);
  client.write(Buffer.from(much));
  client.deliver();
  assert.equal(server.isPaused, true, "a client cannot fill the memory meanwhile");
  client.write(Buffer.from(" there"));
  const seen: string[] = [];
  door.open((connection: Connection) => {
    connection.events = {
      onData: (chunk) => seen.push(chunk.toString()),
      onDrain: () => undefined,
      onClose: () => undefined,
    };
  });
  client.deliver();
  assert.deepEqual(seen, ["hello", much, " there"]);
});

test("front door: a connection that went away before is not served", () => {
  const door = new ClientListener();
  const [client, server] = connectionPair();
  door.onConnection(server);
  client.destroy();
  let served = 0;
  door.open(() => {
    served += 1;
  });
  assert.equal(served, 0);
});

test("front door: health is answered once there is a member, other pages once it serves", async () => {
  const door = new ClientListener();
  const answered: string[] = [];
  const ask = async (path: string): Promise<void> => {
    answered.push((await door.http({ ...REQUEST, path })).body.toString());
  };
  const version = ask("/version");
  // One check alone once hung until there was a leader, and a probe that asked for it killed
  // members.
  const early = ["/health", "/livez/serializable_read", "/readyz/data_corruption"];
  const asked = early.map((path) => ask(path));
  door.answer((request) => Promise.resolve({ status: 200, headers: {}, body: request.path }));
  await Promise.all(asked);
  assert.deepEqual(answered, early);
  door.open(() => undefined);
  await version;
  assert.deepEqual(answered, [...early, "/version"]);
});
