/**
 * Records a real member's block writes, and starts a member on states that a power loss could have
 * left: unflushed writes lost, reordered or torn. Every acknowledged write must be there.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { Prng } from "#base";
import { type Client, connect } from "#client";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { randomRuns, SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  holdfastCommand,
  type Kind,
  numberFromEnv,
  poll,
  run,
  type Server,
  start,
  type StartOptions,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { RecordingDisk } from "../../support/harness/recording-disk.ts";

const skip = SKIP_UNLESS_LONG || RecordingDisk.missing();
const SEED = numberFromEnv("SEED", 1);
const STATES = numberFromEnv("DISK_STATES", randomRuns(8, 25));
assert.ok(STATES > 0, "DISK_STATES must be positive");
/** The store commits often, and the WAL is purged as early as possible. */
const EAGER = [
  "--snapshot-count=10",
  "--snapshot-catchup-entries=1",
  "--max-wals=1",
  "--backend-batch-interval=20ms",
];
const REPAIR = /quarantin|damaged|rebuil|"level":"error"/i;

/** A member's disk, and what its clients were told. */
class Site {
  readonly disk = new RecordingDisk();
  readonly dataDirectory = join(this.disk.path, "data");
  readonly #t: TestContext;
  readonly #written: { key: string; value: Buffer; position: number }[] = [];

  constructor(t: TestContext) {
    this.#t = t;
    t.after(() => this.disk.remove());
  }

  async start(options: StartOptions = {}, kind: Kind = "holdfast") {
    const server = await start(kind, { dataDirectory: this.dataDirectory, ...options });
    const client = connect({ endpoints: server.url, timeoutMs: 60_000 });
    const end = async (): Promise<void> => {
      client.close();
      await server.kill();
    };
    this.#t.after(end);
    return { server, client, end };
  }

  async write({ kv }: Client, count: number, bytes = 3_000): Promise<void> {
    for (let left = count; left > 0; left -= 1) {
      const [key, value] = [`k${this.#written.length}`, randomBytes(bytes)];
      await kv.put(key, value);
      this.#written.push({ key, value, position: this.disk.position });
    }
  }

  /** `restart` starts a member on the state that is mounted. */
  async checkStates(restart: (position: number) => ReturnType<Site["start"]>): Promise<void> {
    for await (const { position, description } of this.disk.states(STATES, new Prng(SEED))) {
      const what = `SEED=${SEED}: ${description}`;
      const { server, client, end } = await restart(position).catch((cause: unknown) => {
        throw new Error(`${what}: no start`, { cause });
      });
      const { kvs } = await client.kv.get("k", { prefix: true, serializable: true });
      const stored = new Map(kvs.map(({ key, value }) => [String(key), value]));
      for (const { key, value, position: acknowledged } of this.#written) {
        const found = stored.get(key);
        if (found === undefined) assert.ok(acknowledged > position, `${what}: ${key} is lost`);
        else assert.ok(found.equals(value), `${what}: ${key} has changed`);
      }
      assert.doesNotMatch(server.log, REPAIR, what);
      await end();
    }
    this.#t.diagnostic(`${STATES} states`);
  }
}

function utl(...words: string[]) {
  const { program, args } = holdfastCommand();
  return run(program, [...args, "utl", ...words]);
}

test("torn disk: the first start and the first commits", { skip }, async (t) => {
  const site = new Site(t);
  await site.disk.record();
  const { client, end } = await site.start({ flags: EAGER });
  await site.write(client, 15);
  await end();
  await site.checkStates(() => site.start({ flags: EAGER }));
});

test("torn disk: the WAL's rotation and purge", { skip }, async (t) => {
  const site = new Site(t);
  const before = await site.start({ flags: EAGER });
  await site.write(before.client, 58, 1_000_000);
  await before.server.stop();
  await site.disk.record();
  const { server, client, end } = await site.start({ flags: EAGER });
  await site.write(client, 8, 1_000_000);
  await poll("the first segment is purged", async () => {
    await site.write(client, 1);
    return !(await run("ls", [join(server.dataDirectory, "member/wal")])).stdout.includes(
      "0000000000000000-",
    );
  });
  await site.write(client, 3);
  await end();
  await site.checkStates(() => site.start({ flags: EAGER }));
});

