/** Tests of hashkv, defrag and migrate, and of help, version and argument checks. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { snapshotOfView, openLmdbBackend, storeFileOf } from "#backend";
import { openDataDirectory, pathsOf } from "#datadir";
import { hostDisk, lockDirectory } from "#host";
import { openStore } from "#mvcc";
import { runUtl } from "./registry.ts";
import { withStoreCopy } from "./store-copy.ts";

async function utl(...args: string[]) {
  let stdout = "";
  let stderr = "";
  const code = await runUtl(args, {
    stdout: (text) => void (stdout += text),
    stderr: (text) => void (stderr += text),
  });
  return { code, stdout, stderr };
}

const yieldToLoop = (): Promise<void> => Promise.resolve();

/** Creates a data directory with 40 revisions, compacted at 15, and a snapshot of it. */
async function makeStore(t: TestContext) {
  const root = mkdtempSync(join(tmpdir(), "holdfast-utl-"));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const data = join(root, "data");
  const paths = await openDataDirectory(hostDisk, data);
  const backend = await openLmdbBackend({ directory: paths.store });
  const store = await openStore(backend, { yieldToLoop });
  for (let count = 0; count < 39; count += 1) {
    const tx = store.begin();
    tx.put(`k${count % 5}`, Buffer.alloc(2_000, count), 0n);
    tx.end();
  }
  store.compact(15);
  while (store.compactStep(100));
  backend.put("cluster", Buffer.from("clusterVersion"), Buffer.from("3.7.0"));
  backend.setApplied({ index: 50, term: 2 });
  const hashes = [await store.hashKv(0), await store.hashKv(20)];
  const source = await snapshotOfView(backend.openReadView(), yieldToLoop);
  const snapshot = join(root, "snap.db");
  const file = await hostDisk.open(snapshot, "create");
  let offset = 0;
  for await (const chunk of source.read(0)) {
    await file.write(chunk, offset);
    offset += chunk.length;
  }
  await file.close();
  source.close();
  await backend.close();
  return { data, snapshot, hashes };
}

test("utl hashkv: prints the store's hash for a snapshot or a data directory, in all formats (UT-05)", async (t) => {
  const { data, snapshot, hashes } = await makeStore(t);
  for (const path of [data, snapshot]) {
    for (const [at, revision] of [
      [0, []],
      [1, ["--rev", "20"]],
    ] as const) {
      const found = await utl("hashkv", path, ...revision, "-w", "json");
      const { hash, hashRevision, compactRevision } = JSON.parse(found.stdout);
      assert.deepEqual({ hash, hashRevision, compactRevision }, hashes[at], path);
    }
  }
  const [newest] = hashes;
  assert.ok(typeof newest === "object");
  const { hash } = newest;
  assert.equal((await utl("hashkv", snapshot)).stdout, `${hash}, 40, 15\n`);
  const fields = `"Hash" : ${hash}\n"Hash revision" : 40\n"Compact revision" : 15\n`;
  assert.equal((await utl("hashkv", snapshot, "-w", "fields")).stdout, fields);
  const table = (await utl("hashkv", snapshot, "-w", "table")).stdout;
  assert.match(table, /\| +HASH +\| HASH REVISION \| COMPACT REVISION \|/);
  assert.equal((await utl("hashkv", snapshot, "-w", "protobuf")).code, 3);
});

test("utl hashkv: an unavailable revision or invalid argument prints only an error (UT-05)", async (t) => {
  const { data, snapshot } = await makeStore(t);
  const cases: [string[], string][] = [
    [[snapshot, "--rev", "14"], "mvcc: required revision has been compacted"],
    [[data, "--rev", "41"], "mvcc: required revision is a future revision"],
    [[], "accepts 1 arg(s), received 0"],
    [
      [snapshot, "--rev", "-1"],
      'invalid argument "-1" for "--rev" flag: expected a non-negative integer',
    ],
  ];
  for (const [args, message] of cases) {
    const { code, stdout, stderr } = await utl("hashkv", ...args);
    assert.deepEqual([code, stdout, stderr], [1, "", `Error: ${message}\n`]);
  }
  assert.match((await utl("hashkv", "/no/such")).stderr, /no such file or directory/);
});

test("utl defrag: shrinks the store and keeps its hash (UT-01)", async (t) => {
  const { data, hashes } = await makeStore(t);
  const answer = await utl("defrag", "--data-dir", data);
  assert.equal(answer.code, 0, answer.stderr);
  const diff = /"current-db-size-bytes-diff":(-?\d+)/.exec(answer.stderr)?.[1];
  assert.ok(Number(diff) < 0, answer.stderr);
  const found = JSON.parse((await utl("hashkv", data, "-w", "json")).stdout);
  assert.equal(found.hash, (hashes[0] as { hash: number }).hash);
});

