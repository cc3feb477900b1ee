/**
 * Random switchovers under pauses, partitions, lag, clock steps, wipes and restores. After `switch`
 * has returned, no command may be running on an older value, or start on one.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { op } from "#client";
import { Prng } from "#base";
import { SwitchError, Switcher } from "../../../src/programs/guard/switchover.ts";
import { randomRuns } from "../../support/harness/long-suite.ts";
import { numberFromEnv } from "../../support/harness/process.ts";
import { KEY, REGISTRY, SimulatedGuard, startBeater } from "./simulated-guard.ts";
import { SimulatedHost, SimulatedStore, SimulatedTime } from "./simulated-store.ts";

const SWITCHOVERS = numberFromEnv("GUARD_SWITCHOVERS", randomRuns(250, 10_000));
const SWITCHOVERS_PER_SEED = 10;
const FIRST_SEED = numberFromEnv("SEED", 1);
/** Covers the largest maxStaleMs and stopMs below. */
const FORGOTTEN_BOUND_MS = 6_000;

class Scenario {
  readonly counts = { returned: 0, refused: 0, waitedOut: 0, starts: 0, resets: 0 };
  readonly #random: Prng;
  readonly #time = new SimulatedTime();
  readonly #store: SimulatedStore;
  readonly #hosts: SimulatedHost[] = [];
  readonly #guards: SimulatedGuard[] = [];
  /** The value of the last completed switchover. No command may run with a lower value. */
  #floor = 0;
  #lastValue = 0;
  #hasBeenReset = false;

