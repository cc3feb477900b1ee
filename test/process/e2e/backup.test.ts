/**
 * Scheduled backups of real processes: a restore must reproduce the cluster's state, whatever
 * happened to the member or the backup disk. BACKUP_RUNS sets how many restores are compared.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { Prng } from "#base";
import { runUtl } from "#utl";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { FrozenDisk } from "../../support/harness/frozen-disk.ts";
import { randomRuns, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import {
  atExit,
  http,
  poll,
  run,
  type Server,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const RUNS = Number(process.env["BACKUP_RUNS"] ?? randomRuns(3, 100));
const KILLS = randomRuns(1, 20);
/** Limit on the writes between two kills, so that the store does not grow while the test waits. */
const RUN_WRITES = 1_000;
/** Timeout for a start and two snapshots on a busy machine. */
const RUN_MS_MAX = 60_000;
/** Roughly how long a snapshot of a small store takes. */
const SNAPSHOT_MS = 600;
const SNAPSHOT_PART = "/image.part";
const prng = new Prng(Number(process.env["SEED"] ?? "1"));

interface Hash {
  readonly hash: number;
  readonly hashRevision: number;
  readonly compactRevision: number;
}

async function utl(...args: string[]) {
  let stdout = "";
  let stderr = "";
  const code = await runUtl(args, {
    stdout: (text) => void (stdout += text),
    stderr: (text) => void (stderr += text),
  });
  return { code, stdout, stderr };
}

async function restored(directory: string, ...args: string[]): Promise<Hash> {
  rmSync(directory, { recursive: true, force: true });
  const restore = ["snapshot", "restore", "--data-dir", directory, ...args];
  const answer = await utl(...restore);
  assert.equal(answer.code, 0, answer.stderr);
  const found = await utl("hashkv", directory, "-w", "json");
  return JSON.parse(found.stdout) as Hash;
}

async function hashOf(address: string, revision: number): Promise<Hash> {
  const client = new TestClient(address);
  const { hash, hashRevision, compactRevision } = await client.must(METHODS.hashKv, {
    revision: BigInt(revision),
  });
  client.close();
  return {
    hash: Number(hash),
    hashRevision: Number(hashRevision),
    compactRevision: Number(compactRevision),
  };
}

/** The backup files under a backup location. */
function filesIn(location: string): string[] {
  if (!existsSync(location)) return [];
  return readdirSync(location).flatMap((name) =>
    readdirSync(join(location, name))
      .filter((file) => file !== "lock" && !file.includes("_lineage_"))
      .map((file) => join(location, name, file)),
  );
}

function revisionsOf(location: string, kind: "etcd" | "log"): number[] {
  const pattern = new RegExp(`_${kind}_r(\\d+)_`);
  return filesIn(location)
    .flatMap((path) => pattern.exec(path)?.[1] ?? [])
    .map(Number);
}

function revisionOf(path: string): number {
  return Number(/_r(\d+)_/.exec(path)?.[1] ?? 0);
}

/** Run after each test, the last one first. */
const disposals: (() => Promise<void> | void)[] = [];

/** Writes until stopped or `countMax` is reached. `stop` also reports how many writes failed. */
function load(address: string, from = 0, countMax = Number.POSITIVE_INFINITY) {
  const client = new TestClient(address);
  let isStopped = false;
  let revision = 0;
  let failed = 0;
  let count = 0;
  const write = async (writer: number): Promise<void> => {
    for (let at = from; !isStopped && count < countMax; at += 1) {
      const key = Buffer.from(`key ${writer} ${at % 50}`);
      const answer =
        at % 11 === 10
          ? await client.call(METHODS.deleteRange, { key })
          : await client.call(METHODS.put, { key, value: Buffer.from(`value ${at}`) });
      if (!answer.ok) {
        failed += 1;
        continue;
      }
      revision = Math.max(revision, Number(answer.value.header?.revision ?? 0));
      count += 1;
    }
  };
  const writers = [0, 1, 2, 3].map(write);
  // After a failure, the writers would keep this process alive.
  disposals.push(() => void (isStopped = true));
  return {
    get count() {
      return count;
    },
    async stop() {
      isStopped = true;
      await Promise.all(writers);
      client.close();
      return { revision, failed };
    },
  };
}

