/** The plan of one run. All of it is derived from the seed before the run begins. */
import { Prng } from "#base";
import type { MemberSettings } from "#member";
import type { SiteRoundTrips } from "../cluster/sites.ts";
import { type Fault, type FaultKind, kindsFor, SITE_KINDS } from "./faults/kinds.ts";
import { planTraffic, type TrafficPlan } from "./traffic.ts";

/** Largest gap between the faults of a burst. Many bugs need two faults at nearly the same time. */
const BURST_MAX_MS = 100;

/** Share of plans that run with `--rollback-protection strict`. */
const STRICT_SHARE = 0.25;

/** Share of plans that run lock and election clients instead of the key-value traffic. */
const LOCKS_SHARE = 0.15;
/** A member that applies an entry wrongly can grant a lock wrongly, until that is detected. */
const NOT_WITH_LOCKS: readonly FaultKind[] = ["leftOut", "wrongValue", "twice"];

/** Share of the other plans in which quotas are set, changed and deleted. */
const QUOTAS_SHARE = 0.3;

/** Share of plans in which the members have leader priorities, and an operator changes them. */
const PRIORITIES_SHARE = 0.2;

/** Share of plans in which clients call the RPC layer, and more faults make members forward. */
const FORWARDING_SHARE = 0.5;

/** Share of the plans with forwarding and plain key-value traffic that test rights instead. */
const RIGHTS_SHARE = 0.4;

export interface Plan {
  readonly seed: number;
  readonly members: number;
  /** How many replicas join the members before the faults begin. */
  readonly replicas?: number;
  /** How long faults are injected. */
  readonly simulatedMs: number;
  readonly settings: Partial<MemberSettings>;
  readonly diskDelayMaxMs: number;
  /** Reads of stored records wait for a prefetch. */
  readonly hasColdStores: boolean;
  /** Rate error of a drifting clock, as a fraction. */
  readonly drift: number;
  /** Members keep a witness file on a separate volume. */
  readonly hasWitness?: boolean;
  /** Lock and election clients run instead of the profile of `traffic`. */
  readonly hasLocks?: boolean;
  /** Programs on the client library run instead of the profile of `traffic`. */
  readonly hasPatterns?: boolean;
  /** Rights change, and users try all kinds of calls, instead of the profile of `traffic`. */
  readonly hasRights?: boolean;
  /** An operator sets, changes and deletes prefix quotas. */
  readonly hasQuotas?: boolean;
  /** The hosts are at three sites that are this far apart. */
  readonly siteRoundTripsMs?: SiteRoundTrips;
  /** The members have leader priorities, which an operator changes. */
  readonly hasPriorities?: boolean;
  readonly traffic: TrafficPlan;
  /** The faults to inject, sorted by time. */
  readonly faults: readonly Fault[];
}

export interface PlanOptions {
  readonly seed: number;
  readonly members?: number;
  readonly simulatedMs?: number;
  /** Use only these kinds. By default the seed chooses. */
  readonly faults?: readonly FaultKind[];
  /** By default the seed chooses, unless `faults` is given. */
  readonly hasLocks?: boolean;
  /** Likewise. */
  readonly hasQuotas?: boolean;
  readonly hasPriorities?: boolean;
  readonly hasForwarding?: boolean;
  readonly hasRights?: boolean;
  /** Runs the client library's patterns, and no other clients. */
  readonly hasPatterns?: boolean;
  /** Spreads the hosts over three sites, and adds the loss of a site to the faults. */
  readonly hasSites?: boolean;
  /** Adds one to three replicas. */
  readonly hasReplicas?: boolean;
}

export const SIMULATED_MS = 60_000;

/** An outage lasts up to this much longer than an election timeout. */
const OUTAGE_MS = 4_000;
const OUTAGE_REST_MS = 5_000;

export function makePlan(options: PlanOptions): Plan {
  const isAsked = options.hasRights === true;
  const only = isAsked && { hasLocks: false, hasQuotas: false, hasForwarding: true };
  const plan = planFaultsAndTraffic({ ...options, ...only });
  const isPlain = !plan.hasLocks && !plan.hasPatterns && !plan.hasQuotas;
  const isFree = options.faults === undefined && isPlain && plan.traffic.usesRpc === true;
  const isChosen = isFree && new Prng(plan.traffic.seed + 5).chance(RIGHTS_SHARE);
  if (!(options.hasRights ?? isChosen)) return plan;
  // The checks compare revisions between members, which a wrong apply makes differ.
  const faults = plan.faults.filter(({ kind }) => !NOT_WITH_LOCKS.includes(kind));
  return { ...plan, hasRights: true, faults };
}

