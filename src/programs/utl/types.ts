/** The generic command types of cli/, specialized for utl. */
import type { CliOutput, Command, Entry, Invocation } from "#cli";

export type UtlCommand = Command<Invocation<CliOutput>>;
export type UtlEntry = Entry<Invocation<CliOutput>>;
