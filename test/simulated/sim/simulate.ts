/**
 * One run: a whole cluster, its clients and its faults, all from one seed, in this thread and on
 * simulated time. The same plan gives the same run, line by line of its trace.
 */
import { Prng } from "#base";
import { SimulatedCluster } from "../cluster/harness.ts";
import type { ClusterAuth } from "../cluster/node.ts";
import { Schedule } from "./faults/schedule.ts";
import { LockTraffic } from "./lock-traffic.ts";
import { CheckFailed, type Failure, failureOf, type Outcome } from "./outcome.ts";
import { planAuth } from "./patterns/administrator.ts";
import { PatternTraffic } from "./patterns/traffic.ts";
import { makePlan, type Plan, type PlanOptions } from "./plan.ts";
import { PriorityOperator } from "./priorities.ts";
import { QuotaOperator } from "./quotas.ts";
import { checkReplicas } from "./replicas.ts";
import { planTokens, RightsTraffic } from "./rights/traffic.ts";
import { Traffic } from "./traffic.ts";

export interface SimulateOptions extends PlanOptions {
  /** Run this plan, and ignore the other planning options. */
  readonly plan?: Plan;
  /** File that receives the full trace. */
  readonly traceFile?: string;
}

/** The witness directory of each host. A disk rollback does not affect it. */
const WITNESS = "/witness";
/** Short enough for a watch to get progress notifications while it is forwarded. */
const PROGRESS_INTERVAL_MS = 500;

/** Does not reject when a check fails; the failure is part of the outcome. */
export async function simulate(options: SimulateOptions): Promise<Outcome> {
  const plan = options.plan ?? makePlan(options);
  const startedMs = performance.now();
  const cpuBefore = process.cpuUsage();
  const cluster = new SimulatedCluster({
    seed: plan.seed,
    size: plan.members,
    settings: plan.settings,
    auth: authOf(plan),
    hasClientCertificates: plan.hasRights === true,
    siteRoundTripsMs: plan.siteRoundTripsMs,
    diskDelayMaxMs: plan.diskDelayMaxMs,
    hasColdStores: plan.hasColdStores,
    ...(plan.traffic.usesRpc === true && { progressIntervalMs: PROGRESS_INTERVAL_MS }),
    ...(plan.hasWitness === true ? { witnessDirectory: WITNESS } : {}),
    ...(options.traceFile === undefined ? {} : { traceFile: options.traceFile }),
  });
  cluster.driftMax = plan.drift;
  const traffic = trafficOf(cluster, plan);
  const schedule = new Schedule(cluster, plan.faults, () => traffic.refusals);
  let failure: Failure | undefined;
  try {
    await run(cluster, schedule, traffic, plan);
  } catch (error) {
    failure = failureOf(error, cluster.nowMs);
    cluster.note(`failed: ${failure.check}: ${failure.message}`);
  }
  const digest = cluster.trace.digest();
  const observations = schedule.observe();
  const simulatedMs = cluster.nowMs;
  cluster.abandon();
  const cpu = process.cpuUsage(cpuBefore);
  return {
    seed: plan.seed,
    plan,
    ok: failure === undefined,
    ...(failure === undefined ? {} : { failure }),
    digest,
    figures: {
      simulatedMs,
      wallMs: performance.now() - startedMs,
      cpuMs: (cpu.user + cpu.system) / 1_000,
      asked: traffic.asked,
      answered: traffic.answered,
      overQuota: traffic instanceof Traffic ? traffic.overQuota : 0,
      observations,
      faults: schedule.figures,
    },
  };
}

function authOf({ hasPatterns, hasRights, traffic }: Plan): ClusterAuth | undefined {
  const prng = new Prng(traffic.seed + 3);
  if (hasRights === true) return planTokens(prng);
  return hasPatterns === true ? planAuth(prng) : undefined;
}

function trafficOf(
  cluster: SimulatedCluster,
  plan: Plan,
): Traffic | LockTraffic | PatternTraffic | RightsTraffic {
  const prng = new Prng(plan.traffic.seed);
  if (plan.hasRights === true) return new RightsTraffic(cluster, prng);
  if (plan.hasPatterns === true) return new PatternTraffic(cluster, prng);
  if (plan.hasLocks === true) return new LockTraffic(cluster, prng);
  const hasDrift = plan.faults.some(({ kind }) => kind === "clockDrift");
  return new Traffic(cluster, plan.traffic, prng, hasDrift ? plan.drift : 0);
}

async function run(
  cluster: SimulatedCluster,
  schedule: Schedule,
  traffic: ReturnType<typeof trafficOf>,
  plan: Plan,
): Promise<void> {
  const priorities =
    plan.hasPriorities === true
      ? new PriorityOperator(cluster, new Prng(plan.traffic.seed + 2))
      : undefined;
  await cluster.startAll();
  for (let at = 1; at <= (plan.replicas ?? 0); at += 1) await cluster.joinReplica(`r${at}`);
  if ("prepare" in traffic) await traffic.prepare();
  priorities?.start();
  traffic.start();
  const quotas = new QuotaOperator(cluster, new Prng(plan.traffic.seed + 1));
  if (plan.hasQuotas === true) quotas.start();
  await schedule.during(plan.simulatedMs);
  quotas.stop();
  priorities?.stop();
  await traffic.finish();
  await cluster.heal();
  await priorities?.check();
  await traffic.settle();
  traffic.check(schedule.compacted);
  if (plan.hasQuotas === true) quotas.check();
  await cluster.sameHash();
  await checkReplicas(cluster);
  const [request] = cluster.invariants.forkReports;
  if (request !== undefined) throw new CheckFailed("one fault needs no operator", request);
  // A diverged member that an operator removed has exited, and serves nothing.
  const astray = cluster.nodes.find(
    (node) => node.isAstray && (node.isRunning || !node.wasRemoved),
  );
  if (astray !== undefined) {
    throw new CheckFailed("wrong states are found", `${astray.host} serves from a wrong state`);
  }
}
