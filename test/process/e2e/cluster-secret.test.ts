/** One member with a cluster secret, in this process, and those who try its two ports. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { connect } from "node:tls";
import { httpGet } from "#cli/http-get";
import type { TlsOptions } from "#client";
import { openHttpClient, systemClock, systemTimers, TlsMaterial } from "#host";
import {
  Authority,
  ClusterSecret,
  newSecretFile,
  PortCredentials,
  readSecretFile,
  toolCredentials,
} from "#host/pki";
import { parseFindings } from "#runbook";
import { startMember } from "../../../src/index.ts";
import { RecordingLogger } from "../../support/fixtures/peer.ts";
import { pki } from "../../support/fixtures/pki.ts";
import { prove } from "../../support/fixtures/proof.ts";
import { ctl, CtlRun } from "../../support/harness/ctl.ts";
import { Operator } from "../../support/harness/operator.ts";
import { freePort } from "../../support/harness/ports.ts";
import { etcdctl, poll, temporaryDirectory } from "../../support/harness/process.ts";

async function setUp(t: TestContext, flags: Record<string, string> = {}) {
  const directory = temporaryDirectory("secret");
  const at = (name: string): string => join(directory, name);
  // The operator changes `path`, and copies it to the member.
  const [path, hostPath] = [at("secret"), at("host-secret")];
  const distribute = (): void => copyFileSync(path, hostPath);
  await pki(["init", path]);
  distribute();
  const [peerUrl, plainPeerUrl] = [
    `https://127.0.0.1:${await freePort()}`,
    `http://127.0.0.1:${await freePort()}`,
  ];
  const logger = new RecordingLogger();
  const member = await startMember({
    dataDirectory: at("data"),
    logger,
    flags: {
      "cluster-secret-file": hostPath,
      "listen-peer-urls": `${peerUrl},${plainPeerUrl}`,
      "initial-advertise-peer-urls": peerUrl,
      "bcrypt-cost": 4,
      ...flags,
    },
  });
  t.after(() => member.close());
  const [url = ""] = member.clientUrls;
  const env = { ETCDCTL_CLUSTER_SECRET_FILE: path };
  const issue = async (name: string, out = name, ...more: string[]) => {
    assert.equal((await pki(["client", name, "--out", at(out), ...more], env)).code, 0);
    const [ca, cert, key] = ["ca", "cert", "key"].map((file) => at(`${out}/${file}.pem`)) as [
      string,
      string,
      string,
    ];
    const tls = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) };
    return { tls, cert, flags: [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`] };
  };
  const logged = (text: string): string[] => logger.lines.filter((line) => line.includes(text));
  return { at, path, distribute, url, peerUrl, plainPeerUrl, env, issue, logged };
}

/** The HTTP status, or 0 if the connection was refused. */
function statusAt(url: string, tls: TlsOptions | undefined): Promise<number> {
  return httpGet(url, { tls, timeoutMs: 30_000 }).then(
    ({ status }) => status,
    () => 0,
  );
}

test("cluster secret: each port admits only its own, valid certificates", async (t) => {
  const { path, url, peerUrl, plainPeerUrl, issue, logged } = await setUp(t);
  const file = await readSecretFile(path);
  const app = await issue("app");
  const spec = { kind: "issued", name: "app", purposes: ["client"], validForMs: 1_000 } as const;
  const callers: [string, TlsOptions, number, number][] = [
    ["client", app.tls, 200, 0],
    ["peer", toolCredentials(file, "peer", "m2"), 0, 200],
    ["no certificate", {}, 0, 0],
    ["client of another secret", toolCredentials(newSecretFile(), "client", "root"), 0, 0],
    ["peer of another secret", toolCredentials(newSecretFile(), "peer", "m2"), 0, 0],
    ["expired", new Authority(file, "client").issue({ ...spec, nowMs: Date.now() - 60_000 }), 0, 0],
  ];
  for (const [who, own, onClientPort, onPeerPort] of callers) {
    const tls = { ...own, insecureSkipVerify: true };
    const urls = [`${url}/version`, `${peerUrl}/members`, `${peerUrl}/pki/status`];
    const statuses = await Promise.all(urls.map((one) => statusAt(one, tls)));
    assert.deepEqual(statuses, [onClientPort, onPeerPort, onPeerPort], who);
  }
  assert.equal(await statusAt(`${plainPeerUrl}/pki/status`, undefined), 403);
  assert.equal(await statusAt(`${url}/pki/status`, app.tls), 404);
  await poll("the reason", () => logged("for the client port, not for the peer port").length > 0);

  assert.equal((await etcdctl({ address: url }, [...app.flags, "put", "k", "v"])).stdout, "OK\n");
  const metrics = await httpGet(`${url}/metrics`, { tls: app.tls, timeoutMs: 30_000 });
  assert.doesNotMatch(metrics.body, /holdfast_tls_certificate_expiry/);
  assert.deepEqual(logged("TLS certificate"), []);
});