function planFaultsAndTraffic(options: PlanOptions): Plan {
  const plan = options.hasSites === true ? planSites(options) : planOneSite(options);
  const prng = new Prng(plan.traffic.seed + 4);
  const isChosen = prng.chance(FORWARDING_SHARE) && options.faults === undefined;
  if (!(options.hasForwarding ?? isChosen)) return plan;
  // Patient clients would all spend an outage waiting for writes from before it was noticed.
  const timeoutMs = Math.min(plan.traffic.timeoutMs, prng.pick([1_000, 1_000, 10_000]));
  return {
    ...plan,
    traffic: { ...plan.traffic, timeoutMs, usesRpc: true, changes: { schemaClients: 2 } },
    faults: [...plan.faults, ...planOutages(prng, plan)].sort((a, b) => a.atMs - b.atMs),
  };
}

/** One member after another cannot serve. Often a second fault follows while it forwards. */
function planOutages(prng: Prng, plan: Plan): Fault[] {
  if (plan.members === 1) return [];
  const { electionTimeoutMs = 1_000 } = plan.settings;
  const kinds: FaultKind[] = ["hungDisk", "hungDisk", "cutLeaderLink", "cutLeaderLink"];
  kinds.push("storeCorruption");
  if (plan.hasLocks !== true && plan.hasPatterns !== true) kinds.push(prng.pick(NOT_WITH_LOCKS));
  const faults: Fault[] = [];
  for (let atMs = prng.below(OUTAGE_REST_MS); atMs < plan.simulatedMs;) {
    const lengthMs = electionTimeoutMs + prng.below(OUTAGE_MS);
    faults.push({ atMs, kind: prng.pick(kinds), lengthMs, seed: prng.uint32() });
    const delayMs = Math.round((electionTimeoutMs + prng.below(lengthMs)) / 2);
    const second = { atMs: atMs + delayMs, lengthMs: prng.below(OUTAGE_MS) };
    if (prng.chance(0.6) && second.atMs < plan.simulatedMs) {
      faults.push({ ...second, kind: "breakForwarding", seed: prng.uint32() });
    }
    atMs += lengthMs + prng.below(OUTAGE_REST_MS);
  }
  return faults;
}

function planSites(options: PlanOptions): Plan {
  const prng = new Prng(~options.seed >>> 0);
  const plan = planOneSite({ ...options, members: options.members ?? prng.pick([3, 3, 5]) });
  const roundTripMs = (): number => prng.pick([2, 40, 150]);
  const losses = options.faults === undefined ? planSiteLosses(prng, plan.simulatedMs) : [];
  return {
    ...plan,
    siteRoundTripsMs: [roundTripMs(), roundTripMs(), roundTripMs()],
    settings: {
      ...plan.settings,
      // The defaults, and what `holdfast health` advises for 150 ms.
      ...prng.pick([
        { electionTimeoutMs: 1_000, heartbeatMs: 100 },
        { electionTimeoutMs: 2_000, heartbeatMs: 200 },
      ]),
    },
    traffic: { ...plan.traffic, timeoutMs: Math.max(1_000, plan.traffic.timeoutMs) },
    faults: [...plan.faults, ...losses].sort((a, b) => a.atMs - b.atMs),
  };
}

/** A site is lost for up to this long, and there is about one loss in twice that time. */
const SITE_LOSS_MS = 10_000;

function planSiteLosses(prng: Prng, untilMs: number): Fault[] {
  const faults: Fault[] = [];
  for (let atMs = prng.below(SITE_LOSS_MS); atMs < untilMs; atMs += prng.below(4 * SITE_LOSS_MS)) {
    const lengthMs = prng.below(SITE_LOSS_MS);
    faults.push({ atMs, kind: prng.pick(SITE_KINDS), lengthMs, seed: prng.uint32() });
  }
  return faults;
}

function planOneSite(options: PlanOptions): Plan {
  const { seed, simulatedMs = SIMULATED_MS } = options;
  const prng = new Prng(seed);
  // Each part has its own seed, so that adding a random choice to one does not change the others.
  const part = (): Prng => new Prng(prng.uint32());
  const [sizes, shape, schedule] = [part(), part(), part()];
  const [traffic, repair, store] = [part(), part(), part()];
  const members = options.members ?? sizes.pick([1, 3, 3, 3, 3, 5]);
  const isFree = options.faults === undefined;
  const { hasPatterns = false } = options;
  const hasLocks = !hasPatterns && (options.hasLocks ?? (isFree && part().chance(LOCKS_SHARE)));
  const kindsOf = hasPatterns ? patternKinds : hasLocks ? lockKinds : planKinds;
  const replicas = options.hasReplicas === true ? 1 + sizes.below(3) : 0;
  const kinds = options.faults ?? kindsOf(schedule, members + replicas);
  return {
    seed,
    members,
    ...(replicas > 0 && { replicas }),
    simulatedMs,
    settings: {
      ...planSettings(shape),
      ...(needsSnapshots(kinds) ? shortLog(shape) : {}),
      ...(repair.chance(STRICT_SHARE) ? { rollbackProtection: "strict" } : {}),
      commitInterval: {
        intervalMs: store.pick([100, 500, 5_000]),
        operations: store.pick([10, 1_000, 10_000]),
      },
      // A value of 1 spreads nearly every delete and transaction over several event loop turns.
      applySliceUnits: store.pick([1, 1_024]),
    },
    diskDelayMaxMs: shape.pick([0, 0.5, 5]),
    hasColdStores: isFree && store.chance(1 / 3),
    drift: shape.pick([0.01, 0.1, 2, 15]),
    hasWitness: shape.chance(0.5),
    hasLocks,
    hasPatterns,
    hasQuotas:
      !hasPatterns && (options.hasQuotas ?? (isFree && !hasLocks && part().chance(QUOTAS_SHARE))),
    hasPriorities: options.hasPriorities ?? (isFree && part().chance(PRIORITIES_SHARE)),
    traffic: planTraffic(traffic),
    faults: planFaults(schedule, simulatedMs, kinds),
  };
}