test("torn disk: a compaction and a defragmentation", { skip }, async (t) => {
  const site = new Site(t);
  const before = await site.start({ flags: EAGER });
  await site.write(before.client, 40, 100_000);
  await before.server.stop();
  await site.disk.record();
  const { server, client, end } = await site.start({ flags: EAGER });
  const { header } = await client.kv.put("other", "1");
  await client.kv.compact(header.revision, { physical: true });
  await Promise.all([client.at(server.url).defragment(), site.write(client, 5)]);
  await site.write(client, 5);
  await end();
  await site.checkStates(() => site.start({ flags: EAGER }));
});

test("torn disk: a learner installs a snapshot", { skip }, async (t) => {
  const site = new Site(t);
  // The leader loses power too. Otherwise it would know more than the state, and see a rollback.
  const leaderOptions = { dataDirectory: join(site.disk.path, "leader"), flags: EAGER };
  const leader = await site.start(leaderOptions);
  await site.write(leader.client, 40, 100_000);
  await leader.server.says("saved snapshot", { times: 2 });
  const ports = { client: await freePort(), peer: await freePort() };
  const urlOf = ({ peer }: Server["ports"]): string => `http://127.0.0.1:${peer}`;
  await leader.client.cluster.memberAdd([urlOf(ports)], { isLearner: true });
  const { members } = await leader.client.cluster.memberList();
  const first = members.find(({ isLearner }) => !isLearner)!;
  const flags = [
    "--name=learner",
    `--initial-cluster=${first.name}=${urlOf(leader.server.ports)},learner=${urlOf(ports)}`,
    "--initial-cluster-state=existing",
  ];
  const startBoth = async (position?: number) => {
    const options = { ...leaderOptions, ports: leader.server.ports };
    const { server, client, end } = await site.start(options);
    if (position === undefined) {
      await site.write(client, 11);
      await server.says("saved snapshot");
    }
    const learner = await site.start({ ports, flags, isReadyAwaited: false });
    await learner.server.says("ready to serve client requests");
    return { ...learner, end: async () => void (await Promise.all([learner.end(), end()])) };
  };
  await leader.server.stop();
  await site.disk.record();
  const { server, end } = await startBoth();
  await server.says("applied snapshot");
  await end();
  await site.checkStates(startBoth);
});

test("torn disk: a restore → complete, or refused until it is repeated", { skip }, async (t) => {
  const site = new Site(t);
  const file = join(temporaryDirectory("snapshot"), "snapshot.db");
  const source = await site.start({ dataDirectory: temporaryDirectory("source") });
  await site.write(source.client, 40, 100_000);
  const { program, args } = holdfastCommand();
  await run(program, [...args, "ctl", "--endpoints", source.server.url, "snapshot", "save", file]);
  await source.end();
  const restore = () => utl("snapshot", "restore", file, "--data-dir", site.dataDirectory);
  const mark = join(site.dataDirectory, "restore.unfinished");
  const isRestored = () => existsSync(join(site.dataDirectory, "member")) && !existsSync(mark);
  await site.disk.record();
  assert.equal((await restore()).code, 0);
  const restored = site.disk.position;
  await site.checkStates(async (position) => {
    if (position < restored && !isRestored()) {
      if (existsSync(mark)) {
        await assert.rejects(site.start(), /was interrupted/);
        rmSync(site.dataDirectory, { recursive: true });
      }
      const { code, stderr } = await restore();
      assert.equal(code, 0, stderr);
    }
    return await site.start();
  });
});

test("torn disk: the conversion of etcd's data", {
  skip: skip || etcdBinaries("3.7").skip,
}, async (t) => {
  const site = new Site(t);
  const etcd = await site.start({ series: "3.7" }, "etcd");
  await site.write(etcd.client, 40, 100_000);
  await etcd.server.stop();
  const { ports } = etcd.server;
  await site.disk.record();
  const { client, end } = await site.start({ ports });
  await site.write(client, 3);
  await end();
  await site.checkStates(() => site.start({ ports }));
});
