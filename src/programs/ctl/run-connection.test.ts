import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { ctl } from "../../../test/support/harness/ctl.ts";

test("ctl: a port that closes the connection, or has no TLS → the remedy for that cause", async (t) => {
  const server = createServer((socket) => {
    socket.on("error", () => socket.destroy());
    const TLS_HANDSHAKE = 22;
    socket.once("data", (bytes) => socket.end(bytes[0] === TLS_HANDSHAKE ? "HTTP/1.1 400 No" : ""));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const said = async (scheme: string, ...words: string[]) =>
    (await ctl([`--endpoints=${scheme}://${address}`, ...words])).stderr;
  assert.match(await said("https", "health", "--timeout=30s"), /the port does not use TLS/);
  assert.match(await said("http", "health", "--timeout=30s"), /if it uses TLS, pass/);
  assert.match(await said("http", "get", "k", "--command-timeout=2s"), /"remedy":"if it uses TLS/);
});