test("cluster secret: a host with another secret is refused, and both sides say why", async (t) => {
  const { at, peerUrl, logged } = await setUp(t);
  await pki(["init", at("other")]);
  const logger = new RecordingLogger();
  const credentials = new PortCredentials({
    secret: await ClusterSecret.open(at("other"), logger),
    port: "peer",
    name: "stranger",
    hosts: () => [],
    clock: systemClock,
    timers: systemTimers,
    logger,
  });
  t.after(() => credentials.close());
  const http = openHttpClient({ tls: TlsMaterial.ofSecret(credentials, {}, logger) });
  t.after(() => http.close());
  const request = { method: "GET", url: peerUrl, target: "/members", headers: {} };
  const why = /it uses cluster secret \w{8}, but this host has \w{8}; give every host the same/;
  for (let attempt = 0; attempt < 3; attempt += 1) {
    await assert.rejects(
      http.request({ ...request, connectTimeoutMs: 30_000, answerTimeoutMs: 30_000 }),
      why,
    );
  }
  await poll("the member's refusal", () => logged("rejected connection {").length > 0);
  const status = await pki(["status", "--cluster-secret-file", at("other"), "--hosts", peerUrl]);
  assert.match(status.stdout, /it has none of the secrets in this file/);
  assert.equal(status.code, 1);
  assert.equal(logged("rejected connection {").filter((line) => why.test(line)).length, 1);
});

test("cluster secret: ctl is root, or --user; a certificate's name is its user", async (t) => {
  const { at, url, env, issue } = await setUp(t, { "tls-san": "lb.example" });
  const endpoints = `--endpoints=${url.replace("https://", "")}`;
  const run = async (line: string, ...flags: string[]): Promise<string> => {
    const { stdout, stderr } = await ctl([endpoints, ...flags, ...line.split(" ")], { env });
    return stdout + stderr;
  };
  for (const line of [
    "user add root --no-password",
    "user grant-role root root",
    "user add app:pw",
  ])
    await run(line);
  assert.match(await run("auth enable"), /Authentication Enabled/);
  assert.equal(await run("put k v"), "OK\n");
  assert.match(await run("health"), /healthy/i);
  assert.match(await run("put k v", "--user=app:pw"), /permission denied/);
  const app = await issue("app");
  assert.match(await run("put k v", ...app.flags), /permission denied/);
  assert.match(await run("cluster-health"), /^cluster is healthy$/m);
  const viaBalancer = { tls: app.tls, timeoutMs: 30_000, headers: { host: "lb.example" } };
  assert.equal((await httpGet(`${url}/version`, viaBalancer)).status, 200);
  await assert.rejects(
    httpGet(`${url}/version`, { ...viaBalancer, headers: { host: "x.example" } }),
    /altnames/,
  );
  writeFileSync(at("short"), "abc", { mode: 0o600 });
  const short = await ctl([endpoints, `--cluster-secret-file=${at("short")}`, "get", "k"]);
  assert.match(short.stderr, /^Error: cluster secret file .* too short/);
});

test("pki revoke: refuses the certificate or the name, and ends its connections", async (t) => {
  const { url, env, issue, distribute, logged } = await setUp(t);
  const [first, second] = [await issue("app", "1"), await issue("app", "2")];
  const accepted = (...all: { tls: TlsOptions }[]): Promise<number[]> =>
    Promise.all(all.map(({ tls }) => statusAt(`${url}/version`, tls)));
  await ctl([`--endpoints=${url}`, "put", "k", "before"], { env });
  const watch = new CtlRun([`--endpoints=${url}`, ...first.flags, "watch", "k", "--rev=1"]);
  t.after(() => watch.interrupt());
  await watch.until((stdout) => stdout.includes("before"));

  assert.equal((await pki(["revoke", "--cert", first.cert], env)).code, 0);
  distribute();
  await poll("the watch's connection to end", () => logged("closed client connections").length > 0);
  assert.deepEqual(await accepted(first, second), [0, 200]);
  assert.equal((await pki(["revoke", "--name", "app"], env)).code, 0);
  distribute();
  assert.deepEqual(await accepted(first, second, await issue("app", "3")), [0, 0, 200]);
  assert.match((await pki(["revoke", "--serial", "12"], env)).stderr, /32 hex digits/);
  assert.match((await pki(["revoke"], env)).stderr, /exactly one of/);
});

