/** The console's server without a browser: who may call it, and its command line. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { httpGet } from "#cli/http-get";
import { AuthClient, grant, READ, READWRITE } from "../../support/harness/auth.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  Background,
  hasEtcd,
  holdfastCommand,
  poll,
  ROOT,
  start,
} from "../../support/harness/process.ts";
import { consoleOf, WAIT_MS } from "./browser.ts";

/** An endpoint on which nothing listens. */
const NOBODY = [`127.0.0.1:${await freePort()}`];

function get(url: string, headers: Record<string, string> = {}) {
  return httpGet(url, { tls: undefined, timeoutMs: WAIT_MS, headers });
}

async function post(
  url: string,
  name: string,
  request: unknown,
  more: Record<string, string> = {},
) {
  const { status, body } = await httpGet(`${url}/api/${name}`, {
    tls: undefined,
    timeoutMs: WAIT_MS,
    method: "POST",
    headers: { origin: url, ...more },
    body: JSON.stringify(request),
  });
  return { status, ...JSON.parse(body) };
}

test("console: refuses other hosts and origins, writes, and malformed requests", async (t) => {
  const running = await consoleOf(NOBODY);
  t.after(() => running.close());
  const { url } = running;
  const page = await get(`${url}/keys`);
  assert.equal(page.status, 200);
  assert.match(
    String(page.headers["content-security-policy"]),
    /^default-src 'none'; script-src 'self';/,
  );
  assert.equal((await get(url, { host: "rebound.example" })).status, 403);
  assert.equal((await get(`${url}/api/session`)).status, 400);
  assert.equal((await post(url, "session", {})).status, 200);
  for (const origin of ["http://other.example", "http://127.0.0.1:1", "null", ""]) {
    assert.equal((await post(url, "session", {}, { origin })).status, 403, origin);
  }
  for (const name of ["put", "revert", "delete", "undoPreview", "undo", "moveLeader"]) {
    assert.match((await post(url, name, {})).message, /read-only.*--allow-writes/);
  }
  assert.equal((await post(url, "constructor", {})).status, 400);
  assert.match((await post(url, "list", null)).message, /"prefix" must be a byte string/);
  assert.match((await post(url, "cluster", {})).message, /no endpoint responds.*--endpoints/);
});

test("console: refuses to start with --auth none if other hosts could reach it", async () => {
  await assert.rejects(consoleOf(NOBODY, { host: "0.0.0.0" }), /--auth none needs a loopback/);
  await assert.rejects(consoleOf(NOBODY, { allowedHosts: ["a.example"] }), /--auth none needs/);
});

test("console: behind a proxy it prints an access token and requires it", async (t) => {
  const { program, args } = holdfastCommand();
  const flags = ["--listen=127.0.0.1:0", `--endpoints=${NOBODY[0]}`, "--allowed-hosts=a.example"];
  const child = new Background(program, [...args, "console", ...flags]);
  t.after(() => child.end());
  await child.until((text) => /token: \w+\n/.test(text), WAIT_MS);
  const [, url = "", secret] = /(http\S+).*token: (\w+)/s.exec(child.stdout) ?? [];
  assert.equal((await get(url, { host: "a.example" })).status, 200);
  assert.equal((await post(url, "session", {})).status, 401);
  assert.equal((await post(url, "undo", {})).status, 401);
  assert.equal((await post(url, "login", { name: "", secret: "guess" })).status, 403);
  const { session } = await post(url, "login", { name: "", secret: `${secret} ` });
  const headers = { authorization: `Bearer ${session}` };
  assert.equal((await post(url, "logout", {}, headers)).status, 200);
  assert.equal((await post(url, "session", {}, headers)).status, 401);
  assert.equal(await child.end(), 0);
});

for (const [credential, connection] of [
  ["a password", [`--endpoints=${NOBODY[0]}`, "--user=root:secret"]],
  ["a Unix socket", ["--endpoints=unix:///nonexistent/client.sock"]],
] as const) {
  test(`console: with ${credential}, on loopback → other local users need the access token`, async (t) => {
    const { program, args } = holdfastCommand();
    const flags = ["--listen=127.0.0.1:0", ...connection];
    const child = new Background(program, [...args, "console", ...flags]);
    t.after(() => child.end());
    await child.until((text) => /token: \w+\n/.test(text), WAIT_MS);
    const [url = ""] = /http\S+/.exec(child.stdout) ?? [];
    assert.equal((await post(url, "key", { key: "k", revision: 0 })).status, 401);
  });
}

