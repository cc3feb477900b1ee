/**
 * Kills, stops and freezes members of a three-process cluster under load. After each fault, no
 * acknowledged write may be lost and all members must hold the same data.
 *
 * ROBUSTNESS_RUNS sets how often each fault is injected, and SEED selects the members.
 */
import { test } from "node:test";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { RUNS, SEED, runScenario } from "./scenario.ts";

const FREEZE_MS = 5_000;
const times = `${RUNS} times under load (seed ${SEED})`;

test(`kill: the leader, ${times} → writes go on, nothing acknowledged is lost`, async (t) => {
  await runScenario(t, {}, async ({ cluster, load }) => {
    const leader = await cluster.leader();
    await leader.kill();
    await load.acknowledged(50);
    await leader.start();
  });
});

test(`kill: a follower, ${times} → writes go on, it catches up`, {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  await runScenario(t, {}, async ({ cluster, load, random }) => {
    const follower = random.pick(await cluster.followers());
    await follower.kill();
    await load.acknowledged(50);
    await follower.start();
  });
});

test(`kill: all members at once, ${times} → every acknowledged write survives`, async (t) => {
  await runScenario(t, {}, async ({ cluster }) => {
    const members = cluster.members;
    for (const member of members) member.server.signal("SIGKILL");
    await Promise.all(members.map((member) => member.kill()));
    await Promise.all(members.map((member) => member.start()));
  });
});

test(`stop: SIGTERM of the leader, ${times} → every write succeeds`, {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  await runScenario(t, {}, async ({ cluster, load }) => {
    const leader = await cluster.leader();
    await leader.stop();
    await load.acknowledged(50);
    await leader.start();
  });
});

test(`freeze: SIGSTOP of a member for 5 s, ${times} → writes go on, no stale read after it`, {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  await runScenario(t, {}, async ({ cluster, load, random }, run) => {
    const leader = await cluster.leader();
    // Freeze the leader in even runs: it resumes believing that it is still the leader.
    const member = run % 2 === 0 ? leader : random.pick(await cluster.followers());
    member.pause();
    const isOver = new Promise((resolve) => setTimeout(resolve, FREEZE_MS));
    await load.acknowledged(50);
    await isOver;
    member.resume();
    await load.acknowledged(50);
  });
});
