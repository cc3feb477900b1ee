import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  chownSync,
  existsSync,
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
import { constants, gzipSync, zstdCompressSync } from "node:zlib";
import { snapshotOfView, openLmdbBackend } from "#backend";
import { MemoryBackend } from "#fakes/memory-backend";
import { formatId, settleCompat } from "#datadir";
import { hostDisk } from "#host";
import { readWal } from "#wal";
import { AlarmType, encodeAlarmMember, marshal, marshalKeyValue } from "#wire";
import { runUtl } from "./registry.ts";

async function utl(...args: string[]) {
  let stdout = "";
  let stderr = "";
  const code = await runUtl(args, {
    stdout: (text) => void (stdout += text),
    stderr: (text) => void (stderr += text),
  });
  return { code, stdout, stderr };
}

function directoryOf(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), "holdfast-utl-"));
  t.after(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

/** Writes a snapshot of a small store, without a checksum. */
async function snapshotAt(path: string, addRows?: (backend: MemoryBackend) => void): Promise<void> {
  const backend = new MemoryBackend();
  addRows?.(backend);
  for (let main = 2; main < 30; main += 1) {
    const key = Buffer.alloc(17, "_");
    key.writeBigUInt64BE(BigInt(main), 0);
    key.writeBigUInt64BE(0n, 9);
    const value = Buffer.from("v");
    const pair = {
      key: "k",
      createRevision: 2,
      modRevision: main,
      version: main - 1,
      value,
      lease: 0n,
    };
    backend.put("key", key, marshalKeyValue(pair));
  }
  backend.put("members", Buffer.from("5"), Buffer.from('{"id":5,"peerURLs":["http://h:1"]}'));
  backend.put("members_removed", Buffer.from("6"), Buffer.from("removed"));
  backend.put("cluster", Buffer.from("clusterVersion"), Buffer.from("3.6.0"));
  backend.setApplied({ index: 999, term: 44 });
  await backend.commit();
  const snapshot = await snapshotOfView(backend.openReadView(), () => Promise.resolve());
  const chunks: Buffer[] = [];
  for await (const chunk of snapshot.read(0)) chunks.push(chunk);
  writeFileSync(path, Buffer.concat(chunks));
}

test("utl: snapshot status prints simple, json, fields and table, refuses others (UT-00, UT-02)", async (t) => {
  const path = join(directoryOf(t), "s.db");
  await snapshotAt(path);
  const json = await utl("snapshot", "status", path, "-w", "json");
  const status = JSON.parse(json.stdout) as Record<string, unknown>;
  assert.deepEqual(Object.keys(status), ["hash", "revision", "totalKey", "totalSize", "version"]);
  assert.equal(status["revision"], 29);
  assert.equal(status["totalKey"], 1, "live keys, whatever else is in the file");
  assert.equal(status["version"], "3.6.0");
  const hash = (status["hash"] as number).toString(16);
  const simple = await utl("snapshot", "status", path);
  assert.equal(simple.stdout, `${hash}, 29, 1, 57 kB, 3.6.0\n`);
  const table = await utl("--write-out=table", "snapshot", "status", path);
  assert.match(table.stdout, /^\+[-+]+\+\n\|\s+HASH\s+\| REVISION \|.*VERSION \|\n\+-/);
  const fields = await utl("snapshot", "status", path, "--write-out", "fields");
  assert.match(fields.stdout, /^"Hash" : \d+\n"Revision" : 29\n"Keys" : 1\n/);
  assert.equal((await utl("snapshot", "status", path, "-w", "xml")).code, 3);
});

test("utl: invalid arguments get etcdutl's messages and exit codes (UT-00, UT-03)", async (t) => {
  const directory = directoryOf(t);
  const path = join(directory, "s.db");
  await snapshotAt(path);
  const out = join(directory, "out");
  const restore = (...args: string[]) =>
    utl("snapshot", "restore", path, "--data-dir", out, "--skip-hash-check", ...args);
  const cases: [ReturnType<typeof utl>, number, string][] = [
    [utl("snapshot", "status"), 128, "snapshot status requires exactly one argument"],
    [utl("snapshot", "restore"), 128, "snapshot restore requires exactly one argument"],
    [utl("snapshot", "restore", "a", "b"), 128, "snapshot restore requires exactly one argument"],
    [utl("snapshot", "status", "/no/file"), 1, "stat /no/file: no such file or directory"],
    [restore("--bump-revision", "5"), 128, "--mark-compacted required if --revision-bump > 0"],
    [restore("--mark-compacted"), 128, "--mark-compacted required if --revision-bump > 0"],
    [
      restore("--name", "x"),
      1,
      `couldn't find local name "x" in the initial cluster configuration`,
    ],
    [
      restore("--initial-advertise-peer-urls", "http://h:1"),
      1,
      "--initial-cluster has default=http://localhost:2380 but missing from " +
        "--initial-advertise-peer-urls=http://h:1",
    ],
    [
      restore("--initial-cluster", "x"),
      1,
      "URL scheme must be http, https, unix, or unixs: x is not name=url",
    ],
    [
      restore("--initial-cluster", "default=http://h"),
      1,
      'URL address does not have the form "host:port": http://h',
    ],
    [
      restore("--initial-cluster", "default=http://h:1/p"),
      1,
      "URL must not contain a path: http://h:1/p",
    ],
    [
      restore("--initial-cluster", "a=http://h:1,default=http://h:1"),
      1,
      "initial cluster a=http://h:1,default=http://h:1 has duplicate url",
    ],
  ];
  for (const [running, code, message] of cases) {
    const answer = await running;
    assert.equal(answer.stderr, `Error: ${message}\n`);
    assert.equal(answer.code, code, message);
  }
  assert.equal(existsSync(out), false);
  assert.match((await restore("--wrong")).stderr, /unknown flag: --wrong/);
  assert.equal((await utl("snapshot", "save", "x")).code, 128);
  mkdirSync(out);
  writeFileSync(join(out, "f"), "");
  assert.match((await restore()).stderr, /data-dir ".*out" not empty or could not be read/);
  rmSync(out, { recursive: true });
  mkdirSync(join(directory, "wal"));
  writeFileSync(join(directory, "wal", "0.wal"), "");
  const used = await restore("--wal-dir", join(directory, "wal"));
  assert.match(used.stderr, /Error: wal-dir ".*wal" exists/);
});

test("utl snapshot restore: creates a store and WAL at the bootstrap index, with only the new members (UT-04, RA-06, ID-05)", async (t) => {
  const directory = directoryOf(t);
  const path = join(directory, "s.db");
  await snapshotAt(path);
  const out = join(directory, "out");
  const wal = join(directory, "elsewhere", "wal");
  const answer = await utl(
    ...["snapshot", "restore", path, "--data-dir", out, "--wal-dir", wal, "--skip-hash-check=true"],
    ...["--initial-cluster", "b=http://h:2,a=http://h:1,b=http://h:3", "--name", "b"],
    ...["--initial-advertise-peer-urls", "http://h:3,http://h:2", "--initial-cluster-token", "t"],
    ...["--initial-memory-map-size", "0", "--bump-revision", "0"],
  );
  assert.equal(answer.code, 0, answer.stderr);
  assert.match(answer.stderr, /"msg":"restoring snapshot".*\n.*"added member"/);
  const reader = await readWal(hostDisk, wal, { index: 2, term: 1 }, 0);
  await reader.drain();
  const snapshot = reader.snapshots.at(-1);
  const ids = snapshot?.confState?.voters ?? [];
  assert.equal(ids.length, 2);
  assert.deepEqual([snapshot?.index, snapshot?.term], [2, 1]);
  assert.deepEqual(reader.hardState, { term: 1, vote: ids[0], commit: 2 });
  // The log starts after index 2, so a new follower must get a snapshot, not just entries.
  assert.equal(reader.terms.baseIndex, 2);
  const backend = await openLmdbBackend({ directory: join(out, "member", "store") });
  try {
    assert.deepEqual(backend.applied, { index: 2, term: 1 });
    const rows = backend.scan("members", Buffer.alloc(0), undefined, 10);
    const keys = rows.map(({ key }) => key.toString());
    assert.deepEqual(keys, ids.map(formatId).sort());
    assert.ok(rows.some(({ value }) => value.toString().includes('["http://h:2","http://h:3"]')));
    assert.equal(backend.storedRows("members_removed"), 0);
    const cluster = backend.scan("cluster", Buffer.alloc(0), undefined, 10);
    assert.deepEqual(
      cluster.map(({ key }) => key.toString()),
      ["ancestry", "lineage", "lineage-head"],
    );
    assert.equal(backend.storedRows("key"), 28);
    const voters = backend.get("meta", Buffer.from("confState"))?.toString();
    assert.equal(voters, `{"voters":[${ids.join(",")}],"auto_leave":false}`);
  } finally {
    await backend.close();
  }
});

test("utl snapshot restore: accepts switches before the file and a trailing comma, as etcdutl does (UT-03)", async (t) => {
  const root = directoryOf(t);
  const path = join(root, "s.db");
  await snapshotAt(path);
  const restore = async (to: string, ...args: string[]): Promise<string> => {
    const where = ["--data-dir", join(root, to)];
    const { code, stderr } = await utl("snapshot", "restore", ...args, path, ...where);
    return `${code} ${/^Error.*/m.exec(stderr)?.[0] ?? ""}`;
  };
  const cluster = ["--initial-cluster", "default=http://localhost:2380,"];
  assert.equal(await restore("a", ...cluster, "--skip-hash-check"), "0 ");
  const bump = ["--bump-revision", "1000", "--mark-compacted"];
  assert.equal(await restore("b", "--skip-hash-check=true", ...bump), "0 ");
  assert.match(await restore("c", "--skip-hash-check=false"), /^1 Error: snapshot missing hash/);
  assert.match(await restore("d", "--skip-hash-check=yes"), /^1 Error: invalid argument "yes"/);
});

/** Regression: after `sudo holdfast utl snapshot restore`, the service got EACCES on its data. */
test("utl snapshot restore: run as root, gives the files to the owner of the target directory (UT-03)", {
  skip: process.getuid?.() === 0 ? false : "only root can give files away",
}, async (t) => {
  const root = directoryOf(t);
  const path = join(root, "s.db");
  await snapshotAt(path);
  const home = join(root, "home");
  for (const made of [home, join(home, "empty")]) {
    mkdirSync(made);
    chownSync(made, 12_345, 54_321);
  }
  for (const name of ["empty", "new"]) {
    const where = ["--data-dir", join(home, name), "--wal-dir", join(home, `${name}-wal`)];
    const { code } = await utl("snapshot", "restore", path, "--skip-hash-check", ...where);
    assert.equal(code, 0);
  }
  for (const name of readdirSync(home, { recursive: true, encoding: "utf8" })) {
    const { uid, gid } = statSync(join(home, name));
    assert.deepEqual([uid, gid], [12_345, 54_321], name);
  }
});

/** Regression: only restore verified the checksum, when it is too late for another snapshot. */
test("utl: snapshot status, bbolt check and hashkv refuse a file with a wrong checksum", async (t) => {
  const path = join(directoryOf(t), "s.db");
  await snapshotAt(path);
  const bytes = readFileSync(path);
  const checksum = createHash("sha256").update(bytes).digest();
  bytes[bytes.indexOf("3.6.0")] = 0x34;
  writeFileSync(path, Buffer.concat([bytes, checksum]));
  for (const command of ["snapshot status", "bbolt check", "hashkv"]) {
    const { code, stderr } = await utl(...command.split(" "), path);
    assert.deepEqual([code, /checksum/.test(stderr)], [1, true], command);
  }
});

/** A snapshot with its checksum. */
async function snapshotBytes(directory: string): Promise<Buffer> {
  const path = join(directory, "snapshot.db");
  await snapshotAt(path);
  const snapshot = readFileSync(path);
  return Buffer.concat([snapshot, createHash("sha256").update(snapshot).digest()]);
}

test("utl snapshot restore: a gzip or zstd file restores the same member as the plain file", async (t) => {
  const directory = directoryOf(t);
  const plain = await snapshotBytes(directory);
  const clusterIds = new Set<string | undefined>();
  for (const [name, bytes] of Object.entries({
    plain,
    gzip: gzipSync(plain),
    zstd: zstdCompressSync(plain),
    frames: Buffer.concat(
      [plain.subarray(0, 100), plain.subarray(100, 5_000), plain.subarray(5_000)].flatMap(
        (part, index) => [
          // pzstd writes a skippable frame like this before each data frame.
          Buffer.from("502a4d180400000000000000", "hex"),
          zstdCompressSync(part, { params: { [constants.ZSTD_c_checksumFlag]: index % 2 } }),
        ],
      ),
    ),
  })) {
    const [path, out] = [join(directory, name), join(directory, `${name}.etcd`)];
    writeFileSync(path, bytes);
    const { code, stderr } = await utl("snapshot", "restore", path, "--data-dir", out);
    assert.equal(code, 0, stderr);
    assert.match(stderr, /"revision":1000000029,"keys":1/);
    assert.equal(existsSync(join(out, "restore.scratch")), false);
    clusterIds.add(/"cluster-id":"(\w+)"/.exec(stderr)?.[1]);
  }
  assert.equal(clusterIds.size, 1);
});

test("utl snapshot restore: says what an input is if it is not a snapshot, and creates nothing", async (t) => {
  const directory = directoryOf(t);
  const plain = await snapshotBytes(directory);
  const at = (name: string, bytes: Buffer | string): string => {
    mkdirSync(join(directory, name, ".."), { recursive: true });
    writeFileSync(join(directory, name), bytes);
    return join(directory, name);
  };
  const tar = Buffer.alloc(1024);
  tar.write("ustar", 257);
  const backup = "2026-11-21T15:04:05.123Z_etcd_r29_i999.db";
  at(`backups/a-b/${backup}`, plain);
  at(`packed/a-b/${backup}`, plain);
  at(`packed/a-b/${backup.replace("15:04", "15:19")}.gz`, gzipSync(plain));
  at("etcd/member/snap/db", plain);
  const store = await openLmdbBackend({ directory: at("own/member/store/x", "").slice(0, -2) });
  await store.close();
  const rows: [string[], RegExp][] = [
    [[at("s.xz", Buffer.from("fd377a585a0000", "hex"))], /compressed with xz; .*`xz -d`/],
    [[at("s.zip", "PK\x03\x04"), "--skip-hash-check"], /it is a zip archive/],
    [[at("s.tgz", gzipSync(tar))], /s\.tgz \(decompressed\) is not a snapshot: .* tar archive/],
    [
      [at("cut.gz", gzipSync(plain).subarray(0, 99))],
      /cannot decompress .*cut\.gz: unexpected end/,
    ],
    [[at("cut.zst", zstdCompressSync(plain).subarray(0, 99))], /cannot decompress .*cut\.zst/],
    [[at("0.wal", "\x04 and a record")], /it is a WAL segment/],
    [[join(directory, "own/member/store/data-000001.mdb"), "--skip-hash-check"], /store is empty/],
    [[join(directory, "own")], /it is a Holdfast data directory/],
    [[join(directory, "etcd")], /it is an etcd data directory/],
    [[join(directory, "backups")], /directory of scheduled backups; .*--from/],
    [[join(directory, "etcd/member")], /it is a directory, and holds no scheduled backups/],
    [["--from", at("s.db", plain)], /s\.db is a file; .* without --from/],
    [["--from", join(directory, "packed")], /\.db\.gz is compressed, and newer than every other/],
  ];
  const out = join(directory, "out");
  for (const [input, message] of rows) {
    const { code, stderr } = await utl("snapshot", "restore", ...input, "--data-dir", out);
    assert.equal(code, 1, stderr);
    assert.match(stderr, message);
    assert.doesNotMatch(stderr, /corrupt/);
    assert.equal(existsSync(out), false, stderr);
  }
  const status = await utl("snapshot", "status", at("s.gz", gzipSync(plain)));
  assert.deepEqual(status, await utl("snapshot", "status", at("s.db", plain)));
  assert.equal(status.code, 0, status.stderr);
  const own = await utl("bbolt", "buckets", join(directory, "own/member/store/data-000001.mdb"));
  assert.match(own.stderr, /it is the LMDB store/);
});

test("utl snapshot restore: drops and logs the old cluster's alarms", async (t) => {
  const directory = directoryOf(t);
  const [path, out] = [join(directory, "s.db"), join(directory, "out")];
  await snapshotAt(path, (backend) => {
    for (const alarm of [AlarmType.NOSPACE, AlarmType.CORRUPT]) {
      backend.put("alarm", marshal(encodeAlarmMember, { memberId: 5n, alarm }), Buffer.alloc(0));
    }
  });
  const { stderr } = await utl("snapshot", "restore", path, "--data-dir", out, "--skip-hash-check");
  assert.match(stderr, /dropped an alarm.*"NOSPACE".*\n.*dropped an alarm.*"CORRUPT"/);
  const backend = await openLmdbBackend({ directory: join(out, "member", "store") });
  const rows = backend.storedRows("alarm");
  await backend.close();
  assert.equal(rows, 0);
});

test("utl snapshot restore: keeps the compatibility version of a Holdfast snapshot, but not of an etcd one", async (t) => {
  const directory = directoryOf(t);
  for (const isHoldfast of [true, false]) {
    const [path, out] = [join(directory, "s.db"), join(directory, String(isHoldfast))];
    await snapshotAt(path, (backend) => {
      if (isHoldfast) backend.put("cluster", Buffer.from("incarnation"), Buffer.alloc(16, "a"));
    });
    await utl("snapshot", "restore", path, "--data-dir", out, "--skip-hash-check");
    assert.equal(await settleCompat(hostDisk, out, undefined), isHoldfast ? 6 : undefined);
  }
});

test("utl snapshot restore: a data directory that begins with ~ → a warning names the real path", async (t) => {
  const before = process.cwd();
  process.chdir(directoryOf(t));
  try {
    await snapshotAt("s.db");
    const answer = await utl("snapshot", "restore", "s.db", "--data-dir=~/r", "--skip-hash-check");
    assert.equal(answer.code, 0, answer.stderr);
    assert.ok(answer.stderr.includes(`the path in use is ${process.cwd()}/~/r"`), answer.stderr);
  } finally {
    process.chdir(before);
  }
});
