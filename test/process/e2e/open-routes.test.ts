/**
 * Checks the table "What a stranger gets" in docs/reference/permissions.md against an agent with
 * every API enabled. It requests every path that occurs in the sources, so an unlisted route fails.
 */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { RpcFixture } from "../../support/fixtures/rpc.ts";
import { Fleet, type Host } from "../fleet/harness.ts";
import { AuthClient, request } from "../../support/harness/auth.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { poll, ROOT } from "../../support/harness/process.ts";

/** Placed in a key, a value, a user name and the command line; no open route may reveal it. */
const SECRET = "classified";
/** Request bodies: empty, or with a key in the field of a range, a compare or a leader key. */
const MESSAGES = ["", "0a016b", "0a031a016b", "0a0312016b"].map((hex) => Buffer.from(hex, "hex"));
const IS_GRPC = /^\/[\w.]+\.[A-Z]\w+\/[A-Z]\w+$/;

interface Row {
  readonly route: string;
  readonly isOnMetricsUrls: boolean;
  readonly gets: string;
}

function readTable(): Row[] {
  const page = readFileSync(join(ROOT, "docs/reference/permissions.md"), "utf8");
  const section = page.split(/^## /m).find((part) => part.startsWith("What a stranger gets"));
  return [...(section ?? "").matchAll(/^\| (`.*?) \| (.*?) \| (.*) \|$/gm)].flatMap(
    ([, routes = "", urls = "", gets = ""]) =>
      [...routes.matchAll(/`(.*?)`/g)].map(([, route = ""]) => {
        return { route, isOnMetricsUrls: urls.includes("metrics"), gets };
      }),
  );
}

const TABLE = readTable();

function rowOf(path: string): Row | undefined {
  return TABLE.find(({ route }) => {
    if (route.endsWith("/*")) return path.startsWith(route.slice(0, -1));
    return route.startsWith("/") ? path === route : path.endsWith(`.${route}`);
  });
}

function pathsInSources(): string[] {
  const files = globSync("src/**/*.ts", { cwd: ROOT }).filter((file) => !file.includes(".test."));
  const text = files.map((file) => readFileSync(join(ROOT, file), "utf8")).join("\n");
  return [...text.matchAll(/["`}](\/[a-z][\w./-]*)["`$?]/g)].map(([, path = ""]) => path);
}

async function ask(url: string, init: RequestInit = {}): Promise<{ status: number; body: string }> {
  const response = await fetch(url, init);
  return { status: response.status, body: await response.text() };
}

async function checkPages(host: Host, isMetrics: boolean, paths: Set<string>): Promise<void> {
  const base = isMetrics ? `http://127.0.0.1:${host.ports.metrics}` : host.clientUrl;
  for (const path of paths) {
    const { status, body } = await ask(base + path);
    const row = rowOf(path);
    const what = `${base}${path} gives ${status} ${body.slice(0, 200)}`;
    if (status === 404) {
      assert.ok(row?.route !== path || (isMetrics && !row.isOnMetricsUrls), `listed, but ${what}`);
      continue;
    }
    assert.ok(row !== undefined && (row.isOnMetricsUrls || !isMetrics), `not listed: ${what}`);
    assert.ok(!body.includes(SECRET), what);
    if (row.route.startsWith("/v3")) continue;
    assert.equal(status === 401, row.gets.startsWith("Nothing"), what);
    assert.equal(body.includes(host.peerUrl), row.gets.includes("peer URLs"), what);
  }
}

async function checkMethods(host: Host, client: AuthClient, paths: Set<string>): Promise<void> {
  assert.ok(paths.has("/holdfast.Fleet/Command") && paths.has(METHODS.put.path));
  for (const path of paths) {
    // These streams never end; test/simulated/service/non-interference.test.ts reads them.
    if (path.endsWith("/Watch") && rowOf(path) !== undefined) continue;
    const statuses = await Promise.all(MESSAGES.map((bytes) => client.status({ path, bytes })));
    if (path.startsWith("/holdfastpb.Forwarding/")) {
      // Only the peer port has this service.
      for (const status of statuses) assert.match(status, /unknown service/, path);
      continue;
    }
    const isOpen = statuses.some(
      (status) => status === "OK" || /authentication failed/.test(status),
    );
    assert.equal(isOpen, rowOf(path) !== undefined, `${path}: ${statuses.join("; ")}`);
    if (!isOpen) assert.match(statuses.join(), /user name is empty/, path);
  }
  for (const [path, { policy }] of new RpcFixture().services.methods) {
    if (rowOf(path) !== undefined) continue;
    for (const route of policy.gateway) {
      const { status } = await ask(`${host.clientUrl}/v3/${route}`, { method: "POST", body: "{}" });
      assert.notEqual(status, 200, route);
    }
  }
}

test("open routes with authentication enabled", async (t) => {
  const flags = ["--bootstrap-expect=1", "--size=1", "--bcrypt-cost=4", "--enable-v2"];
  flags.push("--enable-pprof");
  const fleet = await Fleet.create(t, 1, [...flags, `--initial-cluster-token=${SECRET}`]);
  const host = fleet.host(1).launch();
  await fleet.settled(1);
  const client = new AuthClient(new URL(host.clientUrl).host);
  t.after(() => client.close());
  await client.must(request(METHODS.put, { key: Buffer.from(SECRET), value: Buffer.from(SECRET) }));
  const v2Key = `${host.clientUrl}/v2/keys/${SECRET}?value=${SECRET}`;
  assert.equal((await ask(v2Key, { method: "PUT" })).status, 201);
  await client.addUser(SECRET);
  const root = await client.enable();
  const basic = (pair: string): string => `Basic ${Buffer.from(pair).toString("base64")}`;
  const as = (authorization: string): RequestInit => ({ headers: { authorization } });

  await t.test(
    "routes: an anonymous client gets what the manual's table lists, and nothing else",
    async () => {
      const checks = (await ask(`${host.clientUrl}/readyz?verbose`)).body.matchAll(
        /^\[.\](\w+) /gm,
      );
      const metrics = (await ask(`${host.clientUrl}/metrics`)).body;
      const methods = metrics.matchAll(/grpc_method="(\w+)",grpc_service="([\w.]+)"/g);
      const found = [
        ...pathsInSources(),
        ...TABLE.map(({ route }) => route).filter((route) => /^\/[^*]*$/.test(route)),
        ...[...checks].map(([, name]) => `/readyz/${name}`),
        ...[...methods].map(([, method, service]) => `/${service}/${method}`),
      ];
      const pages = new Set(found.filter((path) => !IS_GRPC.test(path)));
      await checkPages(host, false, pages);
      await checkPages(host, true, pages);
      await checkMethods(host, client, new Set(found.filter((path) => IS_GRPC.test(path))));
    },
  );

  await t.test("v2: an anonymous write → refused without a log entry", async () => {
    const index = async (): Promise<number> =>
      JSON.parse((await ask(`${host.clientUrl}/debug/vars`)).body)["raft.status"].commit;
    const before = await index();
    const writes = 20;
    for (let count = 0; count < writes; count += 1) {
      assert.equal((await ask(v2Key, { method: "PUT" })).status, 401);
    }
    assert.equal((await ask(`${host.clientUrl}/v2/members/1`, { method: "DELETE" })).status, 401);
    // The member and its agent may add a few entries of their own.
    assert.ok((await index()) - before < writes);
  });

  await t.test(
    "/health/details: users get members; only root gets state hash and events",
    async () => {
      const route = "/health/details";
      const fields = async (init: RequestInit): Promise<string> => {
        const page = JSON.parse((await ask(host.clientUrl + route, init)).body) as object;
        return ["members", "warnings", "digest", "log"].filter((name) => name in page).join();
      };
      assert.equal(await fields({}), "");
      assert.equal(await fields(as(basic(`${SECRET}:${SECRET}-secret`))), "members,warnings");
      for (const header of [basic("root:root-secret"), root, `Bearer ${root}`]) {
        assert.equal(await fields(as(header)), "members,warnings,digest,log");
      }
      for (const header of [basic("root:wrong"), "forged.1"]) {
        assert.equal((await ask(host.clientUrl + route, as(header))).status, 401);
      }
    },
  );

  await t.test("/health/load and top --by: only root gets names; /metrics has none", async () => {
    const user = `${SECRET}:${SECRET}-secret`;
    assert.equal((await ask(`${host.clientUrl}/health/load`, as(basic(user)))).status, 403);
    assert.equal((await ask(`${host.clientUrl}/health/load?seconds=x`, as(root))).status, 400);
    const top = (...words: string[]) => ctl([fleet.endpoints, "top", "--by=client", ...words]);
    assert.match((await top()).stderr, /needs credentials; pass --user/);
    assert.match((await top(`--user=${user}`)).stderr, /needs a user with the role root/);
    await poll("the user's requests are counted under its name", async () => {
      const { stdout } = await top("--user=root:root-secret", "--window=1m");
      return stdout.includes(`\n${SECRET} `);
    });
    assert.ok(!(await ask(`${host.clientUrl}/metrics`)).body.includes(SECRET));
  });

  await t.test("/debug/vars: root gets the command line", async () => {
    assert.ok((await ask(`${host.clientUrl}/debug/vars`, as(root))).body.includes(SECRET));
  });

  await t.test(
    "health and repair log: missing, wrong or insufficient credentials → the error says which",
    async () => {
      const run = (...words: string[]) => ctl([fleet.endpoints, ...words]);
      const anonymous = await run("health");
      assert.equal(anonymous.code, 4);
      assert.match(anonymous.stderr, /needs credentials; pass --user/);
      assert.match((await run("--user=root:wrong", "health")).stderr, /authentication failed/);
      const user = `--user=${SECRET}:${SECRET}-secret`;
      const healthy = await run(user, "health");
      assert.equal(healthy.code, 0, healthy.stderr);
      assert.match(healthy.stdout, /h1 +.*leader/);
      assert.match((await run(user, "repair", "log")).stderr, /need a user with the role root/);
      assert.equal((await run("--user=root:root-secret", "repair", "log")).code, 0);
    },
  );
});
