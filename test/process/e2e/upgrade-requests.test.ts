/** Requests for another protocol, on every port, which the client resets at each stage. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { test } from "node:test";
import { connect as connectTls } from "node:tls";
import { Pki } from "../../support/harness/pki.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  Background,
  holdfastCommand,
  http,
  poll,
  probe,
  start,
} from "../../support/harness/process.ts";

const WEBSOCKET =
  "GET /v3/watch HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
  "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";
const HEADS = [
  WEBSOCKET,
  "GET /holdfast/calls HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: holdfast-grpc\r\n",
  "POST /version HTTP/1.1\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n",
  "CONNECT localhost:1 HTTP/1.1\r\n",
];
/** The header that announces a body, and the parts of that body. */
const BODIES = [
  [""],
  ["Content-Length: 10\r\n", "01234", "56789"],
  ["Transfer-Encoding: chunked\r\n", "5\r\n01234\r\n", "0\r\n\r\n"],
];

interface Port {
  readonly port: number;
  readonly ca?: Buffer;
}

async function open({ port, ca }: Port) {
  // The server may close first, so an error here is no failure.
  // A socket that has begun to close cannot be reset, so it stays half open.
  const raw = connect({ port, host: "127.0.0.1", allowHalfOpen: true }).on("error", () => {});
  await once(raw, "connect");
  if (ca === undefined) return { raw, socket: raw };
  const socket = connectTls({ socket: raw, host: "127.0.0.1", ca }).on("error", () => {});
  await once(socket, "secureConnect");
  return { raw, socket };
}

/** Sends `parts`, and resets the connection once the server has had the time to read each. */
async function sendAndReset(port: Port, parts: string[], roundTrip: () => Promise<unknown>) {
  const { raw, socket } = await open(port);
  for (const part of parts) {
    socket.write(part);
    await roundTrip();
  }
  if (!raw.destroyed) raw.resetAndDestroy();
}

async function resetAtEachStage(port: Port, roundTrip: () => Promise<unknown>) {
  for (const head of HEADS) {
    for (const [header, ...body] of BODIES) {
      const parts = [`${head}Host: localhost\r\n`, `${header}\r\n`, ...body, "more"];
      await Promise.all([
        ...parts.map((_, last) => sendAndReset(port, parts.slice(0, last + 1), roundTrip)),
        sendAndReset(port, [parts.slice(0, 2).join("")], async () => {}),
      ]);
    }
  }
  await roundTrip();
}

test("upgrade requests: reset at each stage, on each port → the member and the console serve", async (t) => {
  const pki = new Pki();
  const { certFile, keyFile } = pki.issue("member");
  const ca = readFileSync(pki.caFile);
  const ports = { client: await freePort(), peer: await freePort() };
  const [secure, securePeer, metrics, web] = [
    await freePort(),
    await freePort(),
    await freePort(),
    await freePort(),
  ];
  const server = await start("holdfast", {
    ports,
    flags: [
      `--listen-client-urls=http://127.0.0.1:${ports.client},https://127.0.0.1:${secure}`,
      `--listen-peer-urls=http://127.0.0.1:${ports.peer},https://127.0.0.1:${securePeer}`,
      `--listen-metrics-urls=http://127.0.0.1:${metrics}`,
      ...["", "peer-"].flatMap((of) => [
        `--${of}cert-file=${certFile}`,
        `--${of}key-file=${keyFile}`,
      ]),
    ],
  });
  t.after(() => server.dispose());
  const member = `http://127.0.0.1:${ports.client}`;
  const plain = [ports.client, ports.peer, metrics].map((port) => ({ port }));
  for (const port of [...plain, { port: secure, ca }, { port: securePeer, ca }]) {
    await resetAtEachStage(port, () => http(`${member}/version`));
  }

  const { program, args } = holdfastCommand();
  const flags = ["--endpoints", member, "--listen", `127.0.0.1:${web}`];
  const page = new Background(program, [...args, "console", ...flags]);
  t.after(() => page.end("SIGKILL"));
  await poll(
    "the console serves",
    async () => (await probe(`http://127.0.0.1:${web}`)) !== undefined,
  );
  await resetAtEachStage({ port: web }, () => http(`http://127.0.0.1:${web}/icon.svg`));
  assert.equal((await http(`${member}/health`)).status, 200);
});

test("WebSocket: a handshake with a body → a refusal, not a socket that carries nothing", async (t) => {
  const server = await start("holdfast");
  t.after(() => server.dispose());
  const statusOf = async (rest: string) => {
    const { socket } = await open({ port: server.ports.client });
    socket.write(`${WEBSOCKET}Host: localhost\r\n${rest}`);
    const [response] = await once(socket, "data");
    socket.destroy();
    return Number(String(response).split(" ")[1]);
  };
  assert.equal(await statusOf("Content-Length: 0\r\n\r\n"), 101);
  assert.ok((await statusOf("Content-Length: 2\r\n\r\n{}")) >= 400);
  assert.ok((await statusOf("Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n")) >= 400);
});
