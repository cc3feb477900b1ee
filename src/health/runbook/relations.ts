/** What a row of the runbook says about other findings: which it explains, and what follows. */
import type { RunbookRow } from "./row.ts";

/** Kinds of finding, from the deepest cause to the last effect. None explains an earlier one. */
export const KINDS = [
  "fork",
  "conflict",
  "divergence",
  "data-loss",
  // Its advice removes one of two clusters.
  "intruder",
  "other-cluster",
  // The default, which nothing explains.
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
  /** Findings of these kinds are its symptoms, if they concern one of its hosts, or no host. */
  readonly explains?: readonly Kind[];
  /** As `explains`, but those findings are dropped, because their advice would do harm. */
  readonly replaces?: readonly Kind[];
  /** It also explains findings about other hosts. */
  readonly isClusterWide?: true;
  /** The hosts do not all hold the same data, even if each serves. */
  readonly isSplit?: true;
  /** The member takes no part in Raft. */
  readonly isOutOfRaft?: true;
  /** The member waits for a repair that only a Holdfast leader makes. */
  readonly needsLeader?: true;
  /** The check of /readyz that fails while it keeps the member from serving. */
  readonly fails?: FaultCheck;
  /** Its place in the move to the cluster secret. Only the earliest step is reported. */
  readonly step?: number;
}

/** What follows when a host without a vote drops out, and when a voter does. */
export const HOST_EFFECTS: readonly Kind[] = ["link", "isolation", "lag", "forwarding"];
export const VOTER_EFFECTS: readonly Kind[] = [...HOST_EFFECTS, "redundancy", "shortage"];
/** What follows when the others refuse a host's certificate. */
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

/** The parameters may be those of another release. */
export type RelationsOf = (parameters: Readonly<Record<string, unknown>>) => Relations;

/** A row with its relations. They are looked up by code, so they hold for older hosts too. */
export function related<Facts>(
  relations: Relations | RelationsOf,
  row: (facts: Facts) => RunbookRow,
): ((facts: Facts) => RunbookRow) & { readonly relations: RelationsOf } {
  return Object.assign(row, {
    relations: typeof relations === "function" ? relations : () => relations,
  });
}
