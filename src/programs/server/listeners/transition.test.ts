import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { get as getPlain } from "node:http";
import { get as getSecure } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { peerAddressOf } from "#base";
import {
  Authority,
  createSecretFile,
  makeSelfSigned,
  newSecretFile,
  readSecretFile,
} from "#host/pki";
import type { HttpClient, Logger } from "#io";
import { Pki } from "../../../../test/support/harness/pki.ts";
import type { ServerConfig } from "../config/config.ts";
import { resolveConfig } from "../config/server-config.ts";
import { bindClientPorts } from "./client-ports.ts";
import { DialledPeers } from "./dialled-peers.ts";
import { OldClients, RECENT_MS } from "./old-clients.ts";
import { bindPeerPorts, type PeerPorts } from "./peer-ports.ts";
import { openClusterSecret } from "./tls-files.ts";
import { type TransitionState, transitionStep } from "./transition-step.ts";

const logger: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  isEnabled: () => false,
  child: () => logger,
};

type Given = Readonly<Record<string, string>>;

const directory = mkdtempSync(join(tmpdir(), "holdfast-transition-"));
after(() => rmSync(directory, { recursive: true }));
const [ours, theirs] = [join(directory, "ours"), join(directory, "theirs")];
for (const path of [ours, theirs]) await createSecretFile(path, newSecretFile());
const SECRET = { "cluster-secret-file": ours };
const BOTH = { ...SECRET, "tls-transition": "true" };
const pki = new Pki();
const own = pki.issue("member");

function certificateFlags(prefix: string): Given {
  return {
    [`${prefix}cert-file`]: own.certFile,
    [`${prefix}key-file`]: own.keyFile,
    [`${prefix}trusted-ca-file`]: pki.caFile,
  };
}

function configOf(flags: Given): ServerConfig {
  return resolveConfig(new Map(Object.entries({ "data-dir": directory, ...flags }))).config;
}

async function peer(t: TestContext, scheme: string, flags: Given): Promise<PeerPorts> {
  const config = configOf({ "listen-peer-urls": `${scheme}://127.0.0.1:0`, ...flags });
  const ports = await bindPeerPorts(config, logger);
  t.after(() => ports.close());
  // The status says how the request arrived.
  ports.open(({ peer }, response) => {
    const isOld = peer.certificateCommonName === "member";
    response.send(peer.isTls ? 201 + Number(!isOld) : 200, {}, "");
  });
  return ports;
}

async function way(from: PeerPorts, url = ""): Promise<string> {
  const timeouts = { connectTimeoutMs: 30_000, answerTimeoutMs: 30_000 };
  return await from.http
    .request({ method: "GET", url, target: "/", headers: {}, isAlone: true, ...timeouts })
    .then(
      ({ status }) => ["plain", "old", "secret"][status - 200] ?? String(status),
      () => "refused",
    );
}

for (const [old, scheme, flags] of [
  ["plain", "http", {}],
  ["old", "https", certificateFlags("peer-")],
] as const) {
  test(`peer port: moving from ${scheme} → neighboring steps connect, with the secret where both have it`, async (t) => {
    const before = await peer(t, scheme, flags);
    const both = await peer(t, scheme, { ...flags, ...BOTH });
    const only = await peer(t, "https", SECRET);
    const all = [before, both, only];
    // The member list has the old scheme until the last step is done.
    const urls = all.map(({ urls: [url = ""] }) => `${scheme}://${peerAddressOf(url)}`);
    const ways = (from: PeerPorts) => Promise.all(urls.map((url) => way(from, url)));
    assert.deepEqual(await ways(before), [old, old, "refused"]);
    assert.deepEqual(await ways(both), [old, "secret", "secret"]);
    assert.deepEqual(await ways(only), ["refused", "secret", "secret"]);
    assert.deepEqual(
      urls.map((url) => both.dialled.get(peerAddressOf(url))),
      [false, true, true],
    );
    const stranger = await peer(t, "https", { "cluster-secret-file": theirs });
    assert.equal(await way(stranger, urls[1]), "refused");
  });
}

async function clientPort(t: TestContext, scheme: string, flags: Given) {
  const url = `${scheme}://127.0.0.1:0`;
  const urls = { "listen-client-urls": url, "advertise-client-urls": url };
  const config = configOf({ ...urls, ...flags, ...BOTH });
  const secret = await openClusterSecret(config, logger);
  const ports = await bindClientPorts(config, logger, { secret });
  t.after(() => ports.close());
  ports.clientListener.answer(async ({ peer }) => {
    const headers = { user: peer.certificateCommonName ?? "anonymous" };
    return { status: 200, headers, body: "" };
  });
  const address = peerAddressOf(ports.clientUrls[0] ?? "");
  /** The user that the server sees. Without `tls`, in plain text. */
  const userOf = (tls?: object): Promise<unknown> =>
    new Promise((resolve) => {
      const [get, how] = tls ? [getSecure, "https"] : [getPlain, "http"];
      get(`${how}://${address}/health`, { agent: false, ...tls }, (response) =>
        resolve(response.resume().headers["user"]),
      ).on("error", () => resolve("refused"));
    });
  return { userOf, oldClients: () => ports.oldClients.addresses() };
}

