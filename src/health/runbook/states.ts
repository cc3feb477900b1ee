/**
 * The problem states that can be diagnosed, each with what is wrong, the risk and the next command.
 * A member's log, its /readyz and `holdfast health` all take their text from here.
 * The first paragraph of each state's doc comment is published in docs/reference/findings.md.
 */
import { AGREEMENT_STATES } from "./agreement-states.ts";
import { ALARM_STATES } from "./alarm-states.ts";
import { CLUSTER_STATES } from "./cluster-states.ts";
import { MEMBER_STATES } from "./member-states.ts";
import { OUTPUT_STATES } from "./output-states.ts";
import { QUOTA_STATES } from "./quota-states.ts";
import { REACH_STATES } from "./reach-states.ts";
import { REPLICA_STATES } from "./replica-states.ts";
import { REPORT_STATES } from "./report-states.ts";
import { RESOURCE_STATES } from "./resource-states.ts";
import { RULE_STATES } from "./rule-states.ts";
import { SETTING_STATES } from "./setting-states.ts";
import type { Finding } from "./finding.ts";
import type { Relations } from "./relations.ts";
import type { RunbookRow } from "./row.ts";

const TABLE = {
  ...MEMBER_STATES,
  ...SETTING_STATES,
  ...ALARM_STATES,
  ...CLUSTER_STATES,
  ...REACH_STATES,
  ...REPLICA_STATES,
  ...REPORT_STATES,
  ...AGREEMENT_STATES,
  ...RESOURCE_STATES,
  ...OUTPUT_STATES,
  ...QUOTA_STATES,
  ...RULE_STATES,
};

export type StateName = keyof typeof TABLE;
type FactsOf = { [State in StateName]: Parameters<(typeof TABLE)[State]>[0] };
const STATES: { [State in StateName]: (facts: FactsOf[State]) => RunbookRow } = TABLE;

/** All finding codes. */
export const STATE_NAMES = Object.keys(TABLE) as StateName[];

/** Builds the finding for a state. A `name` of "" makes it a finding about the cluster. */
export function diagnose<State extends StateName>(state: State, facts: FactsOf[State]): Finding {
  const { name, place: _, ...parameters } = facts;
  return { state, ...(name === "" ? {} : { member: name }), ...STATES[state](facts), parameters };
}

/** The finding's relations. Empty for an unknown code, which a newer release may report. */
export function relationsOf({ state, parameters = {} }: Finding): Relations {
  if (!Object.hasOwn(TABLE, state)) return {};
  const row = TABLE[state as StateName];
  return "relations" in row ? row.relations(parameters) : {};
}

type Failure = { readonly name: string; readonly cause: string };
type FailureState = { [S in StateName]: Failure extends FactsOf[S] ? S : never }[StateName];

/** A list with the finding for a failure, or an empty list if there is no `cause`. */
export function failing(state: FailureState, name: string, cause: string | undefined): Finding[] {
  return cause ? [diagnose(state, { name, cause })] : [];
}
