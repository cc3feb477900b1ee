/**
 * Mishaps with directories, with real processes: a shared WAL directory, backups from before and
 * after a wipe, wrong permissions, and read-only, full and mounted file systems.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect } from "#client";
import { lockDirectory } from "#host";
import { freePort } from "../../support/harness/ports.ts";
import {
  holdfastCommand,
  run,
  type Server,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { copyData } from "../../support/harness/sparse-files.ts";

const { program, args: mainArgs } = holdfastCommand();
const holdfast = (...args: string[]) => run(program, [...mainArgs, ...args]);
const hasNamespaces =
  spawnSync("unshare", ["-rm", "mount", "-t", "tmpfs", "x", "/mnt"]).status === 0;
const inNamespace = { skip: hasNamespaces ? false : "user namespaces are not available" };

async function begin(t: TestContext, dataDirectory: string, ...flags: string[]): Promise<Server> {
  const server = await start("holdfast", { dataDirectory, flags });
  t.after(() => server.dispose());
  return server;
}

async function put(server: Server, ...keys: string[]): Promise<void> {
  const client = connect({ endpoints: [server.address] });
  for (const key of keys) await client.kv.put(key, "v");
  client.close();
}

async function serverFlags(): Promise<string[]> {
  const url = async () => `http://127.0.0.1:${await freePort()}`;
  const [client, peer] = [await url(), await url()];
  return [
    ...["--listen-client-urls", client, "--advertise-client-urls", client],
    ...["--listen-peer-urls", peer],
  ];
}

/** A stopped member with two keys, and a snapshot of it. Shared, so tests change only copies. */
let sample: Promise<{ data: string; snapshot: string }> | undefined;
function sampleMember(t: TestContext) {
  sample ??= (async () => {
    const root = temporaryDirectory("sample");
    const [data, snapshot] = [join(root, "data"), join(root, "snap.db")];
    const server = await begin(t, data);
    await put(server, "a", "b");
    const saved = await holdfast(
      "ctl",
      "--endpoints",
      server.address,
      "snapshot",
      "save",
      snapshot,
    );
    assert.equal(saved.code, 0, saved.stderr);
    await server.stop();
    return { data, snapshot };
  })();
  return sample;
}

/** Runs a shell script as root of a private mount namespace; `hf` is the program. */
function mounted(cwd: string, script: string) {
  const hf = `hf() { ${[program, ...mainArgs].map((word) => `'${word}'`).join(" ")} "$@"; }`;
  return run("unshare", ["-rm", "sh", "-ec", `${hf}\n${script}`], { cwd, deadlineMs: 120_000 });
}

function assertExplained(result: { code: number | null; stderr: string }, message: RegExp): void {
  assert.equal(result.code, 1, result.stderr);
  assert.match(result.stderr, message);
  assert.doesNotMatch(result.stderr, /"stack"|\n +at /);
}

test("directories: a second member on the same --wal-dir → refused, and the first keeps working", async (t) => {
  const root = temporaryDirectory("shared-wal");
  const wal = ["--wal-dir", join(root, "wal")];
  const first = await begin(t, join(root, "d1"), ...wal);
  const second = await holdfast("--data-dir", join(root, "d2"), ...wal, ...(await serverFlags()));
  assertExplained(second, new RegExp(`WAL directory .*wal is in use by process ${first.pid}:`));
  await put(first, "k");
  const entries = readdirSync(root, { recursive: true, withFileTypes: true });
  assert.ok(!entries.some((entry) => entry.isSocket()));
});

test("backups: a wiped member backs itself up → it warns, the old backups stay, the operator chooses", async (t) => {
  const root = temporaryDirectory("wiped");
  const [data, location] = [join(root, "data"), join(root, "backups")];
  const flags = [
    "--backup-location",
    location,
    "--backup-period",
    "200ms",
    "--backup-retention",
    "1s",
  ];
  const before = await begin(t, data, ...flags);
  await put(before, "a", "b", "c");
  await before.says(/_etcd_r4_/);
  const [directory = ""] = readdirSync(location);
  await assert.rejects(lockDirectory(join(location, directory)), /is in use by process/);
  await before.stop();
  assert.doesNotMatch(before.log, /started without the data/);
  const [old = ""] = directory.split("-");
  const files = readdirSync(join(location, directory));

  rmSync(data, { recursive: true });
  const after = await begin(t, data, ...flags);
  await after.says(new RegExp(`started without the data.*--incarnation ${old}`));
  await put(after, "d");
  await after.says(/_etcd_r2_/);
  await after.says("removed old backups");
  await after.stop();
  assert.deepEqual(readdirSync(join(location, directory)), files);

  const target = join(root, "restored");
  const restore = (...more: string[]) =>
    holdfast("utl", "snapshot", "restore", "--from", location, "--data-dir", target, ...more);
  const listing = new RegExp(
    `incarnation ${old}: .*revision 4,\\n +3 keys, [^]*revision 2,\\n +1 key,`,
  );
  assertExplained(await restore(), listing);
  assert.equal(existsSync(target), false);
  const automatic = ["--data-dir", target, "--initial-restore-from", location];
  assertExplained(await holdfast(...automatic, ...(await serverFlags())), /unrelated cluster/);
  const chosen = await restore("--incarnation", old);
  assert.equal(chosen.code, 0, chosen.stderr);
  assert.match(chosen.stderr, /discarding writes.*"writes":1,/);
  assert.match(chosen.stderr, /"msg":"restored snapshot".*"keys":3\}/);
});

