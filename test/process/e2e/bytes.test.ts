/**
 * Flips bits in the files of one member of a process cluster, including pages that LMDB maps into
 * memory, where corruption could cause a crash loop. The only intervention is a restart when the
 * member exits, as a supervisor would do.
 *
 * BYTES_RUNS sets the number of flips, alternately on a stopped and a running member. SEED selects
 * the bytes.
 */
import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { after, before, describe, test } from "node:test";
import { PAGE_BYTES } from "#backend";
import { Prng } from "#base";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { compressionFlagsOf } from "../../support/harness/compression.ts";
import { numberFromEnv, poll } from "../../support/harness/process.ts";
import { flipBit, storeFileOf } from "../../support/harness/store-file.ts";

const SEED = numberFromEnv("SEED", 1);
const RUNS = numberFromEnv("BYTES_RUNS", 2);
const KEYS = 400;
const HEALED_MS_MAX = 60_000;
/** Exits allowed per flipped bit; more than this is a crash loop. */
const DEATHS_MAX = 2;

interface Flip {
  readonly path: string;
  readonly at: number;
  readonly bit: number;
}

const keyOf = (number: number): Buffer => Buffer.from(`key-${number}`);
const valueOf = (number: number): Buffer => Buffer.from(`value ${number} ${"v".repeat(200)}`);

function filesOf(member: ClusterMember): string[] {
  return readdirSync(member.dataDirectory, { recursive: true, encoding: "utf8" })
    .map((name) => join(member.dataDirectory, name))
    .filter((path) => statSync(path).isFile() && statSync(path).size > 0);
}

/** Picks a bit: usually in an LMDB page header, otherwise anywhere in any file. */
function pick(prng: Prng, member: ClusterMember): Flip {
  const bit = prng.below(8);
  if (prng.chance(0.3)) {
    const path = prng.pick(filesOf(member));
    return { path, at: prng.below(statSync(path).size), bit };
  }
  const store = storeFileOf(member);
  const page = prng.below(Math.floor(statSync(store).size / PAGE_BYTES));
  // The two meta pages have a longer header.
  const headBytes = page < 2 ? 160 : 64;
  return { path: store, at: page * PAGE_BYTES + prng.below(headBytes), bit };
}

describe(`bit flips in a member's files, seed ${SEED}`, () => {
  let cluster: ProcessCluster;
  before(async () => {
    const [flags, flagsOf] = [["--snapshot-count", "200"], compressionFlagsOf("holdfast")];
    cluster = await ProcessCluster.start("holdfast", { members: 3, flags, flagsOf });
    const { client } = await cluster.leader();
    for (let number = 0; number < KEYS; number += 1) {
      await client.must(METHODS.put, { key: keyOf(number), value: valueOf(number) });
    }
  });
  after(() => cluster.dispose());

  /** Whether it is a voter without alarms that serves every key. Throws on a wrong value. */
  async function isRight(member: ClusterMember): Promise<boolean> {
    for (let number = 0; number < KEYS; number += 1) {
      const query = { key: keyOf(number), serializable: true };
      const answer = await member.client.call(METHODS.range, query);
      if (!answer.ok) return false;
      const [kv] = answer.value.kvs;
      // A member that is being rebuilt has no keys yet.
      if (kv === undefined) return false;
      assert.equal(kv.value.toString(), valueOf(number).toString());
    }
    // A scan can reach a corrupt page that no read of a key does.
    await member.client.must(METHODS.hashKv, {});
    const { alarms } = await member.client.must(METHODS.alarm, {});
    return alarms.length === 0 && (await member.status())?.isLearner !== true;
  }

  /**
   * Waits until all members are well and alike, and restarts each that exits. It checks them in one
   * pass, because a flip takes effect only when its page is used, even rounds later. Returns the
   * number of the victim's exits.
   */
  async function untilWell(victim: ClusterMember): Promise<number> {
    const deaths = new Map<ClusterMember, number>();
    const isWell = async (): Promise<boolean> => {
      for (const member of cluster.members.filter(({ isRunning }) => !isRunning)) {
        const count = (deaths.get(member) ?? 0) + 1;
        assert.ok(count <= DEATHS_MAX, `${member.name} does not stay up`);
        deaths.set(member, count);
        member.launch();
      }
      try {
        for (const member of cluster.members) if (!(await isRight(member))) return false;
        await cluster.assertAlike();
        return true;
      } catch (error) {
        if (error instanceof assert.AssertionError) throw error;
        return false;
      }
    };
    await poll("all members to be well", isWell, HEALED_MS_MAX);
    return deaths.get(victim) ?? 0;
  }

  async function goesOn(but: ClusterMember): Promise<void> {
    const other = cluster.members.find((member) => member !== but) as ClusterMember;
    await poll("a write", async () => {
      const pair = { key: Buffer.from("goes on"), value: keyOf(0) };
      return (await other.client.call(METHODS.put, pair)).ok;
    });
  }

  test(`bit flip: ${RUNS} flips on a stopped or running member → no wrong reads, the cluster stays available, and the member recovers without a crash loop`, async (t) => {
    const prng = new Prng(SEED);
    for (let round = 0; round < RUNS; round += 1) {
      const victim = cluster.members[round % 3] as ClusterMember;
      const isDown = round % 2 === 0;
      if (isDown) await victim.stop();
      const chosen = pick(prng, victim);
      const name = relative(victim.dataDirectory, chosen.path);
      const where = `${name} byte ${chosen.at} bit ${chosen.bit}, ${isDown ? "down" : "running"}`;
      try {
        flipBit(chosen.path, chosen.at, chosen.bit);
        await goesOn(victim);
        if (isDown) victim.launch();
        const deaths = await untilWell(victim);
        const isHealed = /"integrity: /.test(victim.server.log);
        t.diagnostic(`${where}: ${deaths} ends${isHealed ? ", healed" : ""}`);
      } catch (error) {
        throw new Error(`seed ${SEED}, ${where}:\n${victim.server.tail()}`, { cause: error });
      }
    }
  });

  test("bit flip: every store page is damaged, then the member is killed → it starts on the first try and gets a peer's store", async () => {
    const [victim] = (await cluster.followers()) as [ClusterMember];
    const store = storeFileOf(victim);
    for (let page = 2; page < Math.floor(statSync(store).size / PAGE_BYTES); page += 1) {
      for (const bit of [4, 5, 6, 7]) flipBit(store, page * PAGE_BYTES + 23, bit);
    }
    await goesOn(victim);
    // Kill it, so that the store is not closed cleanly.
    await victim.kill();
    victim.launch();
    assert.equal(await untilWell(victim), 0);
    await victim.server.says(/cannot open .*page \d+/);
  });
});
