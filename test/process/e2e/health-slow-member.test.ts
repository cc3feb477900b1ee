import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream/promises";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { holdfastCommand, run, start } from "../../support/harness/process.ts";

/** Longer than the default of --dial-timeout. */
const DELAY_MS = 3_000;

test("health: a member that is slow to accept connections is still shown as the leader", async (t) => {
  const proxy = createServer().listen(0, "127.0.0.1");
  t.after(() => void proxy.close());
  await once(proxy, "listening");
  const advertised = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const server = await start("holdfast", { flags: ["--advertise-client-urls", advertised] });
  t.after(() => server.dispose());
  proxy.on("connection", (socket) => {
    const drop = (): void => void socket.destroy();
    socket.on("error", drop);
    sleep(DELAY_MS)
      .then(() => pipeline(socket, connect(server.ports.client, server.host), socket))
      .catch(drop);
  });

  const { program, args } = holdfastCommand();
  const health = ["health", "--endpoints", server.url, "--timeout", "30s"];
  const { code, stdout } = await run(program, [...args, ...health]);
  assert.equal(code, 0, stdout);
  assert.match(stdout, /the leader is default/);
});