async function issued(path: string, port: "client" | "peer") {
  const authority = new Authority(await readSecretFile(path), port);
  const spec = { kind: "issued", name: "app", purposes: ["client"], nowMs: Date.now() } as const;
  return { ...authority.issue(spec), ca: authority.currentCa() };
}

test("client port: moving from plain text → it serves both, and lists the plain clients", async (t) => {
  const { userOf, oldClients } = await clientPort(t, "http", {});
  const app = await issued(ours, "client");
  assert.equal(await userOf(app), "app");
  assert.equal(await userOf({ ...(await issued(theirs, "client")), ca: app.ca }), "refused");
  assert.deepEqual(oldClients(), []);
  assert.equal(await userOf(), "anonymous");
  assert.deepEqual(oldClients(), ["127.0.0.1"]);
});

test("client port: moving from a CA → it admits the clients of both, and nobody else", async (t) => {
  const { userOf, oldClients } = await clientPort(t, "https", certificateFlags(""));
  const ca = readFileSync(pki.caFile);
  assert.equal(await userOf({ ...(await issued(ours, "client")), ca }), "app");
  const forged = makeSelfSigned({ hosts: ["127.0.0.1"], validYears: 1, now: new Date() });
  for (const stranger of [{}, forged, await issued(theirs, "client"), await issued(ours, "peer")]) {
    assert.equal(await userOf({ ...stranger, ca }), "refused");
  }
  assert.equal(await userOf(), "refused");
  assert.deepEqual(oldClients(), []);
  const [cert, key] = [readFileSync(own.certFile), readFileSync(own.keyFile)];
  assert.equal(await userOf({ cert, key, ca }), "member");
  assert.deepEqual(oldClients(), ["127.0.0.1"]);
});

test("client port: moving from a server certificate alone → only the secret's certificates name a user", async (t) => {
  const flags = { "cert-file": own.certFile, "key-file": own.keyFile };
  const { userOf } = await clientPort(t, "https", flags);
  const ca = readFileSync(pki.caFile);
  assert.equal(await userOf({ ca }), "anonymous");
  assert.equal(await userOf({ ...(await issued(theirs, "client")), ca }), "anonymous");
  assert.equal(await userOf({ ...(await issued(ours, "client")), ca }), "app");
});

test("DialledPeers: a connection fell back → that peer is dialed again until it shows the secret", () => {
  const peers = new DialledPeers();
  const asked: string[] = [];
  let tick = (): void => undefined;
  const http: HttpClient = {
    request: ({ url }) => {
      asked.push(url);
      peers.record(url, true);
      return Promise.reject(new Error("no response"));
    },
    close() {},
  };
  peers.recheck(http, {
    every: (_ms, run) => {
      tick = run;
      return { cancel() {} };
    },
  });
  peers.record("http://a:1", true);
  peers.record("http://b:1", false);
  tick();
  tick();
  assert.deepEqual(asked, ["http://b:1"]);
  assert.equal(peers.outcomes.get("b:1"), true);
});

test("OldClients: a client counts while it is connected, and for a while afterwards", () => {
  let nowMs = 0;
  const clients = new OldClients({ monotonicMs: () => nowMs }, logger);
  const socket = Object.assign(new EventEmitter(), { remoteAddress: "::ffff:10.0.0.7" });
  clients.add(socket);
  nowMs += 2 * RECENT_MS;
  assert.deepEqual(clients.addresses(), ["10.0.0.7"]);
  socket.emit("close");
  assert.deepEqual(clients.addresses(), ["10.0.0.7"]);
  nowMs += RECENT_MS;
  assert.deepEqual(clients.addresses(), []);
});

test("transitionStep: names hosts without the secret, then old clients, then the last restart", () => {
  const step = (more: Partial<TransitionState>): string => {
    const [finding] = transitionStep({
      config: configOf(BOTH),
      peers: [{ name: "m2", peerUrls: ["https://b:1"] }],
      dialled: new Map([["b:1", true]]).set("standby:1", false),
      hasStandbys: false,
      oldClients: [],
      ...more,
    });
    return `${finding?.problem}; ${finding?.action}`;
  };
  assert.match(step({ dialled: new Map(), oldClients: ["x"] }), /cannot reach m2 with/);
  assert.match(step({ hasStandbys: true }), /cannot reach standby:1 with/);
  assert.match(step({ oldClients: "abcdefghij".split("") }), /clients at a, .*h, and 2 more/);
  assert.match(step({}), /accepts plain text.*without --tls-transition and with https/);
  assert.equal(step({ config: configOf(SECRET) }), "undefined; undefined");
});
