import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { RecordingLogger } from "../../../../test/support/fixtures/peer.ts";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { readPem } from "../credentials/der.ts";
import { Authority } from "./authority.ts";
import { Callers, RECENT_MAX } from "./callers.ts";
import { ClusterSecret } from "./cluster-secret.ts";
import { ownHosts } from "./own-hosts.ts";
import { PortCredentials } from "./port-credentials.ts";
import { formatSecretFile, newSecret, newSecretFile, type SecretFile } from "./secret-format.ts";
import { followSecret } from "./tool-credentials.ts";

const DAY_MS = 86_400_000;

async function setUp() {
  const path = join(temporaryDirectory("secret"), "secret");
  const write = (file: SecretFile | string): void =>
    writeFileSync(path, typeof file === "string" ? file : formatSecretFile(file), { mode: 0o600 });
  const file = newSecretFile();
  write(file);
  const logger = new RecordingLogger();
  const timers = new ManualTime();
  const host = { nowMs: 1_800_000_000_000, names: ["a.example"] };
  const port = new PortCredentials({
    secret: await ClusterSecret.open(path, logger),
    port: "client",
    name: "m1",
    hosts: () => host.names,
    clock: { wallMs: () => host.nowMs },
    timers,
    logger,
  });
  return { path, write, file, logger, host, port };
}

function issued(file: SecretFile, name: string): X509Certificate {
  const spec = { kind: "issued", name, purposes: ["client"], nowMs: Date.now() } as const;
  return new X509Certificate(new Authority(file, "client").issue(spec).cert);
}

test("host certificate: follows the clock in both directions, and the host's names", async () => {
  const { port, host } = await setUp();
  assert.equal(port.credentials, port.credentials);
  for (const stepMs of [0, DAY_MS / 24, 400 * DAY_MS, -800 * DAY_MS]) {
    host.nowMs += stepMs;
    const { validFromDate, validToDate } = new X509Certificate(port.credentials.cert);
    assert.deepEqual(
      [validFromDate.getTime(), validToDate.getTime()],
      [host.nowMs - 7 * DAY_MS, host.nowMs + 7 * DAY_MS],
    );
  }
  host.names = ["10.0.0.9", "::ffff:10.0.0.8"];
  host.nowMs += 5_000;
  assert.equal(
    new X509Certificate(port.credentials.cert).subjectAltName,
    "IP Address:10.0.0.9, IP Address:0:0:0:0:0:FFFF:A00:8",
  );
});

test("host certificate: in a rotation it leads to both CAs, and the new CA never signs the old", async () => {
  const { port, write, file } = await setUp();
  const [older, newer] = [file.current, newSecret()];
  const [oldCa, newCa] = [older, newer].map(
    (current) => new X509Certificate(new Authority({ ...file, current }, "client").currentCa()),
  ) as [X509Certificate, X509Certificate];
  for (const step of [{ next: newer }, { current: newer, previous: older }]) {
    write({ ...file, ...step });
    await port.refresh();
    const [leaf, cross, ...rest] = readPem(port.credentials.cert, "CERTIFICATE").map(
      (der) => new X509Certificate(der),
    );
    assert.ok(leaf?.verify(newCa.publicKey), "the new CA signs the host's certificate");
    assert.ok(cross?.publicKey.equals(newCa.publicKey) && cross.verify(oldCa.publicKey));
    assert.deepEqual(rest, []);
  }
});

test("ownHosts: the configured hosts and loopback, without wildcards or invalid names", () => {
  const hosts = ownHosts(["LB.example.", "0.0.0.0", "[::]", "[fd00::9]", "a b"]);
  assert.deepEqual(hosts.slice(0, 5), ["lb.example", "fd00::9", "localhost", "127.0.0.1", "::1"]);
});

test("secret file: a broken rewrite → the old secret stays, and it is logged once", async () => {
  const { port, write, file, logger } = await setUp();
  const before = port.credentials;
  write("current 1234");
  await port.refresh();
  await port.refresh();
  assert.equal(port.credentials, before);
  assert.equal(logger.lines.filter((line) => line.includes("too short")).length, 1);
  write({ ...file, next: newSecret() });
  await port.refresh();
  assert.equal(port.credentials.ca.match(/BEGIN/g)?.length, 2);
});

