/** The generic command types of cli/, specialized for ctl. */
import type { Command as KitCommand, CommandEntry } from "#cli";
import type { Context } from "./context.ts";

export type Command = KitCommand<Context>;

/** The headings of the help text, in order. */
export const GROUPS = ["Key-value", "Cluster", "Concurrency", "Authentication", "Utility"] as const;
export type Group = (typeof GROUPS)[number];

export interface CtlCommandEntry extends CommandEntry<Context> {
  readonly group: Group;
}
