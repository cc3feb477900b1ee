/** The generic command types of cli/, specialized for utl. */
import type { CliOutput, Command, CommandEntry, Invocation } from "#cli";

export type UtlCommand = Command<Invocation<CliOutput>>;
export type UtlEntry = CommandEntry<Invocation<CliOutput>>;