test("console: only root sees users and roles, and a search finds only readable keys", async (t) => {
  const server = await start("holdfast", { flags: ["--bcrypt-cost", "4"] });
  const admin = new AuthClient(server.address);
  const team = await consoleOf([server.address], { auth: { mode: "cluster" } });
  const anonymous = await consoleOf([server.address], { allowsWrites: true });
  t.after(async () => {
    admin.close();
    await Promise.all([team.close(), anonymous.close()]);
    await server.dispose();
  });
  for (const key of ["app/name", "other/name"]) {
    await post(anonymous.url, "put", { key, value: "", modRevision: 0 });
  }
  await admin.addUser("ann");
  await admin.must(grant("ann", READ, "app/", "app0"));
  await admin.must(grant("ann", READWRITE, "one"));
  await admin.enable();
  const as = async (name: string) => {
    const { session } = await post(team.url, "login", { name, secret: `${name}-secret` });
    return (call: string, request: object) =>
      post(team.url, call, request, { authorization: `Bearer ${session}` });
  };
  const [ann, root] = [await as("ann"), await as("root")];
  const search = { prefix: "", contains: "name", from: "", revision: 0 };
  for (const [call, request] of Object.entries({ access: { page: 0 }, search })) {
    const refusals = [
      await post(team.url, call, request),
      await post(anonymous.url, call, request),
      await ann(call, request),
    ];
    assert.deepEqual(
      refusals.map(({ status }) => status),
      [401, 403, 403],
      call,
    );
    assert.doesNotMatch(JSON.stringify(refusals), /\bann\b|\/name/);
  }
  assert.deepEqual((await ann("search", { ...search, prefix: "app/" })).keys, ["app/name"]);
  assert.deepEqual((await root("search", search)).keys, ["app/name", "other/name"]);
  const { isEnabled, users, roles } = await root("access", { page: 0 });
  assert.equal(isEnabled, true);
  assert.deepEqual(users, [
    { name: "ann", roles: ["ann"] },
    { name: "root", roles: ["root"] },
  ]);
  assert.deepEqual(roles[0].permissions, [
    { access: "read", span: "prefix", key: "app/", rangeEnd: "app0" },
    { access: "read and write", span: "key", key: "one", rangeEnd: "" },
  ]);
});

test("console: a full store → says so on the cluster page and for a put, and deletes work", async (t) => {
  const server = await start("holdfast", { flags: ["--quota-backend-bytes", "4000000"] });
  const running = await consoleOf([server.address], { allowsWrites: true });
  t.after(async () => {
    await running.close();
    await server.dispose();
  });
  const call = (name: string, request: object) => post(running.url, name, request);
  let put = { status: 200, message: "" };
  for (let at = 0; put.status === 200; at += 1) {
    put = await call("put", { key: `logs/${at}`, value: "x".repeat(100_000), modRevision: 0 });
  }
  assert.match(put.message, /^The store is full\. The Cluster page says/);
  const isShown = async () =>
    /"logs\//.test((await call("cluster", {})).incidents[0]?.cause.problem);
  await poll("the finding with the largest prefix", isShown, WAIT_MS);
  assert.match((await call("cluster", {})).summary, /^The cluster refuses puts/);
  assert.equal((await call("delete", { key: "logs/", isPrefix: true, revision: 999 })).status, 200);
});

test("console: works against etcd", { skip: !hasEtcd() && "etcd is not installed" }, async (t) => {
  const etcd = await start("etcd");
  const running = await consoleOf([etcd.address], { allowsWrites: true });
  t.after(async () => {
    await running.close();
    await etcd.dispose();
  });
  const { url } = running;
  assert.equal((await post(url, "put", { key: "a/b", value: "1", modRevision: 0 })).status, 200);
  const { entries } = await post(url, "list", { prefix: "", from: "", limit: 9, revision: 0 });
  assert.deepEqual(entries, [{ path: "a/", isDirectory: true }]);
  const request = { prefix: "a/", toRevision: 1, isOnlyDeleted: false };
  const { revision: keepAfter, history } = await post(url, "undoPreview", request);
  const undo = { ...request, keepAfter, history };
  assert.equal((await post(url, "undo", undo, { origin: "http://other.example" })).status, 403);
  assert.equal((await post(url, "undo", { ...undo, prefix: "" })).status, 400);
  assert.equal((await post(url, "undo", { ...undo, history: "another" })).status, 409);
  assert.equal((await post(url, "undo", undo)).counts.delete, 1);
  const cluster = await post(url, "cluster", {});
  assert.equal(cluster.members[0].role, "leader");
  assert.equal(cluster.members[0].release, undefined);
  assert.deepEqual((await post(url, "access", { page: 0 })).users, []);
  assert.equal(cluster.backupAtMs, undefined);
});

test("console: the bundle is under 200 KB gzipped", () => {
  const files = ["main.js", "main.css"].map((name) =>
    readFileSync(join(ROOT, "dist", "console-assets", name)),
  );
  assert.ok(gzipSync(Buffer.concat(files)).length < 200_000);
});
