/**
 * The fault kinds, and the counters that show that a fault had an effect.
 *
 * To add one, add its row here, and a function that starts it and schedules its end with `later`.
 * Draw randomness from the fault's own `prng`, so that shrinking does not change it.
 */
import type { Observation } from "../observations.ts";

/**
 * The counters that each kind may raise. A fault counts as effective if one of them rose during the
 * fault or soon after. `coverage.test.ts` shows that the fault is the cause, by comparing with the
 * same run without it.
 */
export const FAULT_EFFECTS = {
  /* machines.ts */
  crash: ["leaderships", "sectorsLost", "refusals"],
  crashLeader: ["leaderships", "sectorsLost", "refusals"],
  crashInWrite: ["leaderships", "sectorsLost", "refusals"],
  blink: ["leaderships", "sectorsLost", "refusals"],
  kill: ["leaderships", "refusals"],
  crashAll: ["leaderships", "sectorsLost", "refusals"],
  pause: ["leaderships", "heldRuns", "refusals"],
  pauseLeader: ["leaderships", "refusals"],
  electionStorm: ["leaderships"],
  /* links.ts */
  isolate: ["leaderships", "appendsRefused", "refusals"],
  isolateLeader: ["leaderships", "refusals"],
  oneWay: ["leaderships", "appendsRefused", "refusals"],
  bridge: ["leaderships", "appendsRefused", "refusals"],
  split: ["leaderships", "appendsRefused", "refusals"],
  cuts: ["leaderships", "appendsRefused", "refusals"],
  slowLink: ["leaderships", "appendsRefused", "refusals"],
  loss: ["leaderships", "appendsRefused", "refusals"],
  duplicate: ["doubled"],
  reorder: ["appendsRefused", "overtaken"],
  breakSnapshot: ["snapshotsBroken"],
  fallBehind: ["snapshots"],
  /* sites.ts */
  crashSite: ["leaderships", "sectorsLost", "refusals"],
  isolateSite: ["leaderships", "appendsRefused", "refusals"],
  /* disks.ts */
  writeError: ["failures", "startsRefused", "diskErrors"],
  readError: ["failures", "startsRefused", "diskErrors"],
  fullDisk: ["failures", "startsRefused", "diskFull"],
  slowDisk: ["leaderships", "refusals"],
  bitFlip: ["repairEvents", "startsRefused", "failures"],
  storeCorruption: ["storesReplaced"],
  putBack: ["comebacks"],
  /* forwarding.ts */
  hungDisk: ["forwardedCalls"],
  cutLeaderLink: ["forwardedCalls"],
  breakForwarding: ["forwardingsBroken"],
  /* applies.ts */
  leftOut: ["storesReplaced"],
  wrongValue: ["storesReplaced"],
  twice: ["storesReplaced"],
  /* clocks.ts */
  clockJump: ["wrongClockReads"],
  clockDrift: ["leaderships", "campaigns"],
  /* membership.ts */
  changeMembers: ["membershipChanges"],
  replaceMember: ["membershipChanges"],
  /* operations.ts */
  moveLeader: ["leaderships"],
  compact: ["compactions"],
  defragment: ["defragmentations"],
} as const satisfies Readonly<Record<string, readonly Observation[]>>;

export type FaultKind = keyof typeof FAULT_EFFECTS;

export const FAULT_KINDS = Object.keys(FAULT_EFFECTS) as readonly FaultKind[];

/** Kinds that need more than one member. */
const BETWEEN_MEMBERS: ReadonlySet<FaultKind> = new Set<FaultKind>([
  "isolate",
  "isolateLeader",
  "oneWay",
  "bridge",
  "split",
  "cuts",
  "slowLink",
  "loss",
  "duplicate",
  "reorder",
  "breakSnapshot",
  "fallBehind",
  "moveLeader",
  "replaceMember",
  "storeCorruption",
  "putBack",
  "leftOut",
  "wrongValue",
  "twice",
]);

/** Kinds that only a plan with sites uses. */
export const SITE_KINDS: readonly FaultKind[] = ["crashSite", "isolateSite"];

/** Kinds that only a plan with forwarding uses. `forwarding.test.ts` shows their effects. */
const FORWARDING_KINDS: readonly FaultKind[] = ["hungDisk", "cutLeaderLink", "breakForwarding"];

/** The other kinds that a plan may use for a cluster of this size. */
export function kindsFor(members: number): readonly FaultKind[] {
  const kinds = FAULT_KINDS.filter((kind) => ![...SITE_KINDS, ...FORWARDING_KINDS].includes(kind));
  return kinds.filter((kind) => members > 1 || !BETWEEN_MEMBERS.has(kind));
}

/** One planned fault. Its own seed determines its target and severity. */
export interface Fault {
  readonly atMs: number;
  readonly kind: FaultKind;
  readonly lengthMs: number;
  readonly seed: number;
}
