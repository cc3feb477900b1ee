/** Quotas on real processes: the commands, what reports them, and what they survive. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { runUtl } from "#utl";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  http,
  poll,
  run,
  type Server,
  start,
  type StartOptions,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { Shell } from "../../support/harness/shell.ts";

const FULL = /prefix quota exceeded: prefix "a\/" holds 2 of 2 keys/;

const at = (server: Server, line: string) => ctl([`--endpoints=${server.url}`, ...line.split(" ")]);

async function must(server: Server, line: string): Promise<string> {
  const { code, stdout, stderr } = await at(server, line);
  assert.equal(code, 0, `${line}: ${stderr}`);
  return stdout;
}

async function launch(t: TestContext, options: StartOptions = {}): Promise<Server> {
  const server = await start("holdfast", options);
  t.after(() => server.dispose());
  return server;
}

const newPorts = async () => ({ client: await freePort(), peer: await freePort() });
const peerUrlOf = ({ peer }: { peer: number }) => `http://127.0.0.1:${peer}`;

async function utl(...args: string[]): Promise<string> {
  let stderr = "";
  const code = await runUtl(args, { stdout() {}, stderr: (text) => void (stderr += text) });
  return code === 0 ? "OK" : stderr;
}

async function restored(t: TestContext, ...source: string[]): Promise<Server> {
  const dataDirectory = join(temporaryDirectory("restored"), "data");
  assert.equal(await utl("snapshot", "restore", "--data-dir", dataDirectory, ...source), "OK");
  return await launch(t, { dataDirectory });
}

async function fill(server: Server): Promise<void> {
  await must(server, "put a/1 1234");
  const set = await must(server, "quota set prefix a/ --bytes 1KiB --keys 2");
  assert.equal(set, 'Quota of prefix "a/" set: 7 B / 1.0 kB (0%), keys 1 / 2 (50%)\n');
  await must(server, "quota set user ann --rate 5 --warn-only");
  await must(server, "put a/2 1234");
}

async function assertFull(server: Server): Promise<void> {
  await poll("the count", async () => !(await must(server, "quota list")).includes("counting"));
  assert.deepEqual((await must(server, "quota list")).split("\n"), [
    "KIND    NAME   BYTES               KEYS          REQUESTS/S  MODE       STATE",
    'prefix  "a/"   14 B / 1.0 kB (1%)  2 / 2 (100%)  -           enforced   full',
    'user    "ann"  -                   -             0 / 5 (0%)  warn-only  ok',
    "",
  ]);
  assert.match((await at(server, "put a/3 x")).stderr, FULL);
}

test("ctl quota: a prefix fills up → ctl, the gateway, health, metrics and the audit log say so", async (t) => {
  const auditLog = join(temporaryDirectory("audit"), "audit.log");
  const server = await launch(t, { flags: [`--audit-log=${auditLog}`] });
  await fill(server);
  await assertFull(server);
  const { quotas } = JSON.parse(await must(server, "quota list -w json"));
  const quota = { prefix: btoa("a/"), max_bytes: 1024, max_keys: 2 };
  assert.deepEqual(quotas[0], { quota, used_bytes: 14, used_keys: 2 });
  assert.match(await must(server, "quota list -w fields"), /"UsedKeys" : 2\n/);
  assert.match((await http(`${server.url}/v3/quota/list`, "POST", "{}")).body, /"used_keys":"2"/);
  const refused = await http(`${server.url}/v3/kv/put`, "POST", `{"key":"${btoa("a/3")}"}`);
  assert.equal(refused.status, 400);
  assert.match(await must(server, "health"), /quota of prefix "a\/" is used up: 2 of 2 keys/);
  const metrics = (await http(`${server.url}/metrics`)).body;
  assert.match(metrics, /^holdfast_quota_prefix_usage_max_ratio{mode="enforced"} 1$/m);
  assert.match(metrics, /^holdfast_quota_exceeded_total{action="refused",limit="keys"} 2$/m);
  for (const bad of [
    "a/",
    "prefix a/",
    "prefix a/ --keys 0",
    "prefix a/ --bytes 1X",
    "user a --keys 1",
  ]) {
    assert.equal((await at(server, `quota set ${bad}`)).code, 128, bad);
  }
  await must(server, "quota delete prefix a/");
  await must(server, "put a/3 x");
  await server.stop();
  const audited = readFileSync(auditLog, "utf8");
  assert.match(audited, /"address":.*"QuotaSet","prefix":"a\/","maxBytes":1024,"maxKeys":2,/);
  assert.match(audited, /"QuotaDelete","prefix":"a\/",/);
  assert.match(audited, /"result":"denied","error":"holdfast: prefix quota exceeded/);
});

test("ctl quota: a user that cannot be limited → a warning", async (t) => {
  const server = await launch(t, { flags: ["--bcrypt-cost=4"] });
  assert.match((await at(server, "quota set user root --rate 99")).stderr, /authentication is off/);
  await must(server, "user add root:pw");
  await must(server, "auth enable");
  const set = (user: string) => at(server, `--user=root:pw quota set user ${user} --rate 99`);
  assert.match((await set("rot")).stderr, /the user "rot" does not exist/);
  assert.equal((await set("root")).stderr, "");
});

test("quotas: a snapshot, a backup with WAL replay, --force-new-cluster and disaster → all keep them", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const dataDirectory = join(temporaryDirectory("quota"), "data");
  const backups = temporaryDirectory("backups");
  const first = await launch(t, {
    dataDirectory,
    flags: [`--backup-location=${backups}`, "--backup-log-period=1s"],
  });
  await first.says(/created (and verified )?a backup/);
  await fill(first);
  const snapshot = join(temporaryDirectory("snapshot"), "db");
  await must(first, `snapshot save ${snapshot}`);
  await first.stop();
  await assertFull(await restored(t, snapshot));
  await assertFull(await restored(t, "--from", backups));
  const forced = await launch(t, { dataDirectory, flags: ["--force-new-cluster"] });
  await assertFull(forced);
  await must(forced, `member add lost --peer-urls=${peerUrlOf(await newPorts())}`);
  await forced.stop();
  const shell = new Shell(temporaryDirectory("shell"));
  const { code, stdout } = await shell.run(`holdfast disaster recover ${dataDirectory} --yes`);
  assert.equal(code, 0, stdout);
  await assertFull(await launch(t, { dataDirectory }));
});

const etcd = etcdBinaries("3.7");

test("quotas: etcd → joins only once they are deleted, and then prevents new ones", {
  skip: SKIP_UNLESS_LONG || etcd.skip,
}, async (t) => {
  const flags = ["--strict-reconfig-check=false"];
  const cluster = await ProcessCluster.start("holdfast", { members: 1, series: "3.7", flags });
  t.after(() => cluster.dispose());
  const ours = cluster.member(0).server;
  await fill(ours);
  await assertFull(ours);
  const theirs = (await cluster.register(true, "etcd")).launch();
  await ours.says(/not replicating to a member that lacks quotas/);
  await must(ours, "quota delete prefix a/");
  await must(ours, "quota delete user ann");
  await must(ours, "put a/4 x");
  const keys = async () => (await at(theirs, "get a/ --prefix --keys-only --consistency=s")).stdout;
  await poll("etcd has caught up", async () => (await keys()) === "a/1\n\na/2\n\na/4\n\n", 60_000);
  assert.match((await at(ours, "quota set prefix a/ --keys 1")).stderr, /runs etcd, which has no/);
});

test("quotas: etcd writes to a restored snapshot → a restore counts again, and an import or a join drops them", {
  skip: SKIP_UNLESS_LONG || etcd.skip,
}, async (t) => {
  const parent = temporaryDirectory("quota");
  const [own, dataDirectory, snapshot] = [
    join(parent, "own"),
    join(parent, "etcd"),
    join(parent, "db"),
  ];
  const ours = await launch(t, { dataDirectory: own });
  await fill(ours);
  await must(ours, "del a/2");
  await must(ours, `snapshot save ${snapshot}`);
  await ours.stop();
  assert.match(
    await utl("export-to-etcd", "--data-dir", own),
    /has quotas, which etcd cannot enforce/,
  );
  const ports = await newPorts();
  const initial = `--initial-cluster=default=${peerUrlOf(ports)}`;
  const place = [
    `--data-dir=${dataDirectory}`,
    `--initial-advertise-peer-urls=${peerUrlOf(ports)}`,
  ];
  await run(etcd.etcdutl, ["snapshot", "restore", snapshot, initial, ...place]);
  const theirs = await start("etcd", { series: "3.7", dataDirectory, ports });
  t.after(() => theirs.dispose());
  assert.match((await at(theirs, "quota list")).stderr, /this endpoint has no quotas/);
  await must(theirs, "put a/2 1234");
  await must(theirs, `snapshot save ${snapshot}`);

  const joinerPorts = await newPorts();
  await must(theirs, `member add j --learner --peer-urls=${peerUrlOf(joinerPorts)}`);
  const flags = [
    "--name=j",
    `${initial},j=${peerUrlOf(joinerPorts)}`,
    "--initial-cluster-state=existing",
  ];
  const joiner = await launch(t, { ports: joinerPorts, flags, isReadyAwaited: false });
  await joiner.says(/applied snapshot/);
  await joiner.says(/ready to serve client requests/);
  assert.match((await http(`${joiner.url}/metrics`)).body, /^holdfast_quotas{mode="enforced"} 0$/m);
  await joiner.stop();
  await theirs.stop();
  await assertFull(await restored(t, snapshot));
  assert.equal(await must(await launch(t, { dataDirectory, ports }), "quota list"), "");
});

test("ctl quota set: takes --rate 100/s, and warns of a prefix that ends in *", async (t) => {
  const server = await launch(t);
  assert.match(await must(server, "quota set user ann --rate 100/s"), /set: 100 requests per/);
  assert.match((await at(server, "quota set user ann --rate 9/m")).stderr, /such as 100 or 100\/s/);
  assert.match((await at(server, "quota set prefix a/* --keys 1")).stderr, /\* is not a wildcard/);
  assert.equal((await at(server, "quota set prefix a*/ --keys 1")).stderr, "");
});

test("ctl: a user's rate quota is used up → undo, tree and get wait and finish", async (t) => {
  const server = await launch(t, { flags: ["--bcrypt-cost=4"] });
  for (const line of ["put a/1 x", "put a/b/2 x", "del a/ --prefix", "user add root:r"]) {
    await must(server, line);
  }
  for (const line of ["user grant-role root root", "quota set user root --rate 3", "auth enable"]) {
    await must(server, line);
  }
  await must(server, "--user=root:r undo a/ --to-revision 3 --yes");
  assert.match(await must(server, "--user=root:r tree a/"), /\b2 keys/);
  const reads = Array.from({ length: 4 }, () => must(server, "--user=root:r get a/1 --stream"));
  assert.deepEqual(await Promise.all(reads), Array(4).fill("a/1\nx\n"));
});
