/** Switches a member between etcd and Holdfast on the same data, and checks traffic meanwhile. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { METHODS } from "./client.ts";
import type { ProcessCluster, ClusterMember } from "./cluster.ts";
import { DEFAULT_SERIES, etcdBinaries, type EtcdSeries } from "./etcd-binaries.ts";
import { SKIP_UNLESS_LONG } from "./long-suite.ts";
import { type CommandResult, holdfastCommand, http, type Kind, poll, run } from "./process.ts";

const WAIT_TIMEOUT_MS = 120_000;
const PREFIX = { key: Buffer.from("key-"), rangeEnd: Buffer.from("key.") };

/** The `skip` option of a swap with this etcd. CI has only Debian's 3.4, and builds only 3.7. */
export function skipSwapWith(series: EtcdSeries): string | false {
  const isInCi = series === "3.4" || series === DEFAULT_SERIES;
  return (!isInCi && SKIP_UNLESS_LONG) || etcdBinaries(series).skip;
}

export function exportToEtcd(dataDirectory: string, ...more: string[]): Promise<CommandResult> {
  const { program, args } = holdfastCommand();
  const words = ["utl", "export-to-etcd", "--data-dir", dataDirectory, ...more];
  return run(program, [...args, ...words], { deadlineMs: WAIT_TIMEOUT_MS });
}

/** Waits until every member reports `series` as the cluster's version. */
export async function decided(cluster: ProcessCluster, series: string): Promise<void> {
  for (const { clientUrl } of cluster.members) {
    const isDecided = async () =>
      JSON.parse((await http(`${clientUrl}/version`)).body).etcdcluster === `${series}.0`;
    await poll("the cluster version is decided", isDecided, WAIT_TIMEOUT_MS);
  }
}

/** Prepares a stopped member for its next start as `kind`. */
export async function swapTo(member: ClusterMember, kind: Kind): Promise<void> {
  if (kind === "etcd") {
    const { code, stderr } = await exportToEtcd(member.dataDirectory);
    assert.equal(code, 0, stderr);
  }
  member.kind = kind;
}

/** A writer, a watch and a lease, each of which moves on to another member after an error. */
export class Traffic {
  readonly #cluster: ProcessCluster;
  readonly #lease: bigint;
  /** Revision -> the key whose put was acknowledged at that revision. */
  readonly #written = new Map<bigint, string>();
  readonly #seen: { revision: bigint; key: string }[] = [];
  readonly #loops: Promise<unknown>;
  #isWriting = true;
  #isRunning = true;

  static async start(cluster: ProcessCluster): Promise<Traffic> {
    const { client } = cluster.member(0);
    const { id } = await client.must(METHODS.leaseGrant, { ttl: 60n });
    const { header } = await client.must(METHODS.put, { key: Buffer.from("leased"), lease: id });
    return new Traffic(cluster, id, (header?.revision ?? 0n) + 1n);
  }

  private constructor(cluster: ProcessCluster, lease: bigint, startRevision: bigint) {
    this.#cluster = cluster;
    this.#lease = lease;
    this.#loops = Promise.all([this.#write(), this.#watch(startRevision), this.#renew()]);
  }

  #member(turn: number): ClusterMember {
    const { running } = this.#cluster;
    return running[turn % running.length] ?? this.#cluster.member(0);
  }

  async #write(): Promise<void> {
    for (let turn = 0; ; turn += 1) {
      if (!this.#isWriting) return;
      const key = `key-${turn}`;
      const put = { key: Buffer.from(key), value: Buffer.from(key) };
      const reply = await this.#member(turn).client.call(METHODS.put, put, { deadlineMs: 1_000 });
      if (reply.ok) this.#written.set(reply.value.header?.revision ?? 0n, key);
      await sleep(10);
    }
  }

  async #watch(first: bigint): Promise<void> {
    for (let turn = 0; this.#isRunning; turn += 1) {
      const watch = this.#member(turn).client.watch();
      const last = this.#seen.at(-1)?.revision;
      watch.send({ create: { ...PREFIX, startRevision: last === undefined ? first : last + 1n } });
      do {
        await sleep(50);
        for (const { kv } of watch.received.splice(0).flatMap(({ events }) => events)) {
          this.#seen.push({ revision: kv?.modRevision ?? 0n, key: String(kv?.key) });
        }
      } while (this.#isRunning && watch.status === undefined);
      watch.cancel();
    }
  }

  async #renew(): Promise<void> {
    for (let turn = 0; this.#isRunning; turn += 1) {
      const renewal = this.#member(turn).client.keepAlive();
      renewal.send({ id: this.#lease });
      await sleep(300);
      renewal.cancel();
    }
  }

  /** Waits for some more acknowledged writes. */
  async advance(): Promise<void> {
    const wanted = this.#written.size + 10;
    await poll(
      "writes are acknowledged",
      async () => this.#written.size >= wanted,
      WAIT_TIMEOUT_MS,
    );
  }

  async stop(): Promise<void> {
    this.#isWriting = false;
    this.#isRunning = false;
    await this.#loops;
  }

  /** Stops, and checks that no write, event or lease was lost on any member. */
  async verify(): Promise<void> {
    const newest = [...this.#written.keys()].at(-1) ?? 0n;
    this.#isWriting = false;
    const hasAll = async () => (this.#seen.at(-1)?.revision ?? 0n) >= newest;
    await poll("the watch has every event", hasAll, WAIT_TIMEOUT_MS);
    await this.stop();
    const first = this.#seen[0]?.revision ?? 0n;
    for (const [at, { revision }] of this.#seen.entries())
      assert.equal(revision, first + BigInt(at));
    for (const [revision, key] of this.#written) {
      if (revision <= newest) assert.equal(this.#seen[Number(revision - first)]?.key, key);
    }
    for (const { client, name } of this.#cluster.members) {
      const { kvs } = await client.must(METHODS.range, PREFIX);
      const stored = new Map(kvs.map(({ modRevision, value }) => [modRevision, String(value)]));
      for (const [revision, key] of this.#written) assert.equal(stored.get(revision), key, name);
      const lease = await client.must(METHODS.leaseTimeToLive, { id: this.#lease, keys: true });
      assert.deepEqual(lease.keys.map(String), ["leased"], name);
    }
    await this.#cluster.assertAlike();
  }
}
