/** Authentication with real members: what must be denied, tokens, certificates, and logs. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test, type TestContext } from "node:test";
import { openLmdbBackend } from "#backend";
import { Prng } from "#base";
import { connect } from "#client";
import {
  AuthClient,
  authRequest,
  BAD_TOKEN,
  DENIED,
  grant,
  loginRequest,
  NO_USER,
  READ,
  READWRITE,
  request,
  type Request,
  WRITE,
} from "../../support/harness/auth.ts";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { Pki } from "../../support/harness/pki.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  etcdctl,
  poll,
  type Server,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const CHEAP = ["--bcrypt-cost", "4"];
const bytes = (text: string): Buffer => Buffer.from(text);
const put = (key: string, more = {}): Request => request(METHODS.put, { key: bytes(key), ...more });
const get = (key: string): Request => request(METHODS.range, { key: bytes(key) });

async function serve(t: TestContext, options: Parameters<typeof start>[1]) {
  const server = await start("holdfast", options);
  const client = new AuthClient(server.address);
  t.after(() => client.close());
  t.after(() => server.dispose());
  return { server, client };
}

describe("auth: ann may use ann/, write drop/ and read news/", () => {
  let server: Server;
  let client: AuthClient;
  let streams: TestClient;
  let root: string;
  let ann: string;
  before(async () => {
    server = await start("holdfast", { flags: [...CHEAP, "--log-level", "debug"] });
    client = new AuthClient(server.address);
    streams = new TestClient(server.address);
    root = await client.enable();
    await client.addUser("ann", root);
    await client.must(grant("ann", READWRITE, "ann/", "ann0"), root);
    await client.must(grant("ann", WRITE, "drop/", "drop0"), root);
    await client.must(grant("ann", READ, "news/", "news0"), root);
    await client.must(request(METHODS.leaseGrant, { id: 7n, ttl: 600n }), root);
    await client.must(put("secret", { value: bytes("s"), lease: 7n }), root);
    ann = await client.login("ann");
  });
  after(async () => {
    client?.close();
    streams?.close();
    await server?.dispose();
  });

  test("permissions are also checked in nested transactions, untaken branches and compares (TX-14)", async () => {
    const key = bytes("secret");
    const nested = (op: object) => ({
      success: [{ txn: { success: [{ txn: { failure: [op] } }] } }],
    });
    for (const txn of [
      nested({ range: { key } }),
      nested({ put: { key } }),
      nested({ deleteRange: { key } }),
      { success: [{ txn: { compare: [{ key }] } }] },
      { compare: [{ key }] },
      { failure: [{ range: { key } }] },
    ]) {
      assert.equal(await client.status(request(METHODS.txn, txn), ann), DENIED);
    }
  });

  test("prev_kv → needs read permission, alone and in a transaction", async () => {
    const change = { key: bytes("drop/x"), prevKv: true };
    await client.must(put("drop/x"), ann);
    for (const sent of [
      request(METHODS.put, change),
      request(METHODS.deleteRange, change),
      request(METHODS.txn, { success: [{ put: change }] }),
      request(METHODS.txn, { success: [{ deleteRange: change }] }),
    ]) {
      assert.equal(await client.status(sent, ann), DENIED);
    }
  });

  test("a lease with a key that the user may not access → not listed, read, renewed, extended or revoked (LE-12)", async () => {
    const attach = { key: bytes("ann/x"), lease: 7n };
    for (const sent of [
      request(METHODS.leaseTimeToLive, { id: 7n, keys: true }),
      request(METHODS.leaseLeases, {}),
      request(METHODS.leaseRevoke, { id: 7n }),
      request(METHODS.put, attach),
      request(METHODS.txn, { success: [{ put: attach }] }),
    ]) {
      assert.equal(await client.status(sent, ann), DENIED, sent.path);
    }
    const renewal = streams.keepAlive({ token: ann });
    renewal.send({ id: 7n });
    assert.equal((await renewal.untilEnd()).code, 7);
  });

  test("maintenance and membership → only root may make changes, and anonymous calls are refused (CL-09, MA-10, CP-06, KV-11, RS-08, FR-20)", async () => {
    const rootOnly = [
      request(METHODS.compact, { revision: 1n }),
      request(METHODS.defragment, {}),
      request(METHODS.hashKv, {}),
      request(METHODS.alarm, { action: 1, alarm: 1 }),
      request(METHODS.moveLeader, {}),
      request(METHODS.downgrade, {}),
      request(METHODS.memberAdd, {}),
      request(METHODS.memberRemove, {}),
      request(METHODS.memberUpdate, {}),
      request(METHODS.memberPromote, {}),
      authRequest({ type: "disable" }),
      authRequest({ type: "userGrantRole", user: "ann", role: "root" }),
    ];
    for (const sent of rootOnly) assert.equal(await client.status(sent, ann), DENIED, sent.path);
    const users = [
      request(METHODS.status, {}),
      request(METHODS.memberList, {}),
      request(METHODS.leaseGrant, {}),
    ];
    for (const sent of [...rootOnly, ...users, get("a"), put("a")]) {
      assert.equal(await client.status(sent), NO_USER, sent.path);
    }
    assert.equal((await streams.snapshot()).status.code, 3);
    assert.equal((await streams.rangeStream({ key: bytes("secret") })).status.code, 3);
  });

  test("a watch on keys that the user may not read, even if its range begins at a readable key → refused (WA-07)", async () => {
    const watch = streams.watch({ token: ann });
    watch.send({ create: { key: bytes("secret") } });
    watch.send({ create: { key: bytes("news/a"), rangeEnd: bytes("\0") } });
    watch.send({ create: { key: bytes("drop/x") } });
    await watch.until((all) => all.length === 3);
    for (const { canceled, cancelReason } of watch.received) {
      assert.deepEqual(
        [canceled, cancelReason],
        [true, "rpc error: code = PermissionDenied desc = etcdserver: permission denied"],
      );
    }
    watch.cancel();
  });

  test("a permission is revoked → the watch that needed it ends before the next event", async () => {
    const watch = streams.watch({ token: ann });
    watch.send({ create: { key: bytes("news/a") } });
    watch.send({ create: { key: bytes("ann/a") } });
    await watch.until((all) => all.length === 2);
    const range = { key: bytes("news/"), rangeEnd: bytes("news0") };
    await client.must(authRequest({ type: "roleRevokePermission", role: "ann", ...range }), root);
    await client.must(put("news/a"), root);
    await client.must(put("ann/a"), root);
    await watch.until((all) => all.length === 4);
    const [, , ended, event] = watch.received;
    assert.deepEqual([ended?.watchId, ended?.canceled, ended?.events], [0n, true, []]);
    assert.match(ended?.cancelReason ?? "", /permission denied/);
    assert.deepEqual([event?.watchId, event?.events.length], [1n, 1]);
    watch.cancel();
  });

  test("the JSON gateway and the lock service → the same checks (GW-14, AR-06)", async () => {
    const post = async (path: string, body: object, token?: string): Promise<string> => {
      const headers = token === undefined ? {} : { authorization: token };
      const response = await fetch(server.url + path, {
        method: "POST",
        headers,
        body: JSON.stringify(body),
      });
      return response.ok ? "OK" : `${response.status} ${await response.text()}`;
    };
    const key = btoa("secret");
    assert.match(await post("/v3/kv/range", { key }), /^400 .*user name is empty/);
    assert.match(await post("/v3/kv/range", { key }, ann), /^403 .*permission denied/);
    assert.equal(await post("/v3/kv/range", { key }, `Bearer ${root}`), "OK");
    // etcd reports errors inside a lock call with the code Unknown.
    assert.match(await post("/v3/lock/lock", { name: key }, ann), /^500 .*permission denied/);
    assert.equal(await post("/v3/lock/lock", { name: btoa("ann/lock") }, ann), "OK");
  });

  test("a lease expires → its keys are deleted, although no user revokes it", async () => {
    await client.must(request(METHODS.leaseGrant, { id: 8n, ttl: 1n }), ann);
    await client.must(put("ann/brief", { lease: 8n }), ann);
    const watch = streams.watch({ token: ann });
    watch.send({ create: { key: bytes("ann/brief"), startRevision: 1n } });
    await watch.until((all) => all.flatMap(({ events }) => events).length === 2, 30_000);
    watch.cancel();
  });

  test("random and mangled tokens, long names and passwords → clear errors", async () => {
    const prng = new Prng(1);
    const chunks = [
      ".",
      "..",
      "-1",
      "9".repeat(30),
      "99999999",
      "e30",
      "x".repeat(3_000),
      ann.slice(1),
      "Bearer ",
    ];
    for (let count = 0; count < 200; count += 1) {
      const token = Array.from({ length: 1 + prng.below(3) }, () => prng.pick(chunks)).join("");
      assert.equal(await client.status(get("ann/a"), token.trim()), BAD_TOKEN, token);
    }
    const add = (name: string, password: string) =>
      client.status(authRequest({ type: "userAdd", name, password }), root);
    assert.match(await add("n".repeat(5_000), "p"), /invalid auth management/);
    assert.match(await add("long", "p".repeat(73)), /exceeds 72 bytes/);
  });

  test("a password changes → the user's tokens become invalid; no log line contains a password or token", async () => {
    await client.send(loginRequest("ann", "mistyped-secret"));
    await client.send(loginRequest("ann-secret", ""));
    await client.must(
      authRequest({ type: "userChangePassword", name: "ann", password: "new-secret" }),
      root,
    );
    assert.equal(await client.status(get("ann/a"), ann), BAD_TOKEN);
    assert.match(await client.status(loginRequest("ann", "ann-secret")), /authentication failed/);
    await server.says(/invalid authentication was requested/);
    for (const secret of ["-secret", ann.slice(0, 16), root.slice(0, 16)]) {
      assert.equal(server.log.includes(secret), false, secret);
    }
  });
});

test("auth: JWT → valid on a member that has only the public key; forged and old ones fail (AR-02)", async (t) => {
  const directory = temporaryDirectory("jwt");
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  writeFileSync(join(directory, "key"), privateKey.export({ type: "sec1", format: "pem" }));
  writeFileSync(join(directory, "pub"), publicKey.export({ type: "spki", format: "pem" }));
  const jwt = (option: string) => [...CHEAP, "--auth-token", `jwt,sign-method=ES256,${option}`];
  const dataDirectory = join(directory, "data");
  const first = await serve(t, { dataDirectory, flags: jwt(`priv-key=${directory}/key`) });
  const old = await first.client.enable();
  await first.client.addUser("ann", old);
  const samePassword = { type: "userChangePassword", name: "root", password: "root-secret" };
  await first.client.must(authRequest(samePassword), old);
  assert.match(await first.client.status(put("a"), old), /revision of auth store is old/);
  const root = await first.client.login("root");
  const [header, claims = "", signature] = (await first.client.login("ann")).split(".");
  await first.server.stop();

  const { server, client } = await serve(t, {
    dataDirectory,
    flags: jwt(`pub-key=${directory}/pub`),
  });
  const streams = new TestClient(server.address);
  t.after(() => streams.close());
  const watch = streams.watch({ token: root });
  watch.send({ create: { key: bytes("a") } });
  await watch.until(([first]) => first?.created === true && !first.canceled);
  watch.cancel();
  await client.must(put("a"), root);
  const asRoot = bytes(Buffer.from(claims, "base64url").toString().replace("ann", "root")).toString(
    "base64url",
  );
  const unsigned = bytes('{"alg":"none"}').toString("base64url");
  for (const token of [`${header}.${asRoot}.${signature}`, `${unsigned}.${asRoot}.`, "a.b.c"]) {
    assert.equal(await client.status(put("a"), token), BAD_TOKEN);
  }
  assert.match(await client.status(loginRequest("root", "root-secret")), /verify-only key/);
});

test("auth: JWT → follows its user's permissions, until the password changes or the user is deleted", async (t) => {
  const key = join(temporaryDirectory("jwt"), "key");
  writeFileSync(key, "a secret of thirty-two characters");
  const flags = [...CHEAP, "--auth-token", `jwt,sign-method=HS256,priv-key=${key}`];
  const { client } = await serve(t, { flags });
  const root = await client.enable();
  await client.addUser("ann", root);
  const ann = await client.login("ann");
  const resultsOf = async (token: string) =>
    [
      ...new Set([await client.status(put("a"), token), await client.status(get("a"), token)]),
    ].join();
  assert.match(await resultsOf(ann), /^[^,]*permission denied$/);

  await client.must(grant("ann", READWRITE, "a"), root);
  await client.addUser("other", root);
  assert.equal(await resultsOf(ann), "OK");
  await client.must(authRequest({ type: "userRevokeRole", name: "ann", role: "ann" }), root);
  assert.match(await resultsOf(ann), /^[^,]*permission denied$/);

  const grantRole = authRequest({ type: "userGrantRole", user: "ann", role: "ann" });
  await client.must(grantRole, root);
  const account = { name: "ann", password: "ann-secret" };
  await client.must(authRequest({ type: "userChangePassword", ...account }), root);
  assert.match(await resultsOf(ann), /^[^,]*revision of auth store is old$/);

  const second = await client.login("ann");
  await client.must(authRequest({ type: "userDelete", name: "ann" }), root);
  assert.match(await resultsOf(second), /^[^,]*revision of auth store is old$/);
  await client.must(authRequest({ type: "userAdd", ...account }), root);
  await client.must(grantRole, root);
  assert.match(await resultsOf(second), /^[^,]*revision of auth store is old$/);
});

test("auth: with --client-cert-auth → the certificate's name is the user (AR-07)", async (t) => {
  const pki = new Pki();
  const own = pki.issue("server", ["127.0.0.1"]);
  const [plain, secure] = [
    `http://127.0.0.1:${await freePort()}`,
    `https://127.0.0.1:${await freePort()}`,
  ];
  const { startMember } = await import("../../../src/index.ts");
  const member = await startMember({
    dataDirectory: temporaryDirectory("auth-tls"),
    listenClientUrls: [plain, secure],
    flags: {
      "bcrypt-cost": 4,
      "cert-file": own.certFile,
      "key-file": own.keyFile,
      "trusted-ca-file": pki.caFile,
      "client-cert-auth": true,
    },
  });
  const client = new AuthClient(new URL(plain).host);
  t.after(() => client.close());
  t.after(() => member.close());
  const root = await client.enable();
  await client.addUser("ann", root);
  await client.must(grant("ann", READWRITE, "a"), root);
  const as = async (name: string, key: string): Promise<string> => {
    const { certFile, keyFile } = pki.issue(name);
    const tls = ["--cacert", pki.caFile, "--cert", certFile, "--key", keyFile];
    const { stdout, stderr } = await ctl(["--endpoints", secure, ...tls, "put", key, "1"]);
    return stdout + stderr;
  };
  assert.equal(await as("ann", "a"), "OK\n");
  assert.match(await as("ann", "b"), /permission denied/);
  assert.match(await as("stranger", "a"), /permission denied/);
});

test("auth: the client and peer ports trust the same CA → a warning at startup and in health, which also works with a certificate without a name", async (t) => {
  const pki = new Pki();
  const own = pki.issue("server");
  const [secure, peer] = [await freePort(), await freePort()].map(
    (port) => `https://127.0.0.1:${port}`,
  );
  const ports = { client: await freePort(), peer: await freePort() };
  const tls = ["", "peer-"].flatMap((side) => [
    ...[`--${side}cert-file=${own.certFile}`, `--${side}key-file=${own.keyFile}`],
    ...[`--${side}trusted-ca-file=${pki.caFile}`, `--${side}client-cert-auth`],
  ]);
  const urls = [
    `--listen-client-urls=http://127.0.0.1:${ports.client},${secure}`,
    `--advertise-client-urls=${secure}`,
    `--listen-peer-urls=${peer}`,
  ];
  const { server, client } = await serve(t, { ports, flags: [...CHEAP, ...tls, ...urls] });
  await client.enable();
  const warning = /clients can use its peer port: it trusts the CA that issues client cert/;
  await server.says(warning);
  const { certFile, keyFile } = pki.issue("");
  const nameless = ["--cacert", pki.caFile, "--cert", certFile, "--key", keyFile];
  const health = await ctl([`--endpoints=${secure}`, ...nameless, "health"]);
  assert.equal(health.code, 0, health.stderr);
  assert.match(health.stdout, warning);
  const read = await ctl([`--endpoints=${secure}`, ...nameless, "get", "a"]);
  assert.match(read.stderr, /permission denied/);
});

test("auth: a store that 0.1.0 restored --without-auth → auth stays disabled, with a warning, until auth enable", async (t) => {
  const dataDirectory = temporaryDirectory("auth-upgrade");
  const first = await serve(t, { dataDirectory, flags: CHEAP });
  await first.client.addUser("root");
  await first.server.stop();
  // Recreate what Holdfast 0.1.0 left: a Holdfast store in which etcd's authEnabled row is set.
  const backend = await openLmdbBackend({ directory: join(dataDirectory, "member", "store") });
  backend.put("auth", bytes("authEnabled"), Buffer.of(1));
  await backend.commit();
  await backend.close();
  for (const isEnabling of [false, true]) {
    const { server, client } = await serve(t, { dataDirectory });
    await server.says(/authentication is not enforced.*auth enable/);
    await client.must(put("a"));
    if (isEnabling) await client.must(authRequest({ type: "enable" }));
    await server.stop();
  }
  const { server, client } = await serve(t, { dataDirectory });
  assert.equal(await client.status(put("a")), NO_USER);
  await client.must(put("a"), await client.login("root"));
  assert.doesNotMatch(server.log, /not enforced/);
});

test("auth: Debian's etcdctl and the client library, with the leader killed half way", {
  skip: etcdBinaries("3.4").skip,
}, async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 3, flags: CHEAP });
  t.after(() => cluster.dispose());
  const leader = await cluster.leader();
  const all = { address: cluster.addresses.join(",") };
  const run = (line: string) => etcdctl(all, line.split(" "), { series: "3.4" });
  for (const line of [
    "user add root:pw",
    "user add ann:pw",
    "role add app",
    "role grant-permission app readwrite app/ --prefix",
    "user grant-role ann app",
    "auth enable",
    "--user ann:pw put app/a 1",
  ]) {
    assert.equal((await run(line)).code, 0, line);
  }
  const client = connect({
    endpoints: [...cluster.addresses],
    user: { name: "ann", password: "pw" },
  });
  t.after(() => client.close());
  await client.kv.put("app/b", "2");
  await leader.kill();
  await poll("a put", async () => (await run("--user ann:pw put app/c 3")).code === 0, 30_000);
  assert.equal((await client.kv.get("app/c")).kvs[0]?.value.toString(), "3");
  assert.match((await run("--user ann:pw get other")).stderr, /permission denied/);
  assert.match((await run("get app/a")).stderr, /user name is empty/);
});
