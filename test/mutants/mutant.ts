/**
 * Bugs on purpose. A mutant is a patch of the sources, applied to a copy of them. If what watches
 * over Holdfast is worth anything, it finds each of them.
 */
import type { MemberSettings } from "../../src/member/index.ts";
import type { Patch } from "../harness/patched-copy.ts";
import type { Profile } from "../model/profiles.ts";
import type { FaultKind } from "../sim/faults/kinds.ts";
import type { TrafficPlan } from "../sim/traffic.ts";

/** How a mutant is looked for. */
export type Trial =
  | {
      /** Simulated clusters, seed after seed; what is not said here the seed chooses. */
      readonly kind: "simulate";
      readonly members?: number;
      readonly simulatedMs?: number;
      readonly faults?: readonly FaultKind[];
      readonly hasLocks?: boolean;
      readonly settings?: Partial<MemberSettings>;
      readonly diskDelayMaxMs?: number;
      readonly traffic?: Partial<Omit<TrafficPlan, "changes">>;
      readonly profile?: Partial<Profile>;
    }
  /** All states of three members' consensus. */
  | { readonly kind: "explore"; readonly scope: string }
  /** A test of the sources. */
  | { readonly kind: "test"; readonly file: string };

export interface Mutant {
  readonly name: string;
  /** What goes wrong, and where it did so before. */
  readonly story: string;
  readonly patches: readonly Patch[];
  readonly trial: Trial;
}
