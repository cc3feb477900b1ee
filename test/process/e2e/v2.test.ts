/** The v2 API on real processes: snapshots, restores, membership, and auth on every HTTP path. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { base64, fetchJson, gateway, openLines, v2 } from "../../support/harness/http-api.ts";
import {
  holdfastCommand,
  poll,
  run,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";

async function holdfast(...words: string[]): Promise<void> {
  const { program, args } = holdfastCommand();
  const { code, stderr } = await run(program, [...args, ...words], { deadlineMs: 120_000 });
  assert.equal(code, 0, stderr);
}

const treeOf = async (url: string) =>
  (await v2(url, "GET", "/", { recursive: "true", sorted: "true", quorum: "true" })).body;

test("v2: keys reach a lagging member in a snapshot, and come back from a saved one", async (t) => {
  const flags = [
    "--enable-v2",
    "--snapshot-count=20",
    "--snapshot-catchup-entries=5",
    "--backend-batch-interval=50ms",
  ];
  const cluster = await ProcessCluster.start("holdfast", { members: 3, flags });
  t.after(() => cluster.dispose());
  const { clientUrl: url } = await cluster.leader();
  const [lagging] = await cluster.followers();
  assert.ok(lagging !== undefined);
  await poll(
    "a first write",
    async () => (await v2(lagging.clientUrl, "PUT", "/gone", { value: "x" })).status < 300,
  );
  const waiting = await openLines(`${lagging.clientUrl}/v2/keys/never?wait=true`);
  await lagging.stop();
  assert.equal(await waiting.next(), undefined, "a stopping member ends its waits");
  await v2(url, "DELETE", "/gone");
  for (let count = 0; count < 100; count += 1)
    await v2(url, "POST", "/queue", { value: `job ${count}` });
  await lagging.start();
  const tree = await treeOf(url);
  assert.equal(tree.node.nodes[0].nodes.length, 100);
  assert.deepEqual(await treeOf(lagging.clientUrl), tree);
  const next = await openLines(`${lagging.clientUrl}/v2/keys/_after?wait=true`);
  await v2(url, "PUT", "/_after", { value: "1" });
  assert.equal((await next.next()).node.modifiedIndex, 103);
  await poll("equal digests", async () => {
    const pages = await Promise.all(
      cluster.members.map(({ clientUrl }) => fetchJson(`${clientUrl}/health/details`)),
    );
    return new Set(pages.map(({ body }) => body.digest?.value ?? body.memberId)).size === 1;
  });
  const { followers } = (await fetchJson(`${url}/v2/stats/leader`)).body;
  assert.ok(followers[(await lagging.id()).toString(16)].counts.success > 0);

  const json = {
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ peerURLs: [lagging.peerUrl] }),
  };
  const member = `${url}/v2/members/${(await lagging.id()).toString(16)}`;
  assert.equal((await fetchJson(member, { method: "PUT", ...json })).status, 204);
  await poll(
    "a removal",
    async () => (await fetchJson(member, { method: "DELETE" })).status === 204,
  );
  assert.equal((await fetchJson(member, { method: "DELETE" })).status, 410);
  await poll(
    "an addition",
    async () => (await fetchJson(`${url}/v2/members`, { method: "POST", ...json })).status === 201,
  );

  const directory = temporaryDirectory("v2");
  const [file, dataDirectory] = [join(directory, "snap.db"), join(directory, "data")];
  await holdfast("ctl", "--endpoints", url, "snapshot", "save", file);
  await holdfast("utl", "snapshot", "restore", file, "--data-dir", dataDirectory);
  const restored = await start("holdfast", { dataDirectory, flags: ["--enable-v2"] });
  t.after(() => restored.dispose());
  assert.deepEqual(await treeOf(restored.url), tree);
});

test("v2: keys come back from scheduled backups, out of the snapshot and the archived log", async (t) => {
  const directory = temporaryDirectory("v2");
  const [backups, dataDirectory] = [join(directory, "backups"), join(directory, "data")];
  const flags = ["--enable-v2", `--backup-location=${backups}`, "--backup-log-period=1s"];
  const server = await start("holdfast", { flags });
  t.after(() => server.dispose());
  await v2(server.url, "PUT", "/early", { value: "1" });
  const files = () => readdirSync(directory, { recursive: true, encoding: "utf8" });
  await poll("a backup", () => files().some((name) => name.endsWith(".db")), 120_000);
  await v2(server.url, "PUT", "/d/late", { value: "2" });
  const tree = await treeOf(server.url);
  await server.stop();
  await holdfast("utl", "snapshot", "restore", "--from", backups, "--data-dir", dataDirectory);
  const restored = await start("holdfast", { dataDirectory, flags: ["--enable-v2"] });
  t.after(() => restored.dispose());
  assert.deepEqual(await treeOf(restored.url), tree);
});

test("auth: the JSON gateway takes tokens, locks use the caller's permissions, and the v2 API takes basic auth", async (t) => {
  const server = await start("holdfast", { flags: ["--enable-v2", "--bcrypt-cost=4"] });
  t.after(() => server.dispose());
  const { url } = server;
  const perm = (permType: string, prefix: string) => ({
    permType,
    key: base64(`${prefix}/`),
    range_end: base64(`${prefix}0`),
  });
  await v2(url, "PUT", "/secret/k", { value: "s" });
  await v2(url, "PUT", "/shared/k", { value: "r" });
  const early = await openLines(`${url}/v2/keys/secret/k?wait=true`);
  const steps: [string, object][] = [
    ["user/add", { name: "root", password: "rootpw" }],
    ["user/grant", { user: "root", role: "root" }],
    ["user/add", { name: "app", password: "p:w" }],
    ["role/add", { name: "app" }],
    ["role/grant", { name: "app", perm: perm("READWRITE", "/app") }],
    ["role/grant", { name: "app", perm: perm("READ", "/shared") }],
    ["user/grant", { user: "app", role: "app" }],
    ["enable", {}],
  ];
  for (const [path, body] of steps)
    assert.equal((await gateway(url, `auth/${path}`, body)).status, 200, path);
  assert.equal(await early.next(), undefined, "an anonymous wait ends with `auth enable`");

  const login = async (name: string, password: string) => ({
    authorization: (await gateway(url, "auth/authenticate", { name, password })).body
      .token as string,
  });
  const app = await login("app", "p:w");
  const put = async (key: string, headers = {}) =>
    (await gateway(url, "kv/put", { key: base64(key) }, headers)).status;
  assert.deepEqual(
    [
      await put("/app/k", app),
      await put("/secret/k", app),
      await put("/app/k"),
      await put("/app/k", { authorization: "no.1" }),
    ],
    [200, 403, 400, 401],
  );
  const lock = async (name: string, headers = {}) =>
    (await gateway(url, "lock/lock", { name: base64(name) }, headers)).body;
  const held = await lock("/app/lock", app);
  assert.equal((await lock("/secret/lock", app)).message, "etcdserver: permission denied");
  assert.equal(
    (await gateway(url, "lock/unlock", held)).body.message,
    "etcdserver: user name is empty",
  );
  const next = lock("/app/lock", app);
  assert.equal((await gateway(url, "lock/unlock", held, app)).status, 200);
  assert.notEqual((await next).key, undefined);
  const observer = await openLines(
    `${url}/v3/election/observe`,
    JSON.stringify({ name: base64("/secret") }),
    app,
  );
  assert.equal((await observer.next()).error.message, "etcdserver: permission denied");

  const basic = (credentials: string) => ({ authorization: `Basic ${base64(credentials)}` });
  const user = basic("app:p:w");
  const cases: [number, ...Parameters<typeof v2>][] = [
    [201, url, "PUT", "/app/k", { value: "1" }, user],
    [201, url, "POST", "/app", { value: "2" }, user],
    [200, url, "GET", "/app", { recursive: "true" }, user],
    [404, url, "GET", "/app/missing", {}, user],
    [200, url, "GET", "/shared/k", {}, user],
    [401, url, "PUT", "/shared/k", { prevValue: "guess" }, user],
    [401, url, "DELETE", "/shared", { recursive: "true" }, user],
    [401, url, "GET", "/", {}, user],
    [401, url, "GET", "/app/..%2Fsecret/k", {}, user],
    [401, url, "GET", "/secret", { wait: "true", recursive: "true", waitIndex: "1" }, user],
    [401, url, "GET", "/app/k", {}, basic("app:wrong")],
    [401, url, "GET", "/app/k"],
    [401, url, "PUT", "/app/k"],
    [200, url, "GET", "/", { recursive: "true" }, basic("root:rootpw")],
  ];
  for (const [status, ...request] of cases)
    assert.equal((await v2(...request)).status, status, JSON.stringify(request));
  assert.equal(
    (await fetchJson(`${url}/v2/members/1`, { method: "DELETE", headers: user })).status,
    401,
  );

  const waiting = await openLines(
    `${url}/v2/keys/app?wait=true&recursive=true&stream=true`,
    undefined,
    user,
  );
  await gateway(
    url,
    "auth/user/changepw",
    { name: "app", password: "new" },
    await login("root", "rootpw"),
  );
  assert.equal(await waiting.next(), undefined);
  assert.equal((await v2(url, "GET", "/app/k", {}, user)).body.errorCode, 110);
  assert.doesNotMatch(server.log, /rootpw|p:w/);
});