test("pki rotate: waits for hosts and clients, whose files work until the last step", async (t) => {
  const { url, peerUrl, env, issue, distribute } = await setUp(t);
  const run = async (...words: string[]): Promise<string> => {
    const { stdout, stderr } = await pki([...words, "--hosts", peerUrl], env);
    return stdout + stderr;
  };
  const goWorks = async ({ flags }: { flags: string[] }): Promise<void> =>
    assert.equal((await etcdctl({ address: url }, [...flags, "put", "k", "v"])).stdout, "OK\n");
  const old = await issue("app", "old");
  assert.match(await run("rotate"), /^Step 1 of 3/);
  assert.match(await run("rotate"), /not safe yet.*\n {2}default has another file/);
  distribute();
  assert.match(await run("status"), /Ready for step 2 of 3/);
  assert.match(await run("rotate"), /^Step 2 of 3.*Restart every client/s);

  // The member still has the file of step 1, and the new ca.pem has only the new CA.
  const other = await issue("other");
  assert.equal(await statusAt(`${url}/version`, other.tls), 200);
  await goWorks(other);
  assert.match(await run("rotate", "--ignore-clients"), /not safe yet/);
  distribute();
  assert.equal(await statusAt(`${url}/version`, old.tls), 200);
  await goWorks(old);
  assert.match(await run("rotate"), /client "app" at 127.0.0.1 still uses secret/);
  assert.match(await run("status"), /^app +\w{8} \(old\) +11\w{30} +[\d-]{10} +127.0.0.1/m);

  const renewed = await issue("app", "new");
  assert.equal(await statusAt(`${url}/version`, renewed.tls), 200);
  assert.match(await run("status"), /Restart every client.*Ready for step 3/s);
  assert.match(await run("rotate"), /^Step 3 of 3/);
  distribute();
  assert.equal(await statusAt(`${url}/version`, { ...old.tls, ca: renewed.tls.ca }), 0);
  assert.equal(await statusAt(`${url}/version`, renewed.tls), 200);
  assert.match(await run("status"), /No rotation is in progress. Every host has this file/);
  assert.deepEqual(JSON.parse(await run("status", "-w", "json")).obstacles, []);
});

test("pki rotate: a client that read ca.pem only at its start → connects through three rotations, and the old secrets do not", async (t) => {
  const { path, url, env, issue, distribute } = await setUp(t);
  const first = await issue("app", "first");
  const rotate = async () => {
    const leaked = toolCredentials(await readSecretFile(path), "client", "root");
    for (let step = 0; step < 3; step += 1) await pki(["rotate", "--force"], env);
    await pki(["revoke", "--name", "other"], env);
    distribute();
    assert.equal(await statusAt(`${url}/version`, { ...leaked, insecureSkipVerify: true }), 0);
    assert.ok(!readFileSync(path, "utf8").includes("previous"));
    const renewed = await issue("app");
    assert.equal(await statusAt(`${url}/version`, renewed.tls), 200);
    return { ...renewed, flags: [first.flags[0] as string, ...renewed.flags.slice(1)] };
  };
  for (let count = 0; count < 3; count += 1) {
    const { flags } = await rotate();
    assert.equal((await etcdctl({ address: url }, [...flags, "put", "k", "v"])).stdout, "OK\n");
  }
  const { tls } = await rotate();
  assert.equal(await statusAt(`${url}/version`, { ...tls, ca: first.tls.ca }), 0);
});

/** A self-signed certificate for 127.0.0.1, as the flags that name its files. */
function ownCertificate(prefix = ""): Record<string, string> {
  const directory = temporaryDirectory("own");
  const [cert, key] = [join(directory, "cert.pem"), join(directory, "key.pem")];
  const words = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=own";
  const files = ["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", cert];
  execFileSync("openssl", [...words.split(" "), ...files], { stdio: "ignore" });
  return { [`${prefix}cert-file`]: cert, [`${prefix}key-file`]: key };
}

