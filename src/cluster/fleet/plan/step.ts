/** The planner's result: a step to take, the rule that blocks all steps, or convergence. */
import type { FleetRecord } from "../record.ts";
import type { HostReport } from "../report.ts";

export type Action =
  | { readonly kind: "add"; readonly peerUrls: readonly string[] }
  | { readonly kind: "update"; readonly id: string; readonly peerUrls: readonly string[] }
  | { readonly kind: "promote" | "remove" | "transfer" | "clear-alarm"; readonly id: string };

/** One plan step. The leader commits `changes` and `text` to the fleet record, then acts. */
export interface PlanStep {
  readonly state: "acting";
  readonly text: string;
  readonly changes?: Partial<FleetRecord>;
  readonly action?: Action;
  /** Set if the step is only bookkeeping, and is not listed among the fleet's events. */
  readonly isQuiet?: true;
}

/** The rules that can block the planner. docs/operating/fleet.md explains each. */
export type Rule =
  | "bootstrap"
  | "quorum"
  | "no-agent"
  | "repair"
  | "catching-up"
  | "dead-after"
  | "no-standby"
  | "no-link"
  | "address-in-use"
  | "tls-transition"
  | "voter-zones"
  | "restarting";

export interface Blocked {
  readonly state: "blocked";
  readonly rule: Rule;
  readonly text: string;
}

export type FleetPlan = PlanStep | Blocked | { readonly state: "converged"; readonly text: string };

export function step(text: string, action?: Action, changes?: Partial<FleetRecord>): PlanStep {
  return { state: "acting", text, ...(action && { action }), ...(changes && { changes }) };
}

/**
 * The step that adds a learner and invites `host` to run it. The invitation becomes invalid if the
 * host's agent restarts.
 */
export function invite(host: HostReport, role: "learner" | "replica"): PlanStep {
  const { id, name, ticket, peerUrls } = host;
  return step(
    `add ${name} as a ${role}`,
    { kind: "add", peerUrls },
    { invited: { host: id, ticket } },
  );
}

export function blocked(rule: Rule, text: string): Blocked {
  return { state: "blocked", rule, text };
}

export function seconds(ms: number): string {
  return `${Math.ceil(ms / 1000)}s`;
}
