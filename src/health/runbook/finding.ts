/** A diagnosed problem of one member or of the cluster: a filled-in template from states.ts. */
import { printable } from "#base";

/** `error`: an operator must act. `warning`: the cluster repairs it, or it can wait. */
export type Severity = "error" | "warning";

export interface Finding {
  /** The problem's stable code. Any string, since a newer member may report new ones. */
  readonly state: string;
  readonly severity: Severity;
  /** The member's name; missing when the finding is about the cluster. */
  readonly member?: string;
  /** What is wrong. */
  readonly problem: string;
  /** What is at risk. */
  readonly risk: string;
  /** What to do next. */
  readonly action: string;
  /** Shell commands that carry out `action`, in order. Missing if commands cannot do it. */
  readonly commands?: readonly string[];
  /** The facts that the texts were made from. */
  readonly parameters?: Readonly<Record<string, unknown>>;
  /** Set if the finding describes work in progress, which finishes without an operator. */
  readonly isProgress?: true;
  /** On a symptom: the index of its cause among the findings of the same assessment. */
  readonly causedBy?: number;
}

/** Formats a finding as the line that the log, /readyz and `holdfast health` all show. */
export function findingText({ member, problem, risk, action }: Finding): string {
  const about = member === undefined ? "" : `${member}: `;
  return printable(`${about}${problem}. Risk: ${risk}. Next: ${action}`);
}

/** The well-formed findings in a JSON value that came from a member. */
export function parseFindings(value: unknown): Finding[] {
  if (!Array.isArray(value)) return [];
  return value.flatMap((row: Partial<Record<keyof Finding, unknown>> | null) => {
    const { state, severity, member, problem, risk, action, commands, parameters } = row ?? {};
    const isText = [state, problem, risk, action, member ?? ""].every(
      (one) => typeof one === "string",
    );
    if (!isText || (severity !== "error" && severity !== "warning")) return [];
    const about = member === undefined ? {} : { member };
    const isList = Array.isArray(commands) && commands.every((one) => typeof one === "string");
    const remedy = isList ? { action, commands } : { action };
    const facts = typeof parameters === "object" && parameters !== null ? { parameters } : {};
    const work = row?.isProgress === true ? { isProgress: true } : {};
    return [{ state, severity, ...about, problem, risk, ...remedy, ...facts, ...work } as Finding];
  });
}
