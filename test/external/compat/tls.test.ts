/**
 * A table of client certificates by TLS flags: etcd and Holdfast must admit the same ones, on the
 * client port and on the peer port. No certificate makes either server look up a name other than
 * localhost.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { connect, type ConnectionOptions } from "node:tls";
import { ctl } from "../../support/harness/ctl.ts";
import { etcdBinaries, DEFAULT_SERIES } from "../../support/harness/etcd-binaries.ts";
import { freePort } from "../../support/harness/ports.ts";
import { type Kind, start, temporaryDirectory } from "../../support/harness/process.ts";

const directory = temporaryDirectory("tls-table");
const path = (name: string): string => join(directory, name);
const read = (name: string): Buffer => readFileSync(path(name));

const CA = "basicConstraints=critical,CA:TRUE";
const HERE = "subjectAltName=IP:127.0.0.1";
const EC_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"];

interface Certificate {
  /** The name of the issuing certificate, "root" by default. Its own name makes it self-signed. */
  readonly issuer?: string;
  /** Default: the certificate's name as the common name. */
  readonly subject?: string;
  readonly extensions?: string;
  readonly key?: readonly string[];
  readonly days?: number;
  /** Intermediate certificates that the client presents together with this one. */
  readonly chain?: readonly string[];
}

const CA_CERTIFICATES: Readonly<Record<string, Certificate>> = {
  root: { issuer: "root", extensions: CA },
  foreignRoot: { issuer: "foreignRoot", extensions: CA },
  issuing: { extensions: CA },
  revokedCa: { extensions: CA },
};

const CLIENTS: Readonly<Record<string, Certificate>> = {
  plain: {},
  foreign: { issuer: "foreignRoot" },
  expired: { days: -1 },
  revoked: {},
  serverOnly: { extensions: `${HERE}\nextendedKeyUsage=serverAuth` },
  rsa1024: { key: ["-newkey", "rsa:1024"] },
  withChain: { issuer: "issuing", chain: ["issuing"] },
  withoutChain: { issuer: "issuing" },
  underRevokedCa: { issuer: "revokedCa", chain: ["issuing", "revokedCa"] },
  pinned: { issuer: "foreignRoot" },
  otherAddress: { extensions: "subjectAltName=IP:127.0.0.9" },
  localhost: { extensions: "subjectAltName=DNS:localhost" },
  commonNameOnly: { subject: "/CN=db.example.test", extensions: "basicConstraints=CA:FALSE" },
  exactName: { extensions: `${HERE},DNS:DB.example.test` },
  wildcard: { extensions: `${HERE},DNS:*.example.test` },
  partialWildcard: { extensions: `${HERE},DNS:d*.example.test` },
  broadWildcard: { extensions: `${HERE},DNS:*.test` },
  allowedFirst: { subject: "/CN=plain/CN=other" },
  allowedLast: { subject: "/CN=other/CN=plain" },
};

function openssl(...words: string[]): void {
  execFileSync("openssl", words, { cwd: directory, stdio: "pipe" });
}

function issue(name: string, certificate: Certificate): void {
  const { issuer = "root", subject = `/CN=${name}`, key = EC_KEY, days = 30 } = certificate;
  openssl("req", ...key, "-nodes", "-subj", subject, "-keyout", `${name}.key`, "-out", "csr");
  writeFileSync(path("ext"), `${certificate.extensions ?? HERE}\n`);
  const signer =
    issuer === name
      ? ["-signkey", `${name}.key`]
      : ["-CA", `${issuer}.pem`, "-CAkey", `${issuer}.key`, "-CAcreateserial"];
  const out = ["-extfile", "ext", "-days", String(days), "-out", `${name}.pem`];
  openssl("x509", "-req", "-in", "csr", ...signer, ...out);
  for (const link of certificate.chain ?? []) {
    appendFileSync(path(`${name}.pem`), read(`${link}.pem`));
  }
}

before(() => {
  for (const [name, certificate] of Object.entries({ ...CA_CERTIFICATES, ...CLIENTS })) {
    issue(name, certificate);
  }
  issue("server", { issuer: "issuing" });
  writeFileSync(path("anchors.pem"), Buffer.concat([read("issuing.pem"), read("pinned.pem")]));
  writeFileSync(path("index"), "");
  writeFileSync(path("ca.cnf"), "[ca]\ndefault_ca=c\n[c]\ndatabase=index\ndefault_md=sha256\n");
  appendFileSync(path("ca.cnf"), "crlnumber=number\n");
  writeFileSync(path("number"), "01\n");
  const ca = ["ca", "-config", "ca.cnf", "-cert", "root.pem", "-keyfile", "root.key"];
  for (const name of ["revoked", "revokedCa"]) openssl(...ca, "-revoke", `${name}.pem`);
  openssl(...ca, "-gencrl", "-crldays", "30", "-out", "crl.pem");
  openssl("crl", "-in", "crl.pem", "-outform", "DER", "-out", "crl.der");
});

