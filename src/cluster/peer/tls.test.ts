/** Peer connections over mutual TLS. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test, type TestContext } from "node:test";
import { createServer } from "node:tls";
import { TlsMaterial, type TlsOptions } from "#host";
import { makeSelfSigned } from "#host/pki";
import { emptyConfState, MessageType } from "#wire";
import {
  connected,
  messageOf,
  RecordingLogger,
  startTestMember,
  streamsOf,
  type TestMember,
} from "../../../test/support/fixtures/peer.ts";

const directory = mkdtempSync(join(tmpdir(), "holdfast-peer-tls-"));
after(() => rmSync(directory, { recursive: true }));

function path(name: string): string {
  return join(directory, name);
}

function openssl(...parts: string[]): void {
  execFileSync("openssl", parts, { cwd: directory, stdio: "pipe" });
}

function createCa(name: string): void {
  openssl(
    ...["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"],
    ...["-days", "30", "-subj", `/CN=${name}`, "-keyout", `${name}.key`, "-out", `${name}.pem`],
  );
}

function issue(name: string, issuer: string): void {
  openssl(
    ...["req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"],
    ...["-subj", `/CN=${name}`, "-keyout", `${name}.key`, "-out", `${name}.csr`],
  );
  writeFileSync(path(`${name}.ext`), "subjectAltName=IP:127.0.0.1\n");
  openssl(
    ...["x509", "-req", "-in", `${name}.csr`, "-CA", `${issuer}.pem`, "-CAkey", `${issuer}.key`],
    ...["-CAcreateserial", "-days", "30", "-extfile", `${name}.ext`, "-out", `${name}.pem`],
  );
}

before(() => {
  createCa("ca");
  createCa("ca2");
  issue("one", "ca");
  issue("two", "ca");
  issue("foreign", "ca2");
});

function files(name: string, more: Partial<TlsOptions> = {}): TlsOptions {
  return {
    certFile: path(`${name}.pem`),
    keyFile: path(`${name}.key`),
    trustedCaFile: path("ca.pem"),
    clientCertAuth: true,
    ...more,
  };
}

async function secure(t: TestContext, id: bigint, options: TlsOptions): Promise<TestMember> {
  const tls = await TlsMaterial.load(options, new RecordingLogger());
  return startTestMember(t, id, {
    listenUrl: "https://127.0.0.1:0",
    listenTls: tls,
    clientTls: { tls },
  });
}

function join2(a: TestMember, b: TestMember): void {
  a.peers.network.add(b.id, [b.url]);
  b.peers.network.add(a.id, [a.url]);
}

test("peer TLS: members with certificates from one CA connect and exchange messages (TL-01)", async (t) => {
  const a = await secure(t, 0xan, files("one"));
  const b = await secure(t, 0xbn, files("two"));
  join2(a, b);
  await Promise.all([connected(a, b), connected(b, a)]);
  a.peers.network.send(messageOf({ type: MessageType.VOTE, from: a.id, to: b.id, term: 1 }));
  assert.equal((await b.handler.messages.next()).type, MessageType.VOTE);
  assert.deepEqual(await a.peers.network.versions(b.id), { server: "3.7.1", cluster: "3.7.0" });
});

// Chunks read from a TLS connection are not copied, and their memory is freed while the connection
// is still reading.
test("peer TLS: a snapshot arrives intact (PE-04)", async (t) => {
  const a = await secure(t, 0xan, files("one"));
  const b = await secure(t, 0xbn, files("two"));
  join2(a, b);
  await Promise.all([connected(a, b), connected(b, a)]);
  const parts = [1, 2, 3, 4].map((byte) => Buffer.alloc(1024 * 1024, byte));
  const bytes = Buffer.concat(parts);
  const arrived = Promise.withResolvers<Buffer>();
  b.handler.onSnapshot = async ({ chunks }) => {
    const kept: Buffer[] = [];
    for await (const chunk of chunks) kept.push(Buffer.from(chunk));
    arrived.resolve(Buffer.concat(kept));
  };
  const snapshot = {
    data: Buffer.alloc(0),
    metadata: { confState: emptyConfState(), index: 7, term: 1 },
  };
  a.peers.network.sendSnapshot(
    messageOf({ type: MessageType.SNAP, from: a.id, to: b.id, term: 1, snapshot }),
    {
      sizeBytes: bytes.length,
      async *read(offset) {
        yield bytes.subarray(offset);
      },
      close: () => undefined,
    },
  );
  assert.ok((await arrived.promise).equals(bytes));
  assert.deepEqual(await a.handler.sent.next(), { id: b.id, isFailure: false });
});

test("peer TLS: a revoked certificate → its member is refused as a server too", async (t) => {
  writeFileSync(path("index"), "");
  writeFileSync(path("ca.cnf"), "[ca]\ndefault_ca=c\n[c]\ndatabase=index\ndefault_md=sha256\n");
  const ca = ["ca", "-config", "ca.cnf", "-cert", "ca.pem", "-keyfile", "ca.key"];
  openssl(...ca, "-revoke", "two.pem");
  openssl(...ca, "-gencrl", "-crldays", "9", "-out", "ca.crl");
  const a = await secure(t, 0xan, files("one", { crlFile: path("ca.crl") }));
  const b = await secure(t, 0xbn, files("two"));
  join2(a, b);
  await a.log.line("cannot open a stream");
  assert.match(a.log.lines.join("\n"), /cannot open a stream.*is revoked/);
  assert.deepEqual([streamsOf(a, b.id), streamsOf(b, a.id)], [0, 0]);
});

test("peer TLS: members with different CAs reject each other", async (t) => {
  const a = await secure(t, 0xan, files("one"));
  const b = await secure(t, 0xbn, files("foreign", { trustedCaFile: path("ca2.pem") }));
  join2(a, b);
  await Promise.all([a.log.line("cannot open a stream"), b.log.line("cannot open a stream")]);
  assert.equal(streamsOf(a, b.id), 0);
  assert.equal(streamsOf(b, a.id), 0);
});

test("peer TLS: a disallowed common name is rejected on inbound and outbound connections (TL-04)", async (t) => {
  const a = await secure(t, 0xan, files("one", { allowedCommonNames: ["one"] }));
  const b = await secure(t, 0xbn, files("two", { allowedCommonNames: ["one", "other"] }));
  join2(a, b);
  await a.log.line("rejected connection");
  await a.log.line("cannot open a stream");
  assert.ok(a.log.lines.every((line) => line.includes("certificate common name is not allowed")));
  assert.equal(streamsOf(a, b.id), 0);
});

test("peer TLS: the next dial uses a certificate that was replaced on disk (TL-01)", async (t) => {
  for (const end of ["pem", "key"]) copyFileSync(path(`foreign.${end}`), path(`rotated.${end}`));
  const a = await secure(t, 0xan, files("one"));
  const b = await secure(t, 0xbn, files("rotated"));
  join2(a, b);
  await Promise.all([a.log.line("cannot open a stream"), b.log.line("cannot open a stream")]);
  issue("rotated", "ca");
  await Promise.all([connected(a, b), connected(b, a)]);
});

test("peer TLS: dialing a host name sends it as SNI, as Go does (RFC 6066)", async (t) => {
  const { cert, key } = makeSelfSigned({ hosts: ["localhost"], validYears: 1, now: new Date() });
  const proxy = createServer({ cert, key }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  t.after(() => proxy.close());
  const a = await startTestMember(t, 0xan, { clientTls: { isUnverified: true } });
  const { port } = proxy.address() as AddressInfo;
  a.peers.network.add(0xbn, [`https://localhost:${port}`]);
  const found = await once(proxy, "secureConnection");
  const [socket] = found as [{ readonly servername: string; destroy(): void }];
  const { servername } = socket;
  socket.destroy();
  assert.equal(servername, "localhost");
});

test("peer TLS: self-signed certificates are accepted without verification (TL-05)", async (t) => {
  const members: TestMember[] = [];
  for (const id of [0xan, 0xbn]) {
    const { cert, key } = makeSelfSigned({ hosts: ["x"], validYears: 1, now: new Date() });
    writeFileSync(path(`self${id}.pem`), cert);
    writeFileSync(path(`self${id}.key`), key);
    const own = { certFile: path(`self${id}.pem`), keyFile: path(`self${id}.key`) };
    const tls = await TlsMaterial.load(own, new RecordingLogger());
    members.push(
      await startTestMember(t, id, {
        listenUrl: "https://127.0.0.1:0",
        listenTls: tls,
        clientTls: { tls, isUnverified: true },
      }),
    );
  }
  const [a, b] = members as [TestMember, TestMember];
  join2(a, b);
  await Promise.all([connected(a, b), connected(b, a)]);
});

test("Peers: connect over Unix sockets and detect the end of a process (PE-35)", async (t) => {
  const a = await startTestMember(t, 0xan, { listenUrl: `unix://${path("a.sock")}` });
  const b = await startTestMember(t, 0xbn, { listenUrl: `unix://${path("b.sock")}` });
  join2(a, b);
  await Promise.all([connected(a, b), connected(b, a)]);
  await b.kill();
  assert.equal(await a.handler.gone.next(), b.id);
});