test("secret file: a revocation or a dropped secret ends exactly its connections", async () => {
  const { port, write, file } = await setUp();
  const leaves = [issued(file, "a"), issued(file, "a"), issued(file, "b")];
  const sockets = leaves.map((leaf) => {
    const socket = new Socket();
    assert.equal(port.admit(socket, leaf), undefined);
    return socket;
  });
  const endedBy = async (changed: SecretFile): Promise<boolean[]> => {
    write(changed);
    await port.refresh();
    const ended = sockets.map(({ destroyed }) => destroyed);
    assert.deepEqual(
      leaves.map((leaf) => port.admit(new Socket(), leaf) !== undefined),
      ended,
    );
    return ended;
  };
  const revokedSerials = new Set([leaves[0]?.serialNumber.toLowerCase() ?? ""]);
  assert.deepEqual(await endedBy({ ...file, revokedSerials }), [true, false, false]);
  const byName = { ...file, revokedNames: new Map([["a", 1]]) };
  assert.deepEqual(await endedBy(byName), [true, true, false]);
  assert.equal(port.admit(new Socket(), issued(byName, "a")), undefined);
  const switched = { ...byName, current: newSecret(), previous: file.current };
  assert.deepEqual(await endedBy(switched), [true, true, false]);
  assert.deepEqual(await endedBy({ ...switched, previous: undefined }), [true, true, true]);
});

test("admit: a certificate that only claims the right issuer → refused", async () => {
  const { port, file } = await setUp();
  const forged = issued({ ...file, current: { ...newSecret(), id: file.current.id } }, "root");
  assert.match(port.admit(new Socket(), forged) ?? "", /not issued from the cluster secret/);
});

test("Callers: remembers a bounded number of closed connections", () => {
  const callers = new Callers();
  for (let at = 0; at <= RECENT_MAX; at += 1) {
    const socket = new Socket();
    callers.add(
      socket,
      { secretId: "s", name: "n", serial: String(at), isIssued: true, expiresAtMs: 0 },
      at,
    );
    if (at > 0) socket.emit("close");
  }
  const socket = new Socket();
  callers.add(
    socket,
    { secretId: "s", name: "n", serial: "last", isIssued: true, expiresAtMs: 0 },
    0,
  );
  socket.emit("close");
  const list = callers.list(0);
  assert.equal(list.length, RECENT_MAX + 1);
  assert.deepEqual(
    list.slice(0, 2).map(({ serial, connections }) => [serial, connections]),
    [
      ["0", 1],
      ["2", 0],
    ],
  );
});

test("followSecret: a running tool gets new certificates when the file changes", async () => {
  const { path, write } = await setUp();
  const credentials = await followSecret(path, "root", assert.fail);
  assert.equal(await credentials(), await credentials());
  const other = { ...newSecretFile(), next: newSecret() };
  write(other);
  assert.match(
    new X509Certificate((await credentials()).cert).issuer,
    new RegExp(other.current.id),
  );
});

test("ClusterSecret: an older file undoes revocations → a warning names them", async () => {
  const { path, write, file } = await setUp();
  const warnings: unknown[] = [];
  const secret = await ClusterSecret.open(path, {
    info: () => undefined,
    warn: (_message, fields) => void warnings.push(fields),
    error: (message) => assert.fail(message),
  });
  const serial = "11".repeat(16);
  const revokedNames = new Map(Object.entries({ app: 2, kept: 1 }));
  write({ ...file, revokedSerials: new Set([serial]), revokedNames });
  await secret.refresh();
  assert.equal(warnings.length, 0);
  write({ ...file, revokedNames: new Map(revokedNames).set("app", 1) });
  await secret.refresh();
  assert.deepEqual(warnings, [{ path, count: 2, names: "app", serials: serial }]);
});

test("a certificate that another host has seen → refused if it is revoked or of another secret", async () => {
  const { port, write, file } = await setUp();
  const leaf = issued(file, "app");
  assert.equal(port.refusalOf(leaf), undefined);
  assert.match(port.refusalOf(issued(newSecretFile(), "app")) ?? "", /secret/);
  write({ ...file, revokedNames: new Map([["app", 1]]) });
  await port.refresh();
  assert.match(port.refusalOf(leaf) ?? "", /is revoked/);
});
