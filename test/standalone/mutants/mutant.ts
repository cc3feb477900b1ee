/**
 * A mutant is a deliberate bug, patched into a copy of the sources. The simulator, the explorer or
 * a test must catch each of them. Add one to a file that list.ts imports. If random faults need
 * dozens of seeds to expose it, name a scripted scenario instead.
 */
import type { MemberSettings } from "#member";
import type { Patch } from "../../support/harness/patched-copy.ts";
import type { Profile } from "../../support/model/profiles.ts";
import type { FaultKind } from "../../simulated/sim/faults/kinds.ts";
import type { TrafficPlan } from "../../simulated/sim/traffic.ts";

/** The test that is expected to catch a mutant. */
export type Trial =
  | {
      /** Simulated runs, one seed after another. The seed chooses whatever is not set here. */
      readonly kind: "simulate";
      readonly members?: number;
      readonly simulatedMs?: number;
      readonly faults?: readonly FaultKind[];
      readonly hasLocks?: boolean;
      readonly hasPatterns?: boolean;
      readonly hasForwarding?: boolean;
      readonly hasRights?: boolean;
      readonly settings?: Partial<MemberSettings>;
      readonly diskDelayMaxMs?: number;
      readonly traffic?: Partial<Omit<TrafficPlan, "changes">>;
      readonly profile?: Partial<Profile>;
    }
  /** Exhaustive exploration of the states of a few Raft nodes. */
  | { readonly kind: "explore"; readonly scope: string }
  /** Exhaustive exploration of forks and recoveries, within the bounds of CI. */
  | { readonly kind: "histories"; readonly scope: string }
  /** A test file, or only its tests whose names match the pattern `name`. */
  | {
      readonly kind: "test";
      readonly file: string;
      readonly name?: string;
      /** The test is in the long suite. */
      readonly isLong?: true;
    };

export interface Mutant {
  readonly name: string;
  /** What goes wrong, and where this bug has occurred before. */
  readonly story: string;
  readonly patches: readonly Patch[];
  readonly trial: Trial;
}