/** Whether a request is answered, and the session ticket if the server issued one. */
function attempt(port: number, options: ConnectionOptions): Promise<[boolean, Buffer?]> {
  return new Promise((resolve) => {
    const ciphers = "DEFAULT:@SECLEVEL=0";
    const socket = connect({
      host: "127.0.0.1",
      port,
      rejectUnauthorized: false,
      ciphers,
      ...options,
    });
    let text = "";
    let ticket: Buffer | undefined;
    socket.on("session", (session: Buffer) => (ticket = session));
    socket.once("data", (chunk: Buffer) => {
      text = chunk.toString();
      socket.destroy();
    });
    socket.on("error", () => socket.destroy());
    socket.on("close", () => resolve([text.startsWith("HTTP/1.1 200"), ticket]));
    socket.write("GET /version HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  });
}

/** The clients that get in, at the first attempt or by resuming its session. */
async function admitted(port: number): Promise<string[]> {
  const names: string[] = [];
  for (const name of ["none", ...Object.keys(CLIENTS)]) {
    const pair = name === "none" ? {} : { cert: read(`${name}.pem`), key: read(`${name}.key`) };
    const [isAnswered, session] = await attempt(port, pair);
    if (isAnswered) names.push(name);
    else if (session && (await attempt(port, { ...pair, session }))[0]) names.push(`${name} again`);
  }
  return names;
}

interface Verdicts {
  readonly client: readonly string[];
  readonly peer: readonly string[];
}

interface Row extends Verdicts {
  readonly title: string;
  readonly flags: Readonly<Record<string, string>>;
  readonly env?: Readonly<Record<string, string>>;
}

const NAMED = ["exactName", "wildcard", "partialWildcard", "broadWildcard"];
/** The certificates that are valid under the root CA, in the order of CLIENTS. */
const UNDER_ROOT = [
  ...["plain", "revoked", "rsa1024", "withChain", "underRevokedCa", "otherAddress", "localhost"],
  ...["commonNameOnly", ...NAMED, "allowedFirst", "allowedLast"],
];

function underRootBut(...names: string[]): string[] {
  return UNDER_ROOT.filter((name) => !names.includes(name));
}

const ROOT_ON_BOTH = {
  "trusted-ca-file": path("root.pem"),
  "peer-trusted-ca-file": path("root.pem"),
};

const ROWS: readonly Row[] = [
  {
    title: "a root and its revocation list",
    flags: {
      ...ROOT_ON_BOTH,
      "client-crl-file": path("crl.der"),
      "peer-crl-file": path("crl.der"),
    },
    client: underRootBut("revoked", "underRevokedCa"),
    peer: underRootBut("revoked", "underRevokedCa", "otherAddress"),
  },
  {
    title: "an intermediate CA and a leaf as trust anchors",
    flags: { "trusted-ca-file": path("anchors.pem"), "peer-trusted-ca-file": path("anchors.pem") },
    client: ["withChain", "withoutChain", "pinned"],
    peer: ["withChain", "withoutChain", "pinned"],
  },
  {
    title: "allowed host names and common names",
    flags: {
      ...ROOT_ON_BOTH,
      "client-cert-allowed-hostname": "db.example.test,127.0.0.9",
      "peer-cert-allowed-cn": "plain,foreign",
    },
    client: ["otherAddress", "exactName", "wildcard"],
    peer: ["plain", "allowedLast"],
  },
  {
    title: "the system's trust store, and no address check",
    flags: {
      "client-cert-auth": "true",
      "peer-client-cert-auth": "true",
      "peer-skip-client-san-verification": "true",
    },
    env: { SSL_CERT_FILE: path("root.pem"), SSL_CERT_DIR: path("none") },
    client: UNDER_ROOT,
    peer: UNDER_ROOT,
  },
];

async function verdictsOf(kind: Kind, row: Row): Promise<Verdicts> {
  const ports = { client: await freePort(), peer: await freePort() };
  const securePort = await freePort();
  const [secure, peer] = [`https://127.0.0.1:${securePort}`, `https://127.0.0.1:${ports.peer}`];
  const flags = Object.entries({
    "listen-client-urls": `http://127.0.0.1:${ports.client},${secure}`,
    "listen-peer-urls": peer,
    "initial-advertise-peer-urls": peer,
    "initial-cluster": `default=${peer}`,
    "enable-grpc-gateway": "false",
    ...{ "cert-file": path("server.pem"), "key-file": path("server.key") },
    ...{ "peer-cert-file": path("server.pem"), "peer-key-file": path("server.key") },
    ...row.flags,
  }).map(([name, value]) => `--${name}=${value}`);
  const server = await start(kind, { series: DEFAULT_SERIES, ports, flags, env: row.env ?? {} });
  try {
    const client = await admitted(securePort);
    // Our own client, trusting only the intermediate CA that issued the server's certificate.
    const name = client.at(-1) ?? "";
    const pair = ["--cert", path(`${name}.pem`), "--key", path(`${name}.key`)];
    const trust = ["--endpoints", secure, "--cacert", path("issuing.pem")];
    const put = await ctl([...trust, ...pair, "--command-timeout=30s", "put", "k", "v"]);
    assert.equal(put.stdout, "OK\n", put.stderr);
    return { client, peer: await admitted(ports.peer) };
  } finally {
    await server.dispose();
  }
}

for (const row of ROWS) {
  for (const kind of ["etcd", "holdfast"] as const) {
    const skip = kind === "etcd" && etcdBinaries(DEFAULT_SERIES).skip;
    test(`tls: ${row.title} → ${kind} admits exactly the expected certificates (TL-02 TL-03 TL-04)`, {
      skip,
    }, async () => {
      assert.deepEqual(await verdictsOf(kind, row), { client: row.client, peer: row.peer });
    });
  }
}
