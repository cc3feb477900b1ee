/** The command-line kit's declarations, bound to what utl needs from its process. */
import type { CliOutput, Command, Entry, Invocation } from "../cli/index.ts";

export type UtlCommand = Command<Invocation<CliOutput>>;
export type UtlEntry = Entry<Invocation<CliOutput>>;
