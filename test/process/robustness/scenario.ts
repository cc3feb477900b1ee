/** Shared by the single-fault suites: a cluster under load that is checked after each fault. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { Prng } from "#base";
import { ProcessCluster, type ClusterOptions } from "../../support/harness/cluster.ts";
import { numberFromEnv, poll, UNDER_TEST } from "../../support/harness/process.ts";
import type { Call } from "../../support/model/history.ts";
import { profileNamed } from "../../support/model/profiles.ts";
import { CheckedCluster } from "./checked-cluster.ts";
import { compressionFlagsOf } from "../../support/harness/compression.ts";

export const RUNS = numberFromEnv("ROBUSTNESS_RUNS", 1);
export const SEED = numberFromEnv("SEED", 1);
/** Writes before a fault, to ensure load, and after it, to show that the cluster recovered. */
const WRITES_AROUND = 100;
/** Writes that are not acknowledged within this time count as failed. */
const WRITES_MS_MAX = 60_000;
/** Errors that are expected while members go down and come back. Any other fails the test. */
const TRANSIENT =
  /^(1|4|8|14) |proposal dropped|context (canceled|deadline)|for learner|primary lessor/;

/** Clients retry until they get a response. Compaction is off, since it would disturb HashKV. */
const PROFILE = {
  ...profileNamed("mixed"),
  clients: 12,
  restMaxMs: 10,
  keys: 40,
  leaseClients: 1,
  controllers: 0,
  watchers: 0,
  hasAlarms: false,
  compactEveryMs: 0,
  timeoutMs: 1_000,
  isPatient: true,
};

export class Scenario extends CheckedCluster {
  readonly random = new Prng(SEED);
  #resetMs = 0;
  #isStarted = false;

  constructor(cluster: ProcessCluster) {
    super(cluster, PROFILE, new Prng(SEED));
  }

  get #writes(): Call[] {
    return this.traffic.side.recorder.calls.filter(
      ({ request, outcome }) =>
        outcome.kind === "ok" &&
        request.kind === "kv" &&
        request.success.some(({ kind }) => kind !== "range"),
    );
  }

  get load(): { acknowledged: (more: number) => Promise<void> } {
    return { acknowledged: (more) => this.#acknowledged(more) };
  }

  /** Resolves when `more` further writes have been acknowledged. */
  async #acknowledged(more: number): Promise<void> {
    const wanted = this.#writes.length + more;
    const isDone = async (): Promise<boolean> => this.#writes.length >= wanted;
    await poll(`${more} more writes acknowledged`, isDone, WRITES_MS_MAX);
  }

  /** Before a fault: starts the traffic and waits until writes succeed. */
  async warm(): Promise<void> {
    this.traffic.start();
    this.#isStarted = true;
    await this.#acknowledged(WRITES_AROUND);
    this.#resetMs = performance.now();
  }

  /** After a fault, with all members running: checks that writes succeed and nothing was lost. */
  async settle(what: string): Promise<void> {
    await this.#acknowledged(WRITES_AROUND);
    await this.rest();
    assert.deepEqual(this.strangeRefusals(), [], `${what}: requests that failed`);
    assert.deepEqual(await this.verdict({ haveLeasesEnded: false }), [], what);
  }

  async rest(): Promise<void> {
    if (this.#isStarted) await this.traffic.stop();
    this.#isStarted = false;
  }

  strangeRefusals(): string[] {
    const { calls } = this.traffic.side.recorder;
    return calls.flatMap(({ outcome, request }) =>
      outcome.kind === "unknown" && outcome.error !== NOT_ANSWERED && !TRANSIENT.test(outcome.error)
        ? [`${request.kind}: ${outcome.error}`]
        : [],
    );
  }

  /** The longest gap between two acknowledged writes since the last `warm`. */
  get gapMs(): number {
    let lastMs = this.#resetMs;
    let gapMs = 0;
    for (const { returnedMs } of this.#writes) {
      if (returnedMs < this.#resetMs) continue;
      gapMs = Math.max(gapMs, returnedMs - lastMs);
      lastMs = Math.max(lastMs, returnedMs);
    }
    return gapMs;
  }
}

/** The recorder's error text for a call that is still in flight. */
const NOT_ANSWERED = "no answer yet";

/** Starts a cluster, then `runs` times applies load, injects the fault and checks the result. */
export async function runScenario(
  t: TestContext,
  options: Partial<ClusterOptions>,
  fault: (scenario: Scenario, run: number) => Promise<void>,
  runs = RUNS,
): Promise<void> {
  const defaults = { members: 3, flagsOf: compressionFlagsOf(UNDER_TEST) };
  const scenario = new Scenario(
    await ProcessCluster.start(UNDER_TEST, { ...defaults, ...options }),
  );
  try {
    for (let run = 0; run < runs; run += 1) {
      await scenario.warm();
      await fault(scenario, run);
      await scenario.settle(`run ${run}, seed ${SEED}`);
      t.diagnostic(
        `run ${run}: longest time without an acknowledged write ${scenario.gapMs | 0} ms`,
      );
    }
    const { answered, refusals } = scenario.traffic.side;
    t.diagnostic(`${answered} requests answered, ${refusals} not, or refused`);
  } catch (error) {
    for (const member of scenario.cluster.members) {
      t.diagnostic(`${member.name}:\n${member.server.tail(15)}`);
    }
    throw error;
  } finally {
    await scenario.dispose();
  }
}
