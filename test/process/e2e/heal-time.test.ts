/**
 * Measures how long a member with a damaged store is unavailable, and the effect on clients of the
 * other members. HEAL_MB sets the store size. IDLE_MACHINE=1 enforces the time limits.
 */
import assert from "node:assert/strict";
import { openSync, readSync, closeSync, statSync, writeSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { median } from "../../../bench/ratio.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { IS_IDLE } from "../../support/harness/long-suite.ts";
import { numberFromEnv, poll } from "../../support/harness/process.ts";
import { storeFileOf } from "../../support/harness/store-file.ts";

const MEGABYTES = numberFromEnv("HEAL_MB", 4);
const VALUE_BYTES = 10_000;
const IN_FLIGHT = 16;
const NORMAL_WRITES = MEGABYTES >= 100 ? 1_000 : 100;
const HEALED_MS_MAX = 120_000;
const HEALED_MS_WANTED = 10_000;
const SLOWER_MAX = 2;
/** The p99 of one repair rests on its seven or so slowest writes, so a median is checked. */
const TIMED_REPAIRS = 5;
/** Bytes that occur in exactly one value. */
const MARK = Buffer.from("this one gets corrupted");

/** Flips a bit in every occurrence of MARK, and returns their number. */
function corrupt(path: string): number {
  const file = openSync(path, "r+");
  const window = Buffer.alloc(1 << 20);
  let count = 0;
  for (let at = 0; at < statSync(path).size; at += window.length - MARK.length) {
    const bytes = window.subarray(0, readSync(file, window, 0, window.length, at));
    for (let hit = bytes.indexOf(MARK); hit >= 0; hit = bytes.indexOf(MARK, hit + 1)) {
      writeSync(file, Buffer.from([(MARK[0] as number) ^ 1]), 0, 1, at + hit);
      count += 1;
    }
  }
  closeSync(file);
  return count;
}

/** Puts sequentially through one member until `end`, recording latencies in ms. */
function writer({ client }: ClusterMember): { latencies: number[]; end(): Promise<void> } {
  const latencies: number[] = [];
  let isOver = false;
  const loop = async (): Promise<void> => {
    for (let number = 0; !isOver; number += 1) {
      const sentMs = performance.now();
      const value = Buffer.from(`write ${number}`);
      await client.must(METHODS.put, { key: Buffer.from(`w${number % 100}`), value });
      latencies.push(performance.now() - sentMs);
    }
  };
  const running = loop();
  // Avoid an unhandled rejection if the test fails before `end` awaits this.
  running.catch(() => undefined);
  return {
    latencies,
    end: async () => {
      isOver = true;
      await running;
    },
  };
}

function p99(latencies: readonly number[]): number {
  const sorted = [...latencies].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length * 0.99)] ?? Number.NaN;
}

async function fill({ client }: ClusterMember): Promise<void> {
  const count = Math.ceil((MEGABYTES * 1_000_000) / VALUE_BYTES);
  for (let lo = 0; lo < count; lo += IN_FLIGHT) {
    const puts = Array.from({ length: IN_FLIGHT }, (_, at) =>
      client.must(METHODS.put, {
        key: Buffer.from(`fill ${lo + at}`),
        value: Buffer.alloc(VALUE_BYTES, lo + at),
      }),
    );
    await Promise.all(puts);
  }
}

/** Whether the victim serves the right value, and no member has an alarm. */
async function isWell(cluster: ProcessCluster, victim: ClusterMember): Promise<boolean> {
  const query = { key: Buffer.from("damaged"), serializable: true };
  const answer = await victim.client.call(METHODS.range, query);
  if (!answer.ok) return false;
  assert.equal(answer.value.kvs[0]?.value.toString(), MARK.toString());
  for (const { client } of cluster.members) {
    const { alarms } = await client.must(METHODS.alarm, {});
    if (alarms.length > 0) return false;
  }
  return true;
}

/** Repairs a member of a new cluster. `slowdown`: the p99 of writes meanwhile / that before. */
async function repairOnce(t: TestContext): Promise<{ tookMs: number; slowdown: number }> {
  const cluster = await ProcessCluster.start("holdfast", { members: 3 });
  try {
    const leader = await cluster.leader();
    const [victim] = (await cluster.followers()) as [ClusterMember];
    await fill(leader);
    await leader.client.must(METHODS.put, { key: Buffer.from("damaged"), value: MARK });
    await victim.client.must(METHODS.range, { key: Buffer.from("damaged") });
    // Defragment, so that the value is in the file and not cached in memory.
    const options = { deadlineMs: HEALED_MS_MAX };
    const moved = await victim.client.call(METHODS.defragment, {}, options);
    assert.ok(moved.ok);
    const normal = writer(leader);
    const hasEnough = async () => normal.latencies.length >= NORMAL_WRITES;
    await poll("enough writes", hasEnough, HEALED_MS_MAX);
    await normal.end();

    const sizeMb = statSync(storeFileOf(victim)).size / 1_000_000;
    assert.ok(corrupt(storeFileOf(victim)) > 0);
    const meanwhile = writer(leader);
    const sinceMs = performance.now();
    const forwarded = await victim.client.must(METHODS.range, { key: Buffer.from("damaged") });
    assert.equal(forwarded.kvs[0]?.value.toString(), MARK.toString());
    await victim.server.says("repair complete", { deadlineMs: HEALED_MS_MAX });
    await poll("the member to be well", () => isWell(cluster, victim), HEALED_MS_MAX);
    const tookMs = performance.now() - sinceMs;
    await meanwhile.end();
    // Compare only now: hashing the whole store earlier would have slowed the measured writes.
    await cluster.assertAlike();
    const before = p99(normal.latencies);
    const during = p99(meanwhile.latencies);
    t.diagnostic(
      `${sizeMb.toFixed(0)} MB: well after ${(tookMs / 1_000).toFixed(1)} s; writes of the others ` +
        `p99 ${before.toFixed(1)} ms before, ${during.toFixed(1)} ms meanwhile ` +
        `(${meanwhile.latencies.length} writes)`,
    );
    await victim.server.says(/integrity: installed a peer's store/);
    return { tookMs, slowdown: during / before };
  } finally {
    await cluster.dispose();
  }
}

test(`repair time: a value is corrupted in a ${MEGABYTES} MB store → the member gets a peer's store, alarms clear, and digests match, while writes continue`, async (t) => {
  if (!IS_IDLE) return void (await repairOnce(t));
  const slowdowns: number[] = [];
  while (slowdowns.length < TIMED_REPAIRS) {
    const { tookMs, slowdown } = await repairOnce(t);
    assert.ok(tookMs <= HEALED_MS_WANTED, `${tookMs} ms`);
    slowdowns.push(slowdown);
  }
  assert.ok(median(slowdowns) <= SLOWER_MAX, `writes were slower by ${slowdowns.join(", ")} times`);
});