test(
  "start: a file or directory that this user cannot use → its path, owner, mode and the remedy",
  inNamespace,
  async (t) => {
    const { data: original } = await sampleMember(t);
    const firstIn = (directory: string, suffix: string): string =>
      `${directory}/${readdirSync(join(original, directory)).find((name) => name.endsWith(suffix))}`;
    const failWith = async (
      name: string,
      spoil: (path: string) => void,
      remedy: string,
      verb: string[] = [],
    ) => {
      const data = join(temporaryDirectory("permissions"), "data");
      copyData(original, data);
      const path = join(data, name);
      spoil(path);
      // As an ordinary user who owns the test's files.
      const user = ["-U", "--map-user=1000", "--map-group=1000", program, ...mainArgs, ...verb];
      const result = await run("unshare", [...user, "--data-dir", data, ...(await serverFlags())]);
      chmodSync(path, 0o700);
      assertExplained(
        result,
        new RegExp(`permission denied; ${path} has owner .* mode .*${remedy}`),
      );
    };
    const agent = ["agent", "--bootstrap-expect=1", "--advertise-address=127.0.0.1"];
    await failWith("member", (path) => chmodSync(path, 0), "chmod", agent);
    // A member that was killed leaves this directory.
    await failWith("lock", (path) => mkdirSync(path, 0o400), "chmod u\\+rwX");
    for (const name of ["member", firstIn("member/store", ".mdb"), firstIn("member/wal", ".wal")]) {
      await failWith(name, (path) => chmodSync(path, 0o400), "chmod u\\+rwX");
    }
    const skip = process.getuid?.() !== 0 && "only root can give files away";
    await t.test("start: a file that another user owns → the error suggests chown", { skip }, () =>
      failWith("member/format", (path) => chownSync(path, 12_345, 12_345), "chown -R 1000"),
    );
  },
);

test(
  "start and restore: a read-only or full file system → its mount point and the remedy",
  inNamespace,
  async (t) => {
    const { data, snapshot } = await sampleMember(t);
    const root = temporaryDirectory("volumes");
    mkdirSync(join(root, "v"));
    const readOnly = /mounted at \S+\/v is read-only; mount it read-write/;
    const restore = `hf utl snapshot restore ${snapshot} --data-dir v`;
    const serve = `hf --data-dir v ${(await serverFlags()).join(" ")}`;
    const bind = `mount --bind ${data} v; mount -o remount,bind,ro v`;
    assertExplained(await mounted(root, `${bind}; ${serve}`), readOnly);
    assertExplained(await mounted(root, `mount -t tmpfs -o ro x v; ${restore}`), readOnly);
    const full = await mounted(root, `mount -t tmpfs -o size=32k x v; ${restore}`);
    assertExplained(full, /no space left on the file system mounted at \S+\/v .*; free up space/);
  },
);

test(
  "restore: data and WAL directories that are mount points → count as empty",
  inNamespace,
  async (t) => {
    const { snapshot } = await sampleMember(t);
    const volume = (path: string) =>
      `mkdir -p ${path}; mount -t tmpfs x ${path}; mkdir ${path}/lost+found`;
    const restore = `hf utl snapshot restore ${snapshot}`;
    const { code, stdout, stderr } = await mounted(
      temporaryDirectory("mounts"),
      `${volume("d")}; ${volume("w")}; ${volume("e/member/wal")}
    ${restore} --data-dir d --wal-dir w
    # This one fails after it has begun to write, and must clean up around the mount point.
    if ${restore} --data-dir e --bump-revision 9007199254740991 --mark-compacted; then exit 9; fi
    ${restore} --data-dir e
    echo w/* e/member/wal/*`,
    );
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^w\/\S+\.wal w\/lost\+found e\S+\.wal e\S+\/lost\+found\n$/);
  },
);

test(
  "disaster recover: a WAL directory that is a mount point → recovered, the old WAL kept in it",
  inNamespace,
  async (t) => {
    const { snapshot } = await sampleMember(t);
    const cluster = "default=http://localhost:2380,b=http://localhost:1,c=http://localhost:2";
    const { code, stdout, stderr } = await mounted(
      temporaryDirectory("recover"),
      `mkdir w disk disk/lost+found; mount --bind disk w
    hf utl snapshot restore ${snapshot} --data-dir d --wal-dir w --initial-cluster ${cluster}
    hf disaster recover d --wal-dir w --yes
    echo w/* w/before-disaster-*/*`,
    );
    assert.equal(code, 0, stderr);
    assert.match(stdout, /keys +2\b/);
    assert.match(stdout, /^w\/\S+\.wal w\/before-disaster-\w+ w\/lost\+found w\/before\S+\.wal$/m);
  },
);
