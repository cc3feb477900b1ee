/** Sends a web page's requests to every route on every port of every program. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { globSync, readFileSync } from "node:fs";
import { Agent, type IncomingMessage, request } from "node:http";
import { connect } from "node:http2";
import { join } from "node:path";
import { test } from "node:test";
import { serveText } from "#host/text-server";
import { UPGRADE_PROTOCOL } from "#io";
import { FLAGS } from "../../../src/programs/server/config/flag-table.ts";
import { RpcFixture } from "../../support/fixtures/rpc.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  Background,
  holdfastCommand,
  poll,
  probe,
  ROOT,
  temporaryDirectory,
} from "../../support/harness/process.ts";

type Headers = Readonly<Record<string, string>>;

/** The files that listen for TCP connections, and why a page gets nothing from each. */
const LISTENERS = {
  "src/foundation/host/http/accepted-server.ts": "tested: HTTP/1.1 of a member or an agent",
  "src/foundation/host/http/listen.ts": "tested: the ports of a member or an agent",
  "src/foundation/host/http/node-http.ts": "only loads node:http for accepted-server.ts",
  "src/foundation/host/http/text-server.ts": "tested: the ports of the guard and the subnet agent",
  "src/foundation/host/http/websocket.ts": "takes over requests that a handler has accepted",
  "src/programs/console/server.ts": "tested: the console",
  "src/programs/dev/delay-proxy.ts": "passes bytes to a member's port",
  "src/programs/dev/dev-cluster.ts": "only checks that a port is free",
  "src/programs/disaster/agent-socket.ts": "a Unix socket, which no browser can open",
};

const SOURCES = globSync("src/**/*.ts", { cwd: ROOT })
  .filter((file) => !file.includes(".test."))
  .map((file) => ({ file, text: readFileSync(join(ROOT, file), "utf8") }));

/** Every path that the sources name, and those of the gateway's table. */
const PATHS = new Set([
  ...SOURCES.flatMap(({ text }) =>
    [...text.matchAll(/["`}](\/[a-z][\w./-]*)["`$?]/g)].map(([, path = ""]) => path),
  ),
  ...[...new RpcFixture().services.methods.values()].flatMap(({ policy }) =>
    policy.gateway.map((route) => `/v3/${route}`),
  ),
]);

const REBOUND = { host: "other.example", "accept-language": "en" };
const FOREIGN = { origin: "http://other.example" };
const agent = new Agent({ keepAlive: true });

async function statusOf(
  port: number,
  method: string,
  path: string,
  headers: Headers,
): Promise<number | undefined> {
  const call = request({ host: "127.0.0.1", port, method, path, headers, agent }).end();
  const [response] = (await once(call, "response")) as [IncomingMessage];
  await response.toArray();
  return response.statusCode;
}

async function http2StatusOf(port: number, path: string, headers: Headers): Promise<number> {
  const session = connect(`http://127.0.0.1:${port}`);
  try {
    const [response] = await once(session.request({ ":path": path, ...headers }), "response");
    return response[":status"];
  } finally {
    session.destroy();
  }
}

async function assertRefusesPages(name: string, port: number): Promise<void> {
  for (const path of PATHS) {
    assert.equal(await statusOf(port, "GET", path, REBOUND), 403, `${name}: GET ${path}`);
    assert.equal(await statusOf(port, "POST", path, FOREIGN), 403, `${name}: POST ${path}`);
  }
  for (const upgrade of ["websocket", UPGRADE_PROTOCOL]) {
    const headers = { ...FOREIGN, connection: "upgrade", upgrade };
    assert.equal(await statusOf(port, "GET", "/v3/watch", headers), 403, `${name}: ${upgrade}`);
  }
}

test("web pages: each file that listens is tested here, or says why it need not be", () => {
  const found = SOURCES.filter(({ text }) =>
    /\bcreate\w*Server\b|\bnew (\w+\.)?(WebSocket)?Server\(/.test(text),
  );
  assert.deepEqual(found.map(({ file }) => file).sort(), Object.keys(LISTENERS));
  assert.ok(PATHS.has("/raft") && PATHS.has("/metrics") && PATHS.has("/v3/kv/put"));
});

const PORT_FLAGS = FLAGS.map(({ name }) => name).filter((name) => /^listen-.*urls$/.test(name));
const TRUSTED = { origin: "http://trusted.example" };

for (const [role, words, portFlags] of [
  ["a member", ["--enable-v2"], PORT_FLAGS.filter((name) => name !== "listen-client-http-urls")],
  ["an agent that stands by", ["agent"], PORT_FLAGS],
] as const) {
  test(`web pages: ${role} refuses them on every port, and --cors opens all but the peer port`, async (t) => {
    const ports = new Map<string, number>();
    for (const name of portFlags) ports.set(name, await freePort());
    const urlOf = (name: string): string => `http://127.0.0.1:${ports.get(name)}`;
    const { program, args } = holdfastCommand();
    const child = new Background(program, [
      ...args,
      ...words,
      ...portFlags.map((name) => `--${name}=${urlOf(name)}`),
      ...(words[0] === "agent" ? [`--join=http://127.0.0.1:${await freePort()}`] : []),
      `--advertise-client-urls=${urlOf("listen-client-urls")}`,
      `--initial-advertise-peer-urls=${urlOf("listen-peer-urls")}`,
      `--data-dir=${temporaryDirectory("pages")}`,
      `--cors=${TRUSTED.origin}`,
    ]);
    t.after(() => child.end("SIGKILL"));
    await poll(
      "the start",
      async () => (await probe(`${urlOf("listen-metrics-urls")}/metrics`))?.status === 200,
    );
    for (const [name, port] of ports) {
      await assertRefusesPages(name, port);
      const trusted = await statusOf(port, "GET", "/health/details", TRUSTED);
      assert.equal(trusted === 403, name === "listen-peer-urls", `${name}: ${trusted}`);
    }
    if (words[0] === "agent") return;
    for (const name of ["listen-client-urls", "listen-metrics-urls"]) {
      const port = ports.get(name) as number;
      assert.equal(await http2StatusOf(port, "/metrics", FOREIGN), 403, name);
      assert.equal(await http2StatusOf(port, "/metrics", TRUSTED), 200, name);
    }
  });
}

test("web pages: the server of the guard and the subnet agent refuses them", async () => {
  using server = await serveText({
    address: { host: "127.0.0.1", port: 0 },
    contentType: "text/plain",
    connectionsMax: 4,
    answer: () => [200, ""],
    onError: assert.ifError,
  });
  await assertRefusesPages("metrics", server.port);
  assert.equal(await statusOf(server.port, "GET", "/metrics", {}), 200);
});

test("web pages: the console refuses all but its own", async (t) => {
  const { program, args } = holdfastCommand();
  const port = await freePort();
  const flags = [`--listen=127.0.0.1:${port}`, `--endpoints=127.0.0.1:${await freePort()}`];
  const child = new Background(program, [...args, "console", ...flags]);
  t.after(() => child.end("SIGKILL"));
  await child.until((text) => text.includes("console: "));
  await assertRefusesPages("console", port);
  assert.equal(await statusOf(port, "POST", "/api/session", FOREIGN), 403);
  const own = { origin: `http://127.0.0.1:${port}` };
  assert.equal(await statusOf(port, "GET", "/", own), 200);
});