test("utl defrag: a corrupt record leaves the store as it was, and the error says what to do (UT-01)", async (t) => {
  const { data } = await makeStore(t);
  const file = join(data, "member/store/data-000001.mdb");
  const bytes = readFileSync(file);
  bytes[bytes.indexOf(Buffer.alloc(2_000, 38)) + 100] = 0;
  writeFileSync(file, bytes);
  const { code, stderr } = await utl("defrag", "--data-dir", data);
  assert.equal(code, 1);
  assert.match(stderr, /corrupt record .*start the member, and follow .*one-member\.md/);
  assert.ok(readFileSync(file).equals(bytes));
});

test("utl snapshot status and hashkv: a copy of member/snap/db → as for a snapshot, and nothing is written beside it", async (t) => {
  const { data, snapshot } = await makeStore(t);
  const backups = `${data}.backups`;
  const copy = join(backups, "db");
  mkdirSync(backups);
  writeFileSync(copy, readFileSync(storeFileOf(pathsOf(data).store, 1)), { mode: 0o400 });
  // Root can write to a read-only directory, but a write would show in these times.
  const changeTimes = () => [backups, copy].map((path) => statSync(path, { bigint: true }).ctimeNs);
  const before = changeTimes();
  const { revision, totalKey } = JSON.parse(
    (await utl("snapshot", "status", copy, "-w", "json")).stdout,
  );
  assert.deepEqual([revision, totalKey], [40, 5]);
  assert.deepEqual(await utl("hashkv", copy), await utl("hashkv", snapshot));
  assert.deepEqual(changeTimes(), before);
});

test("utl snapshot status: the member commits while member/snap/db is copied → an error, unless the copy is whole", async (t) => {
  const { data } = await makeStore(t);
  const { store: directory } = pathsOf(data);
  const backend = await openLmdbBackend({ directory });
  const store = await openStore(backend, { yieldToLoop });
  const files: Buffer[] = [];
  for (let commit = 0; commit < 8; commit += 1) {
    store.compact(store.currentRevision);
    while (store.compactStep(100));
    for (let count = 0; count < 100; count += 1) {
      const tx = store.begin();
      tx.put(`k${count % 50}`, Buffer.alloc(500, commit), 0n);
      tx.end();
    }
    backend.setApplied({ index: 100 + commit, term: 2 });
    await backend.commit();
    files.push(readFileSync(storeFileOf(directory, 1)));
  }
  await backend.close();
  const statusOf = (...parts: Buffer[]) => {
    writeFileSync(`${data}.copy`, Buffer.concat(parts));
    return utl("snapshot", "status", `${data}.copy`);
  };
  const [first, last] = [files[3], files[7]];
  const whole = await statusOf(first);
  assert.equal(whole.code, 0, whole.stderr);
  let torn = 0;
  for (let quarter = 1; quarter < 4; quarter += 1) {
    const at = (first.length * quarter) / 4;
    const status = await statusOf(first.subarray(0, at), last.subarray(at));
    if (status.code === 0) assert.deepEqual(status, whole);
    else assert.match(status.stderr, /data\.copy is corrupt, or torn because its member wrote/);
    torn += Number(status.code !== 0);
  }
  assert.ok(torn > 0);
  assert.match((await statusOf(first.subarray(0, 40_960))).stderr, /is corrupt, or torn/);
});

test("utl rehearse: a store file of Holdfast is refused", async (t) => {
  const file = join((await makeStore(t)).data, "member/store/data-000001.mdb");
  const { code, stderr } = await utl("rehearse", "--data-dir", file);
  assert.equal(code, 1);
  assert.match(stderr, /is a Holdfast store already, so there is nothing to migrate/);
});

test("utl: a snapshot in a pipe is refused with advice (UT-02, UT-05)", async (t) => {
  const { data, snapshot } = await makeStore(t);
  const pipe = `${snapshot}.pipe`;
  execFileSync("mkfifo", [pipe]);
  for (const command of [
    ["snapshot", "restore", "--data-dir", `${data}.restored`],
    ["snapshot", "status"],
    ["hashkv"],
  ]) {
    const { code, stderr } = await utl(...command, pipe);
    assert.equal(code, 1);
    assert.match(stderr, /\.pipe is a pipe; save the snapshot to a file/);
  }
});

/** Regression: after `sudo holdfast utl defrag`, the service got EACCES on its own store. */
test("utl: run as root, hashkv and defrag leave all files owned by the member's user (UT-01, UT-05)", {
  skip: process.getuid?.() === 0 ? false : "only root can give files away",
}, async (t) => {
  const { data } = await makeStore(t);
  const all = (): string[] => ["", ...readdirSync(data, { recursive: true, encoding: "utf8" })];
  for (const path of all()) chownSync(join(data, path), 12_345, 54_321);
  for (const args of [
    ["hashkv", data],
    ["defrag", "--data-dir", data],
  ]) {
    assert.equal((await utl(...args)).code, 0);
    for (const path of all()) {
      const { uid, gid } = statSync(join(data, path));
      assert.deepEqual([uid, gid], [12_345, 54_321], `${args[0]}: ${path}`);
    }
  }
});

