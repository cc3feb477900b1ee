/**
 * Cause-and-effect relations between findings, which group symptoms under their root cause.
 *
 * Kinds have a fixed order, so explanations cannot form a cycle.
 */
import type { RunbookRow } from "./row.ts";

/** Kinds of finding, ordered from root cause to symptom. A kind never explains an earlier kind. */
export const KINDS = [
  "fork",
  "conflict",
  "divergence",
  "data-loss",
  // A second cluster uses this cluster's address or backups. The advice is to stop one of them.
  "intruder",
  "other-cluster",
  // The default kind. It is never a symptom of another finding.
  "fault",
  "repair",
  "clock",
  "handshake",
  "partition",
  "outage",
  "absence",
  "link",
  "isolation",
  "lag",
  "forwarding",
  "quota-setting",
  "quota-use",
  "index-use",
  "disk-use",
  "redundancy",
  "shortage",
] as const;
export type Kind = (typeof KINDS)[number];

export type FaultCheck = "data_corruption" | "data_directory" | "incarnation" | "time_travel";

export interface Relations {
  readonly kind?: Kind;
  /**
   * Findings of these kinds are symptoms of this finding, if they are about one of the same hosts
   * or about the whole cluster.
   */
  readonly explains?: readonly Kind[];
  /**
   * Like `explains`, but findings of these kinds are dropped, because their advice would do harm.
   */
  readonly replaces?: readonly Kind[];
  /** Set if this finding also explains findings about other hosts. */
  readonly isClusterWide?: true;
  /** Set if the finding means that hosts have different data, even if they all serve clients. */
  readonly isSplit?: true;
  /** Set if the finding means that the member takes no part in Raft. */
  readonly isOutOfRaft?: true;
  /** Set if the member is waiting for a repair that only a Holdfast leader can perform. */
  readonly needsLeader?: true;
  /** The /readyz check that fails while this problem keeps the member from serving. */
  readonly fails?: FaultCheck;
  /** The step number in the TLS transition. Only the earliest unfinished step is reported. */
  readonly step?: number;
}

/** The symptoms of losing a non-voting host. VOTER_EFFECTS adds the symptoms of losing a voter. */
export const HOST_EFFECTS: readonly Kind[] = ["link", "isolation", "lag", "forwarding"];
export const VOTER_EFFECTS: readonly Kind[] = [...HOST_EFFECTS, "redundancy", "shortage"];
/** The symptoms that appear when peers reject a host's certificate. */
export const REFUSAL_EFFECTS: readonly Kind[] = [
  "handshake",
  "partition",
  "outage",
  "absence",
  ...VOTER_EFFECTS,
];

export const TWO_TIMELINES: Relations = {
  explains: [
    "divergence",
    "data-loss",
    "other-cluster",
    "repair",
    "partition",
    "outage",
    "absence",
    ...VOTER_EFFECTS,
  ],
  replaces: ["intruder", "shortage"],
  isClusterWide: true,
  isSplit: true,
};

/**
 * Computes relations from a finding's parameters, which are untyped because they may come from
 * another release.
 */
export type RelationsOf = (parameters: Readonly<Record<string, unknown>>) => Relations;

/**
 * Attaches cause-and-effect relations to `row`, the function that builds a finding's texts.
 * Relations are looked up by finding code, so they also apply to findings that other hosts report.
 */
export function related<Facts>(
  relations: Relations | RelationsOf,
  row: (facts: Facts) => RunbookRow,
): ((facts: Facts) => RunbookRow) & { readonly relations: RelationsOf } {
  return Object.assign(row, {
    relations: typeof relations === "function" ? relations : () => relations,
  });
}