  constructor(seed: number) {
    const random = new Prng(seed);
    this.#random = random;
    this.#store = new SimulatedStore(this.#time, random.chance(0.8));
    this.#store.put(KEY, "0");
    for (const name of ["a", "b"]) startBeater(this.#addHost(), name, random.pick([200, 400]));
    for (let count = 0; count < 3; count += 1) this.#addGuard();
  }

  #addHost(): SimulatedHost {
    const host = new SimulatedHost(this.#store, this.#random);
    this.#hosts.push(host);
    return host;
  }

  #addGuard(): void {
    const random = this.#random;
    const guard = new SimulatedGuard(this.#time, this.#addHost(), {
      method: random.pick(["quorum", "heartbeat"]),
      maxStaleMs: random.pick([2_000, 3_000]),
      stopMs: random.pick([100, 2_000]),
      onChange: random.pick(["restart", "restart", { signal: "SIGHUP" }]),
      lock: random.chance(0.4) ? "/lock" : undefined,
    });
    guard.isPolite = random.chance(0.3);
    this.#guards.push(guard);
  }

  #injectFault(host: SimulatedHost): void {
    const random = this.#random;
    const durationMs = random.pick([300, 2_500, 8_000, 15_000]);
    const during = (change: Partial<SimulatedHost>): void => {
      Object.assign(host, change);
      const healed = { isCut: false, hasQuorum: true, lagMs: 0, latencyMs: 5 };
      this.#time.after(durationMs, () => Object.assign(host, healed));
    };
    random.pick([
      () => during({ isCut: true }),
      () => during({ hasQuorum: false, lagMs: random.pick([1_000, 4_000, 30_000]) }),
      () => during({ lagMs: random.pick([1_000, 4_000, 30_000]) }),
      () => during({ latencyMs: random.pick([300, 1_500, 4_000]) }),
      () => this.#creepBehind(host),
      () => (host.pausedUntilMs = this.#time.monotonicMs() + durationMs),
      () => (host.wallStepMs = random.pick([-3_600_000, 3_600_000])),
    ])();
  }

  /** The lag grows so slowly that the heartbeat never stops changing. */
  #creepBehind(host: SimulatedHost): void {
    const creep = this.#time.every(100, () => (host.lagMs += 40));
    this.#time.after(25_000, () => {
      creep.cancel();
      host.lagMs = 0;
    });
  }

  #reset(): void {
    // The worst case: a guard cannot learn of the change.
    const { host } = this.#random.pick(this.#guards);
    host.isCut = true;
    this.#time.after(8_000, () => (host.isCut = false));
    this.#store.restore(this.#random.pick([0, this.#time.monotonicMs() - 5_000]));
    // The wipe or restore undid earlier switchovers, so commands may run on old values again.
    this.#floor = 0;
    this.#hasBeenReset = true;
    this.counts.resets += 1;
  }

  /** Called between any two events. */
  #check(): void {
    const running = this.#guards.filter(({ value }) => value !== undefined);
    for (const { value, log } of running) {
      if (Number(value) >= this.#floor) continue;
      assert.fail(
        `a command is on ${value} after the switch to ${this.#floor}:\n${log.join("\n")}`,
      );
    }
    const holders = running.filter(({ token }) => token !== undefined);
    assert.ok(holders.length <= 1 || this.#hasBeenReset, "two commands hold the lock");
  }

  async #run(ms: number, isDone = (): boolean => false): Promise<void> {
    await this.#time.run(ms, () => {
      this.#check();
      return isDone();
    });
  }

  async switchOver(): Promise<void> {
    const random = this.#random;
    const operator = new SimulatedHost(this.#store, random);
    for (let count = random.below(4); count > 0; count -= 1) {
      const host = random.pick([operator, ...this.#hosts]);
      this.#time.after(random.below(3_000), () => this.#injectFault(host));
    }
    if (random.chance(0.08)) this.#time.after(random.below(2_500), () => this.#reset());
    if (random.chance(0.1)) this.#time.after(random.below(2_500), () => this.#addGuard());
    await this.#run(1_000 + random.below(1_500));
    const value = (this.#lastValue += 1);
    const switcher = new Switcher(operator, {
      registryPrefix: REGISTRY,
      forgottenBoundMs: FORGOTTEN_BOUND_MS,
      onProgress: () => undefined,
    });
    let isOver = false;
    const switching = (async () => {
      const revision = await switcher.put(KEY, String(value));
      const { waitedOut } = await switcher.wait({ revision, key: KEY });
      // The store may have been wiped or restored meanwhile, which undoes the switchover.
      if (this.#storedValue() === value) this.#floor = value;
      this.counts.returned += 1;
      this.counts.waitedOut += waitedOut.length;
    })()
      .catch((error: unknown) => {
        if (!(error instanceof SwitchError)) throw error;
        this.counts.refused += 1;
      })
      .finally(() => (isOver = true));
    await this.#run(120_000, () => isOver);
    assert.ok(isOver, "the switchover never ended");
    await switching;
    this.counts.starts = this.#guards.reduce((sum, { supervisor }) => sum + supervisor.starts, 0);
  }

  #storedValue(): number {
    const success = [op.get(KEY)];
    const [read] = this.#store.commit({ compare: [], success, failure: [] }, 0).responses;
    return Number(read?.kind === "range" ? read.range.kvs[0]?.value.toString() : undefined);
  }
}

test(`simulation: after each of ${SWITCHOVERS} switchovers, no command uses the old value`, async (t) => {
  const total = { returned: 0, refused: 0, waitedOut: 0, starts: 0, resets: 0 };
  for (let seed = FIRST_SEED; total.returned < SWITCHOVERS; seed += 1) {
    const scenario = new Scenario(seed);
    for (let count = 0; count < SWITCHOVERS_PER_SEED; count += 1) {
      await scenario.switchOver().catch((error: unknown) => {
        throw new Error(`SEED=${seed} failed`, { cause: error });
      });
    }
    for (const name of Object.keys(total) as (keyof typeof total)[]) {
      total[name] += scenario.counts[name];
    }
    assert.ok(total.refused < 10 + total.returned / 5, "too many switchovers were refused");
  }
  t.diagnostic(JSON.stringify(total));
  assert.ok(total.starts > total.returned, "the commands hardly ran");
  assert.ok(total.waitedOut > 0 && total.resets > 0, "the faults had no effect");
});
