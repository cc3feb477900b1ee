/** Copies of a member's files, and directories from which files are missing. */
import assert from "node:assert/strict";
import {
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect } from "#client";
import { runUtl } from "#utl";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { freePort } from "../../support/harness/ports.ts";
import { poll, type Server, start, temporaryDirectory } from "../../support/harness/process.ts";
import { copyData } from "../../support/harness/sparse-files.ts";

async function utl(...args: string[]) {
  let output = "";
  const collect = (text: string): void => void (output += text);
  return { code: await runUtl(args, { stdout: collect, stderr: collect }), output };
}

async function put(server: Server, key: string): Promise<void> {
  using client = connect({ endpoints: [server.address] });
  await client.kv.put(key, "v");
}

/** Starts single members on directories in `root`. */
function hostOf(t: TestContext) {
  const root = temporaryDirectory("copies");
  const serve = async (name: string, flags: string[] = [], isReadyAwaited = true) => {
    const dataDirectory = join(root, name);
    const server = await start("holdfast", { dataDirectory, flags, isReadyAwaited });
    t.after(() => server.dispose());
    return server;
  };
  const refusal = async (name: string, flags: string[] = []): Promise<string> => {
    const server = await serve(name, flags, false);
    let hasExited = false;
    void server.exited.then(() => (hasExited = true));
    await poll("the member refuses to start", () => hasExited);
    assert.equal((await server.exited).code, 1);
    return server.log;
  };
  return { root, serve, refusal };
}

test("member/snap/db: copied after a start, and after either kind of defragmentation → restores every key", async (t) => {
  const { root, serve } = hostOf(t);
  const assertRestores = async (keys: number): Promise<void> => {
    const copy = join(root, `db${keys}`);
    copyFileSync(join(root, "d/member/snap/db"), copy);
    const target = `--data-dir=${copy}.restored`;
    const { output } = await utl("snapshot", "restore", copy, "--skip-hash-check", target);
    assert.match(output, new RegExp(`"revision":100000000\\d,"keys":${keys}}`));
  };
  const first = await serve("d");
  await put(first, "a");
  await first.stop();
  await assertRestores(1);
  const second = await serve("d");
  assert.equal((await ctl([`--endpoints=${second.address}`, "defrag"])).code, 0);
  await put(second, "b");
  await second.stop();
  await assertRestores(2);
  assert.equal((await utl("defrag", `--data-dir=${root}/d`)).code, 0);
  assert.equal(statSync(join(root, "d/member/snap/db")).nlink, 2);
});

test("member/snap/db: a copy of the store, as after cp -r → deleted; another store → kept", async (t) => {
  const { root, serve } = hostOf(t);
  const [db, backup] = [join(root, "d/member/snap/db"), join(root, "backup")];
  const first = await serve("d");
  await put(first, "a");
  await first.stop();
  copyFileSync(db, backup);
  renameSync(backup, db);
  const second = await serve("d");
  await second.stop();
  assert.doesNotMatch(second.log, /restore it/);
  assert.deepEqual(readdirSync(join(root, "d/member/snap")), ["db"]);

  const other = await serve("other");
  await put(other, "b");
  await other.stop();
  copyFileSync(join(root, "other/member/snap/db"), backup);
  const saved = readFileSync(backup);
  renameSync(backup, db);
  const defrag = await utl("defrag", `--data-dir=${root}/d`);
  assert.equal(defrag.code, 0);
  assert.match(defrag.output, /kept another store file.*db\.replaced/);
  await (await serve("d")).says(/moved aside.*db\.replaced/);
  assert.ok(readFileSync(`${db}.replaced`).equals(saved));
  assert.equal(statSync(db).nlink, 2);
});

test("a single member has lost its store and its WAL → exits, and keeps member/snap/db", async (t) => {
  const { root, serve, refusal } = hostOf(t);
  const server = await serve("d");
  await put(server, "a");
  const member = join(root, "d/member");
  await poll("peers.json has the incarnation", () =>
    readFileSync(join(member, "peers.json"), "utf8").includes("incarnation"),
  );
  await server.stop();
  for (const name of ["store", "wal"]) rmSync(join(member, name), { recursive: true });
  assert.match(await refusal("d"), /has held a member's data.*restore \S+snap\/db/);
  const restore = ["snapshot", "restore", "--skip-hash-check", `--data-dir=${root}/restored`];
  assert.match((await utl(...restore, join(member, "snap/db"))).output, /"keys":1}/);
  rmSync(join(member, "snap/db"));
  assert.match(await refusal("d"), /has held a member's data.*restore a backup/);
});

test("Gardener's safe_guard beside the directory → exits, and creates no data", async (t) => {
  const { root, refusal } = hostOf(t);
  writeFileSync(join(root, "safe_guard"), "namespace");
  assert.match(await refusal("new"), /etcd-backup-restore manages/);
  assert.equal(existsSync(join(root, "new/member")), false);
});

test("--initial-restore-from an empty location → exits, unless it is also the backup location", async (t) => {
  const { serve, refusal } = hostOf(t);
  const location = temporaryDirectory("no-backups");
  const from = `--initial-restore-from=${location}`;
  assert.match(await refusal("d", [from]), /holds no backups; check the location/);
  await serve("d", [from, `--backup-location=${location}`]);
});

test("a copy of a stopped single member at another address → backs up to one timeline of its own", async (t) => {
  const { root, serve } = hostOf(t);
  const location = join(root, "backups");
  const at = async () => {
    const url = `http://127.0.0.1:${await freePort()}`;
    const urls = [`--listen-peer-urls=${url}`, `--initial-advertise-peer-urls=${url}`];
    return [...urls, `--initial-cluster=default=${url}`, `--backup-location=${location}`];
  };
  const original = await serve("original", await at());
  await original.says("created and verified a backup");
  await original.stop();
  copyData(join(root, "original"), join(root, "copy"));
  const flags = await at();
  for (const line of ["created and verified a backup", "scheduled backups started"]) {
    const copy = await serve("copy", flags);
    await copy.says(line);
    await put(copy, "test");
    await copy.stop();
  }
  assert.equal(readdirSync(location).length, 2);
  const restore = ["snapshot", "restore", `--from=${location}`, `--data-dir=${root}/restored`];
  assert.match((await utl(...restore)).output, /forked timelines/);
});

test("a stopped member's data at another address → exits, until `member update` confirms the move", async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 3 });
  t.after(() => cluster.dispose());
  const [first, moved] = [cluster.member(0), cluster.member(2)];
  await moved.stop();
  const url = `http://127.0.0.1:${await freePort()}`;
  const flags = [`--listen-peer-urls=${url}`, `--initial-advertise-peer-urls=${url}`];
  const refused = moved.launch(flags);
  assert.equal((await refused.exited).code, 1);
  const [, remedy = ""] = /may be a copy.*?`etcdctl (.*?)`/.exec(refused.log) ?? [];
  const updated = await ctl([`--endpoints=${first.clientUrl}`, ...remedy.split(" ")]);
  assert.match(updated.stdout, /updated/);
  await cluster.caughtUp([first, cluster.member(1)]);
  await moved.launch(flags).ready();
});
