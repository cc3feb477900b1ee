/** Runs the server or the agent. Help and version are printed without loading a member's code. */
import { printAll, STDOUT } from "#host/print";
import { textFor } from "./config/texts.ts";

export async function runServer(parts: readonly string[], isAgent: boolean): Promise<void> {
  const text = textFor(parts, isAgent);
  if (text !== undefined) printAll(STDOUT, text);
  else await (await import("./serve.ts")).serve(parts, isAgent);
}
