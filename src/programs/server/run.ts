/** Runs the server or the agent. Help and version are printed without loading a member's code. */
import { printAll, STDOUT } from "#host/print";
import { enableWorkerHeapLimits } from "./process/runtime-flags.ts";

const MAY_ASK_FOR_TEXT = /^--?(h|help|version)(=|$)/;

export async function runServer(parts: readonly string[], isAgent: boolean): Promise<void> {
  if (parts.some((part) => MAY_ASK_FOR_TEXT.test(part))) {
    const text = (await import("./config/texts.ts")).textFor(parts, isAgent);
    if (text !== undefined) return printAll(STDOUT, text);
  }
  enableWorkerHeapLimits();
  await (await import("./serve.ts")).serve(parts, isAgent);
}
