/** What the tables of problem states are made of. */
import type { Finding } from "./finding.ts";

export type Row = Omit<Finding, "state" | "member">;
/** The inputs of a state's message templates. They always include the member's name. */
export type Facts<More = unknown> = { readonly name: string } & Readonly<More>;

export function error(problem: string, risk: string, action: string): Row {
  return { severity: "error", problem, risk, action };
}

export function warning(problem: string, risk: string, action: string): Row {
  return { severity: "warning", problem, risk, action };
}

/** Adds the commands that carry out the row's action. */
export function withCommands(row: Row, ...commands: string[]): Row {
  return commands.length === 0 ? row : { ...row, commands };
}

/** Discards all history before `revision`, and returns when its space is free. */
export const compaction = (revision: number): string =>
  `holdfast ctl compaction --physical ${revision}`;

export const list = (names: readonly string[]): string => names.toSorted().join(", ");

export const REDUNDANCY = "the cluster tolerates one failure fewer";
export const IF_NOT_ENOUGH = "if that frees too little, delete keys and check again, or";
export const RAISE_MEMORY = "raise its memory limit and restart it";