/** Picks queue sizes and limits, including both extremes. */
function planSettings(prng: Prng): Partial<MemberSettings> {
  return {
    snapshotCount: prng.pick([5, 20, 100, 1_000, 10_000]),
    snapshotCatchUpEntries: prng.pick([0, 3, 10, 100, 5_000]),
    logSegmentBytes: prng.pick([16_384, 65_536, 1_000_000, 4_000_000]),
    ...prng.pick([
      { logCacheBytes: 0, logMemoryBytes: 100_000 },
      { logCacheBytes: 1_024 },
      { logCacheBytes: 65_536, logMemoryBytes: 300_000 },
      { logCacheBytes: 33_554_432 },
    ]),
    walsMax: prng.pick([1, 5]),
    compactStepRecords: prng.pick([1, 10, 1_000]),
    compactRestMs: prng.pick([1, 10, 200]),
    preVote: prng.chance(0.8),
    strictReconfig: prng.chance(0.5),
    electionTickAdvance: prng.chance(0.5),
    ...prng.pick([
      { electionTimeoutMs: 1_000, heartbeatMs: 100 },
      { electionTimeoutMs: 300, heartbeatMs: 30 },
      { electionTimeoutMs: 271, heartbeatMs: 29 },
      { electionTimeoutMs: 2_000, heartbeatMs: 100 },
    ]),
  };
}

function needsSnapshots(kinds: readonly FaultKind[]): boolean {
  return kinds.includes("fallBehind") || kinds.includes("breakSnapshot");
}

/** A log so short that a lagging follower soon needs a snapshot. */
function shortLog(prng: Prng): Partial<MemberSettings> {
  return {
    snapshotCount: prng.pick([5, 20, 50]),
    snapshotCatchUpEntries: prng.pick([0, 3, 10]),
  };
}

/** Longer than other faults, since the entries that a follower misses must be compacted first. */
const FALL_BEHIND_MS = 15_000;

function planKinds(prng: Prng, members: number): readonly FaultKind[] {
  const all = kindsFor(members);
  const share = prng.pick([0.1, 0.3, 0.6]);
  const some = all.filter(() => prng.chance(share));
  return some.length === 0 ? [prng.pick(all)] : some;
}

/** Fault kinds for lock runs. Always includes pauses, which let a retry overtake its first call. */
function lockKinds(prng: Prng, members: number): readonly FaultKind[] {
  const kinds = planKinds(prng, members).filter((kind) => !NOT_WITH_LOCKS.includes(kind));
  return [...kinds, ...Array.from({ length: 1 + (kinds.length >> 1) }, () => "pause" as const)];
}

/** Leases are safe only while clocks run at nearly the same rate. */
function patternKinds(prng: Prng, members: number): readonly FaultKind[] {
  return lockKinds(prng, members).filter((kind) => kind !== "clockDrift");
}

function planFaults(prng: Prng, untilMs: number, kinds: readonly FaultKind[]): Fault[] {
  // Either many short faults or few long ones, so that the cluster can work in between.
  const restMaxMs = prng.pick([1_000, 3_000, 10_000]);
  const lengthMaxMs = prng.pick([200, restMaxMs / 2, restMaxMs]);
  const faults: Fault[] = [];
  if (kinds.length === 0) return faults;
  for (let atMs = prng.below(restMaxMs); atMs < untilMs;) {
    const kind = prng.pick(kinds);
    const isLong = kind === "fallBehind" || kind === "breakSnapshot";
    const lengthMs = prng.below(isLong ? FALL_BEHIND_MS : lengthMaxMs);
    faults.push({ atMs, kind, lengthMs, seed: prng.uint32() });
    atMs += 1 + prng.below(prng.chance(0.3) ? BURST_MAX_MS : restMaxMs);
  }
  return faults;
}