test("cluster secret: with a server certificate of its own, the client port still admits only the secret's clients", async (t) => {
  const own = ownCertificate();
  const [cert, key] = Object.values(own).map((file) => readFileSync(file)) as [Buffer, Buffer];
  for (const flags of [own, { ...own, "client-cert-auth": "true" }, { "auto-tls": "true" }]) {
    const { url, env, issue, distribute } = await setUp(t, flags);
    const trust = "auto-tls" in flags ? { insecureSkipVerify: true } : { ca: cert };
    const app = await issue("app");
    const statusOf = (tls: TlsOptions) => statusAt(`${url}/version`, { ...tls, ...trust });
    assert.deepEqual(await Promise.all([app.tls, {}, { cert, key }].map(statusOf)), [200, 0, 0]);
    await pki(["revoke", "--name", "app"], env);
    distribute();
    assert.equal(await statusOf(app.tls), 0);
  }
  const { url, logged } = await setUp(t, { ...own, "client-cert-auth": "false" });
  assert.equal(await statusAt(`${url}/version`, { ca: cert }), 200);
  assert.equal(logged("the client port asks for no certificate").length, 1);
});

test("pki status: a host that is moving from its own CA → up to date", async (t) => {
  const own = ownCertificate("peer-");
  const trusted = { "peer-trusted-ca-file": own["peer-cert-file"] as string };
  const { peerUrl, env } = await setUp(t, { ...own, ...trusted, "tls-transition": "true" });
  const { code, stdout } = await pki(["status", "--hosts", peerUrl], env);
  assert.match(stdout, /^default +\w{8} +up to date/m);
  assert.equal(code, 0);
});

test("client certificates: one expires soon → a metric, and a finding that names it only to root", async (t) => {
  const { path, url, env, issue } = await setUp(t);
  const get = async (page: string, name: string): Promise<string> => {
    const tls = toolCredentials(await readSecretFile(path), "client", name);
    return (await httpGet(url + page, { tls, timeoutMs: 30_000 })).body;
  };
  const warningsFor = async (name: string) =>
    parseFindings(JSON.parse(await get("/health/details", name)).warnings).filter(
      ({ state }) => state === "client-certificate-expiring",
    );
  const run = (line: string) => ctl([`--endpoints=${url}`, ...line.split(" ")], { env });
  const [soon, later] = [await issue("api", "api", "--valid-for=72h"), await issue("app")];
  const port = Number(new URL(url).port);
  const sockets = [soon, later].map(({ tls }) => connect({ ...tls, host: "127.0.0.1", port }));
  t.after(() => sockets.forEach((socket) => socket.destroy()));
  await Promise.all(sockets.map((socket) => once(socket.resume(), "secureConnect")));
  const seconds = new X509Certificate(soon.tls.cert).validToDate.getTime() / 1000;
  const sample = `\nholdfast_tls_client_certificate_expiry_seconds ${seconds}\n`;
  await poll("the metric", async () => (await get("/metrics", "root")).includes(sample));
  assert.match((await run("health")).stdout, /client expires on .* UTC: "api" at 127.0.0.1/);

  for (const user of ["root", "app"]) await run(`user add ${user} --no-password`);
  await run("user grant-role root root");
  await run("auth enable");
  assert.match((await warningsFor("root"))[0]?.problem ?? "", /"api"/);
  assert.match((await warningsFor("app"))[0]?.problem ?? "", /expires on .* UTC$/);
  await prove(new Operator([{ address: url }], env), "client-certificate-expiring", {
    async remedy() {
      const { tls } = await issue("api", "renewed");
      sockets[0]?.destroy();
      const socket = connect({ ...tls, host: "127.0.0.1", port });
      sockets.push(socket);
      await once(socket.resume(), "secureConnect");
    },
  });
});

test("secret file: the host's copy is emptied → a finding, until it is repaired", async (t) => {
  const { at, url, env, distribute } = await setUp(t);
  await prove(new Operator([{ address: url }], env), "secret-file-unusable", {
    cause: () => writeFileSync(at("host-secret"), ""),
    remedy: distribute,
  });
});
