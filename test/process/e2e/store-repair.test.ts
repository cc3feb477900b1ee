/**
 * One member of a process cluster has a damaged store: it never serves wrong data, the others keep
 * working, and it recovers without an operator.
 */
import assert from "node:assert/strict";
import {
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { Prng } from "#base";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { http, poll } from "../../support/harness/process.ts";
import { flipBit, storeFileOf } from "../../support/harness/store-file.ts";

const KEYS = 200;
const SEED = Number(process.env["SEED"] ?? 1);
/** How many stores are damaged, one after the other. */
const ROUNDS = Number(process.env["REPAIR_RUNS"] ?? 3);
const HEALED_MS_MAX = 60_000;
/** Corruptions per cluster, limited because a member replaces its store at most 3 times a day. */
const CLUSTER_ROUNDS = 6;

const keyOf = (number: number): Buffer => Buffer.from(`key-${number}`);
const valueOf = (number: number, round: number): Buffer =>
  Buffer.from(`value ${number} of round ${round} ${"v".repeat(200)}`);

function logFile(member: ClusterMember): string {
  const directory = join(member.dataDirectory, "member", "wal");
  const name = readdirSync(directory).findLast((file) => file.endsWith(".wal"));
  assert.ok(name !== undefined, `no log in ${directory}`);
  return join(directory, name);
}

/** Flips a bit in every occurrence of `value` in the file, and returns their number. */
function flip(path: string, value: Buffer): number {
  const bytes = readFileSync(path);
  let count = 0;
  for (let at = bytes.indexOf(value); at >= 0; at = bytes.indexOf(value, at + 1)) {
    const byte = at + value.length - 1;
    bytes[byte] = (bytes[byte] ?? 0) ^ 1;
    count += 1;
  }
  // Write in place, so that the process that has the file open sees the change at once.
  writeFileSync(path, bytes, { flag: "r+" });
  return count;
}

describe(`repair of a damaged store, seed ${SEED}`, () => {
  let cluster: ProcessCluster;
  /** Store replacements by member name, to spread them evenly. */
  const replaced = new Map<string, number>();
  async function begin(): Promise<void> {
    cluster = await ProcessCluster.start("holdfast", {
      members: 3,
      flags: ["--snapshot-count", "100"],
    });
    replaced.clear();
    await fill(0);
  }
  before(begin);
  after(() => cluster.dispose());

  async function fill(round: number): Promise<void> {
    const { client } = await cluster.leader();
    // Put concurrently, so that the writes share few disk syncs.
    await Promise.all(
      Array.from({ length: KEYS }, (_, number) =>
        client.must(METHODS.put, { key: keyOf(number), value: valueOf(number, round) }),
      ),
    );
  }

  async function pick(from?: readonly ClusterMember[]): Promise<ClusterMember> {
    const members = from ?? (await cluster.followers());
    const count = ({ name }: ClusterMember): number => replaced.get(name) ?? 0;
    const victim = [...members].sort((a, b) => count(a) - count(b))[0];
    assert.ok(victim !== undefined);
    replaced.set(victim.name, count(victim) + 1);
    return victim;
  }

  /** Waits for a correct read, no alarm and readiness; returns the errors. A wrong value throws. */
  async function healed(member: ClusterMember, number: number, round: number): Promise<string[]> {
    const refusals: string[] = [];
    await poll(
      `${member.name} to be well`,
      async () => {
        const answer = await member.client
          .call(METHODS.range, { key: keyOf(number), serializable: true })
          .catch((error: unknown) => ({ ok: false as const, refusal: { message: String(error) } }));
        if (!answer.ok) {
          refusals.push(answer.refusal.message);
          return false;
        }
        assert.equal(answer.value.kvs[0]?.value.toString(), valueOf(number, round).toString());
        // This fails while a quarantined leader hands over.
        const listed = await member.client.call(METHODS.alarm, {});
        if (!listed.ok || listed.value.alarms.length > 0) return false;
        return (await http(`${member.clientUrl}/readyz`)).status === 200;
      },
      HEALED_MS_MAX,
    );
    return refusals;
  }

  /** Defragments, so that all data is in the store's file and none is cached in memory. */
  async function written(member: ClusterMember): Promise<void> {
    await member.client.must(METHODS.range, { key: keyOf(0) });
    await member.client.must(METHODS.defragment, {});
  }

  test("store: values are corrupted under a running member → another member answers its reads, it gets a peer's store, and writes continue", async () => {
    const prng = new Prng(SEED);
    for (let round = 1; round <= ROUNDS; round += 1) {
      if (round > 1 && round % CLUSTER_ROUNDS === 1) {
        await cluster.dispose();
        await begin();
      }
      await fill(round);
      const victim = await pick(round % 2 === 0 ? [await cluster.leader()] : undefined);
      const number = prng.below(KEYS);
      await written(victim);
      assert.ok(flip(storeFileOf(victim), valueOf(number, round)) > 0);
      const other = cluster.members.find((member) => member !== victim) as ClusterMember;
      const repairs = (): number => victim.server.log.split("repair complete").length;
      const before = repairs();
      assert.deepEqual(await healed(victim, number, round), []);
      await poll("the damage was met", () => repairs() > before);
      await other.client.must(METHODS.put, { key: Buffer.from("goes on"), value: keyOf(round) });
      await cluster.assertAlike();
    }
  });

  test("log: an unread segment is corrupted under a running member → it is detected and dropped, and the member can restart", async () => {
    const [victim] = await cluster.followers();
    assert.ok(victim !== undefined);
    await victim.stop();
    await victim.start();
    const path = logFile(victim);
    const bytes = readFileSync(path);
    const at = bytes.indexOf(valueOf(3, ROUNDS));
    assert.ok(at > 0, "the value is in the log");
    flipBit(path, at, 0);
    await poll("the segment to go", async () => !existsSync(path), HEALED_MS_MAX);
    await victim.stop();
    await victim.start();
    await healed(victim, 3, ROUNDS);
    await cluster.assertAlike();
  });

  test("store: truncated, overwritten or deleted while the member is down → the member starts and gets a peer's store", {
    skip: SKIP_UNLESS_LONG,
  }, async () => {
    // Use a new cluster: three more store replacements could exceed a follower's daily limit.
    if (ROUNDS > 3) {
      await cluster.dispose();
      await begin();
    }
    await fill(100);
    for (const how of ["truncated", "overwritten", "deleted"] as const) {
      const victim = await pick();
      await written(victim);
      await victim.stop();
      const path = storeFileOf(victim);
      if (how === "deleted") rmSync(path);
      // The two meta pages stay, and point to pages beyond the end of the file.
      else if (how === "truncated") truncateSync(path, 8192);
      else writeFileSync(path, readFileSync(path).fill(0xa5, 8192));
      await victim.start();
      await healed(victim, 7, 100);
      await cluster.assertAlike();
    }
  });
});

const LATENT_DAMAGE = {
  header: (path: string) => flipBit(path, 25, 0),
  record: (path: string) => assert.ok(flip(path, valueOf(1, 0)) > 0),
};

for (const [what, damage] of Object.entries(LATENT_DAMAGE)) {
  test(`store: the leader finds a corrupt ${what} only as it sends its store → the third member repairs both`, {
    skip: what === "record" && SKIP_UNLESS_LONG,
  }, async (t) => {
    const cluster = await ProcessCluster.start("holdfast", { members: 3 });
    t.after(() => cluster.dispose());
    const leader = await cluster.leader();
    const [follower] = await cluster.followers();
    await leader.client.must(METHODS.put, { key: keyOf(1), value: valueOf(1, 0) });
    for (const { client, clientUrl } of [leader, follower]) {
      await client.must(METHODS.range, { key: keyOf(1) });
      await client.must(METHODS.defragment, {});
      const isScrubbed = async () =>
        /^holdfast_verify_passes_total 1/m.test((await http(`${clientUrl}/metrics`)).body);
      await poll("the scrubber's first pass", isScrubbed, HEALED_MS_MAX);
    }
    damage(storeFileOf(leader));
    LATENT_DAMAGE.record(storeFileOf(follower));
    // A read would be forwarded, and could show the leader its corruption early.
    assert.equal((await follower.client.call(METHODS.hashKv, {})).ok, false);
    for (const { server } of [leader, follower]) {
      await server.says("repair complete", { deadlineMs: HEALED_MS_MAX });
    }
    await cluster.assertAlike();
  });
}