function flags(location: string, period = "1s", logPeriod = "300ms"): string[] {
  const times = ["--backup-period", period, "--backup-log-period", logPeriod];
  return ["--backup-location", location, ...times];
}

describe("backups", () => {
  const root = temporaryDirectory("backups");
  afterEach(async () => {
    for (const dispose of disposals.splice(0).reverse()) await dispose();
  });

  async function begin(...args: Parameters<typeof start>): Promise<Server> {
    const server = await start(...args);
    disposals.push(() => server.dispose());
    return server;
  }

  test("backups: taken by three members under load → a restore matches the cluster at any revision", async () => {
    const location = join(root, "three");
    const cluster = await ProcessCluster.start("holdfast", { members: 3, flags: flags(location) });
    disposals.push(() => cluster.dispose());
    const { address } = cluster.member(0);
    const client = new TestClient(address);
    for (let at = 0; at < 20; at += 1) {
      await client.must(METHODS.put, { key: Buffer.from(`k${at % 3}`), value: Buffer.from("v") });
    }
    await client.must(METHODS.compact, { revision: 10n });
    const put = { key: Buffer.from("after"), value: Buffer.from("the compaction") };
    const lowest = Number((await client.must(METHODS.put, put)).header?.revision);
    client.close();
    const loaded = load(address);
    await poll("snapshots under load", () => revisionsOf(location, "etcd").length >= 4);
    // Three members that each take a snapshot every second leave little CPU time for writes.
    await poll("500 writes", () => loaded.count > 500, 180_000);
    const { revision: newest } = await loaded.stop();
    await poll("the log is archived by all", () => {
      const done = revisionsOf(location, "log").filter((revision) => revision >= newest);
      return done.length >= 3;
    });
    assert.equal(readdirSync(location).length, 3);
    const own = (name: string): string => join(location, name);
    // A member's first WAL file can end before its first snapshot.
    const oldest = readdirSync(location).map((name) =>
      Math.min(
        ...filesIn(location)
          .filter((path) => path.includes(name) && path.endsWith(".db"))
          .map(revisionOf),
      ),
    );
    const places = [location, ...readdirSync(location).map(own)];
    for (let at = 0; at < Math.max(RUNS, places.length); at += 1) {
      const from = places[at % places.length] as string;
      const floor = at < places.length ? newest : Math.max(lowest, ...oldest);
      const revision = floor + prng.below(newest - floor + 1);
      const target = ["--to-revision", `${revision}`, "--bump-revision", "0"];
      const found = await restored(join(root, "state"), "--from", from, ...target);
      assert.deepEqual(found, await hashOf(address, revision), `revision ${revision} of ${from}`);
    }
  });

  test("backups: the member is killed during a backup → finished files are valid, partial ones are removed, and the chain has no gap", async (t) => {
    const location = join(root, "killed");
    const options = { flags: flags(location, "200ms", "100ms") };
    let server = await begin("holdfast", options);
    let kills = 0;
    for (let boot = 0; boot < KILLS; boot += 1) {
      const loaded = load(server.address, boot * 1_000, RUN_WRITES);
      // A snapshot follows soon after the start, whatever the previous process left behind.
      await server.says("created and verified a backup", { deadlineMs: RUN_MS_MAX });
      const isWriting = (): boolean =>
        filesIn(location).some((path) => path.endsWith(SNAPSHOT_PART));
      await poll("the next snapshot is begun", isWriting, RUN_MS_MAX);
      await delay(prng.below(SNAPSHOT_MS));
      await server.kill();
      await loaded.stop();
      if (isWriting()) kills += 1;
      for (const path of filesIn(location)) {
        if (path.endsWith(".part")) continue;
        const target = ["--to-revision", `${revisionOf(path)}`, "--bump-revision", "0"];
        if (prng.below(path.endsWith(".db") ? 8 : 40) > 0) continue;
        await restored(join(root, "state"), "--from", location, ...target);
      }
      const wasWriting = isWriting();
      const { dataDirectory, ports } = server;
      server = await begin("holdfast", { ...options, dataDirectory, ports });
      await server.says("scheduled backups started", { deadlineMs: RUN_MS_MAX });
      if (wasWriting) await server.says(/removed an incomplete backup.*image\.part/);
    }
    t.diagnostic(`killed while a snapshot was written: ${kills} of ${KILLS}`);
    if (KILLS >= 10) assert.ok(kills > 0, "no snapshot was under way");
    const loaded = load(server.address, 90_000);
    await poll("writes", () => loaded.count > 50);
    const { revision } = await loaded.stop();
    const archived = (): boolean => Math.max(...revisionsOf(location, "log")) >= revision;
    await poll("archived", archived, RUN_MS_MAX);
    assert.doesNotMatch(server.log, /WAL entries were released before they were archived/);
    const found = await restored(join(root, "state"), "--from", location, "--bump-revision", "0");
    assert.deepEqual(found, await hashOf(server.address, 0));
  });

  test("backups: the location is full → failures are logged and counted, and writes continue", {
    skip: process.getuid?.() === 0 ? false : "mounting needs root",
  }, async (t) => {
    const location = join(root, "full");
    mkdirSync(location);
    const size = ["-o", "size=512k"];
    assert.equal(spawnSync("mount", ["-t", "tmpfs", ...size, "tmpfs", location]).status, 0);
    const unmount = (): void => void spawnSync("umount", ["--lazy", location]);
    atExit(unmount);
    disposals.push(unmount);
    const server = await begin("holdfast", { flags: flags(location, "300ms", "100ms") });
    await poll("a snapshot", () => revisionsOf(location, "etcd").length > 0);
    writeFileSync(join(location, "filler"), "");
    spawnSync("dd", ["if=/dev/zero", `of=${join(location, "filler")}`, "bs=64k"]);
    const loaded = load(server.address);
    const metric = async (name: string): Promise<number> => {
      const { body } = await http(`${server.url}/metrics`);
      return Number(new RegExp(`^holdfast_backup_${name} (.*)$`, "m").exec(body)?.[1]);
    };
    await poll("failures are counted", async () => {
      return (
        (await metric("snapshot_failures_total")) > 0 && (await metric("log_failures_total")) > 0
      );
    });
    await poll("writes go on", () => loaded.count > 200);
    await server.says(/cannot back up the store.*ENOSPC/);
    await server.says(/cannot archive the WAL.*ENOSPC/);
    const { revision } = await loaded.stop();
    const skip = SKIP_UNLESS_LONG;
    await t.test(
      "backups: once the location has space again, the retry after 15 s catches up",
      { skip },
      async () => {
        rmSync(join(location, "filler"));
        // Snapshots would fill 512 KiB again before the retry.
        assert.equal(spawnSync("mount", ["-o", "remount,size=256m", location]).status, 0);
        await poll(
          "made up for",
          () => Math.max(...revisionsOf(location, "log")) >= revision,
          40_000,
        );
        const found = await restored(
          join(root, "state"),
          "--from",
          location,
          "--bump-revision",
          "0",
        );
        assert.deepEqual(found, await hashOf(server.address, 0));
      },
    );
  });

  test("backups: a location that hangs → no write waits for it", {
    skip: FrozenDisk.missing(),
  }, async () => {
    const disk = FrozenDisk.make();
    disposals.push(() => disk.remove());
    const location = join(disk.path, "backups");
    const server = await begin("holdfast", { flags: flags(location, "100ms", "100ms") });
    await poll("a snapshot", () => revisionsOf(location, "etcd").length > 0);
    const loaded = load(server.address);
    await disk.whileFrozen(async () => {
      try {
        // Many backup periods pass, so a snapshot and an archive both hang by now.
        await delay(2_500);
        const before = loaded.count;
        await poll("writes go on", () => loaded.count > before + 20);
      } finally {
        // The location still hangs, so a write that waits for it can only time out.
        assert.equal((await loaded.stop()).failed, 0);
      }
    });
  });

  test("snapshot restore: from backups, with the default revision bump → the cluster gets a new incarnation ID, and no revision is reused", async () => {
    const location = join(root, "incarnation");
    const server = await begin("holdfast", { flags: flags(location) });
    const loaded = load(server.address);
    await poll("a snapshot and the log", () => {
      return revisionsOf(location, "etcd").length > 0 && revisionsOf(location, "log").length > 0;
    });
    await poll("writes", () => loaded.count > 200);
    const { revision } = await loaded.stop();
    const incarnation = async (of: Server): Promise<string> => {
      const { body } = await http(`${of.url}/version`);
      return (JSON.parse(body) as { incarnation: string }).incarnation;
    };
    const before = await incarnation(server);
    await server.stop();
    const directory = join(root, "new incarnation");
    const peer = `http://127.0.0.1:${server.ports.peer}`;
    const cluster = ["--initial-cluster", `default=${peer}`, "--initial-advertise-peer-urls", peer];
    await restored(directory, "--from", location, ...cluster);
    const again = await begin("holdfast", { dataDirectory: directory, ports: server.ports });
    const client = new TestClient(again.address);
    const status = await client.must(METHODS.status, {});
    assert.ok(Number(status.header?.revision) >= revision + 1_000_000_000);
    const all = { key: Buffer.from("key"), rangeEnd: Buffer.from("kez"), countOnly: true };
    assert.ok((await client.must(METHODS.range, all)).count > 0n);
    const old = await client.call(METHODS.range, { ...all, revision: BigInt(revision) });
    assert.ok(!old.ok && /required revision has been compacted/.test(old.refusal.message));
    client.close();
    await poll("another incarnation", async () => (await incarnation(again)) !== undefined);
    assert.notEqual(await incarnation(again), before);
  });

  test("--initial-restore-from: an empty data directory starts from the backups; a multi-member cluster is refused", async () => {
    const location = join(root, "incarnation");
    const dataDirectory = join(root, "next host");
    const from = ["--initial-restore-from", location];
    const server = await begin("holdfast", { dataDirectory, flags: from });
    const client = new TestClient(server.address);
    const all = { key: Buffer.from("key"), rangeEnd: Buffer.from("kez"), countOnly: true };
    const { count, header } = await client.must(METHODS.range, all);
    assert.ok(count > 0n && Number(header?.revision) > 1_000_000_000);
    client.close();
    const others = ["--initial-cluster", "a=http://127.0.0.1:1,b=http://127.0.0.1:2"];
    const own = ["--name", "a", "--initial-advertise-peer-urls", "http://127.0.0.1:1"];
    const flags = [...from, ...others, ...own];
    const refused = await begin("holdfast", { flags, isReadyAwaited: false });
    assert.equal((await refused.exited).code, 1);
    assert.match(refused.log, /--initial-restore-from needs a cluster of this member alone/);
    const nothing = join(root, "nothing there");
    const fresh = ["--initial-restore-from", nothing, "--backup-location", nothing];
    const empty = await begin("holdfast", { flags: fresh });
    await empty.says(/no backups found/);
  });

  test("backups: etcdctl accepts a backup snapshot like any other (UT-02, UT-03)", async () => {
    const snapshot = filesIn(join(root, "incarnation")).find((path) => path.endsWith(".db"));
    assert.ok(snapshot !== undefined);
    const env = { ETCDCTL_API: "3" };
    const status = await run("etcdctl", ["snapshot", "status", snapshot, "-w", "json"], { env });
    const ours = JSON.parse((await utl("snapshot", "status", snapshot, "-w", "json")).stdout);
    const theirs = JSON.parse(status.stdout);
    for (const name of ["hash", "revision", "totalSize"]) {
      assert.equal(ours[name], theirs[name], name);
    }
    const directory = join(root, "theirs");
    const restore = ["snapshot", "restore", snapshot, "--data-dir", directory];
    assert.equal((await run("etcdctl", restore, { env })).code, 0);
    const db = join(directory, "member", "snap", "db");
    assert.equal(readFileSync(db).length > 0, true);
    const hash = async (path: string): Promise<Hash> =>
      JSON.parse((await utl("hashkv", path, "-w", "json")).stdout) as Hash;
    assert.deepEqual(await hash(db), await hash(snapshot));
  });
});
