import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Prng } from "#base";
import { runPool } from "./pool.ts";

const BUDGET = { jobs: 4, members: 9, simulations: 2 };

test("pool: random jobs → each runs once, within the budget, and one that exceeds it runs alone", async () => {
  const random = new Prng(1);
  const jobs = Array.from({ length: 300 }, (_, at) => {
    const isSimulation = at % 5 === 0;
    return {
      files: [`${at}`],
      isSimulation,
      members: isSimulation ? 0 : random.pick([0, 1, 3, 6, 12]),
    };
  });
  const running = new Set();
  const ran = [];
  const peak = { jobs: 0, members: 0, simulations: 0 };
  const run = async (job) => {
    running.add(job);
    const real = [...running].filter(({ isSimulation }) => !isSimulation);
    const members = real.length === 1 ? 0 : real.reduce((sum, one) => sum + one.members, 0);
    peak.jobs = Math.max(peak.jobs, real.length);
    peak.members = Math.max(peak.members, members);
    peak.simulations = Math.max(peak.simulations, running.size - real.length);
    for (let left = random.pick([1, 2, 9]); left > 0; left -= 1) await setImmediate();
    running.delete(job);
    ran.push(job);
  };
  await runPool(jobs, BUDGET, run, new AbortController().signal);
  assert.deepEqual(peak, BUDGET);
  assert.deepEqual([ran.length, new Set(ran).size], [jobs.length, jobs.length]);
});

test("pool: it is stopped → the running jobs end, and no other starts", async () => {
  const stop = new AbortController();
  const jobs = Array.from({ length: 9 }, () => ({ files: [], members: 3, isSimulation: false }));
  let ended = 0;
  const run = async () => {
    await setImmediate();
    stop.abort();
    ended += 1;
  };
  await runPool(jobs, BUDGET, run, stop.signal);
  assert.equal(ended, 3);
});