test("utl: a data directory that is in use, missing or empty is refused (UT-00, UT-01)", async (t) => {
  const { data } = await makeStore(t);
  const lock = await lockDirectory(data);
  const held = await utl("--timeout", "0", "defrag", "--data-dir", data);
  await lock.release();
  assert.equal(held.code, 1);
  assert.match(held.stderr, /Error: Failed to defragment etcd data\[.*data\] \(.*use/);
  assert.match((await utl("defrag", "--data-dir", "/no/such")).stderr, /has no member/);
  const empty = join(data, "empty");
  mkdirSync(join(empty, "member"), { recursive: true });
  assert.match((await utl("hashkv", empty)).stderr, /no member's data in/);
  const missing = await utl("defrag");
  assert.deepEqual(
    [missing.code, missing.stderr.split("\n")[0]],
    [1, 'Error: required flag(s) "data-dir" not set'],
  );
});

test("utl migrate: gives etcdutl's errors, and says how to change the version (UT-06)", async (t) => {
  const { data } = await makeStore(t);
  const migrate = (version: string) =>
    utl("migrate", "--data-dir", data, "--target-version", version, "--force");
  const same = await migrate("3.7");
  assert.equal(same.code, 0);
  assert.match(same.stderr, /"msg":"storage version up-to-date","storage-version":"3\.7"/);
  const cases: [string, number, RegExp][] = [
    ["abc", 128, /^Error: wrong target version format, expected "X\.Y", got "abc"\n$/],
    ["3.6.0", 128, /^Error: wrong target version format, expected "X\.Y", got "3\.6\.0"\n$/],
    ["3.a", 128, /^Error: failed to parse target version: "a" is not a whole number\n$/],
    ["3.4", 128, /^Error: target version "3\.4" not supported\. Minimal "3\.5"\n$/],
    ["3.6", 1, /storage version is 3\.7, wanted 3\.6: .* etcdctl downgrade enable 3\.6/],
    ["3.8", 1, /storage version is 3\.7, wanted 3\.8: .* rises automatically/],
  ];
  for (const [version, code, message] of cases) {
    const answer = await migrate(version);
    assert.equal(answer.code, code, version);
    assert.match(answer.stderr, message);
  }
});

test("utl: prints its version, help with examples, and completion for each shell (UT-07)", async () => {
  assert.equal((await utl("version")).stdout, "etcdutl version: 3.7.1\nAPI version: 3.7\n");
  for (const command of ["snapshot status", "snapshot restore", "defrag", "hashkv", "migrate"]) {
    const help = await utl(...command.split(" "), "--help");
    assert.equal(help.code, 0);
    assert.match(help.stdout, new RegExp(`Examples:\n  # .*\n  etcdutl ${command} `));
  }
  for (const shell of ["bash", "zsh", "fish", "powershell"]) {
    const { code, stdout } = await utl("completion", shell);
    assert.equal(code, 0);
    for (const word of ["hashkv", "restore", "to-revision"]) {
      assert.ok(stdout.includes(word), `${shell}: ${word}`);
    }
  }
  assert.equal((await utl("completion", "csh")).code, 1);
});

test("utl snapshot restore: invalid use of --from and its options is refused", async () => {
  const restore = (...args: string[]) => utl("snapshot", "restore", ...args);
  const cases: [string[], number, RegExp][] = [
    [["--to-revision", "5"], 128, /--to-revision and --to-time need --from/],
    [["--from", "/b", "--to-revision", "5", "--to-time", "x"], 128, /not both/],
    [["--from", "/b", "snap.db"], 128, /takes no file with --from/],
    [["--from", "/b", "--to-time", "yesterday"], 1, /a time such as 2026-11-21T15:04:05Z/],
    [["--from", "/no/such"], 1, /backup location \/no\/such does not exist/],
    [["--from", tmpdir(), "--to-revision", "x"], 1, /expected a non-negative integer/],
  ];
  for (const [args, code, message] of cases) {
    const answer = await restore(...args);
    assert.equal(answer.code, code, answer.stderr);
    assert.match(answer.stderr, message);
  }
});

test("withStoreCopy: a store in use → copied between commits, or refused", async (t) => {
  const { data } = await makeStore(t);
  const lock = await lockDirectory(data);
  t.after(() => lock.release());
  const store = storeFileOf(pathsOf(data).store, 1);
  const parent = join(data, "..", "backups");
  const copy = () => withStoreCopy(data, join(parent, "new"), async (path) => readFileSync(path));
  assert.ok((await copy()).equals(readFileSync(store)));
  // Changes the meta page in every iteration of the event loop.
  let commits = 0;
  const commit = (): void => {
    commits += 1;
    writeFileSync(store, String(commits), { flag: "r+" });
    next = setImmediate(commit);
  };
  let next = setImmediate(commit);
  const refused = copy().finally(() => clearImmediate(next));
  await assert.rejects(refused, /changes faster than it can be copied/);
  assert.deepEqual(readdirSync(parent), []);
});
