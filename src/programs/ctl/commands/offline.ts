/**
 * The commands that etcdctl had up to 3.5, and that then moved to etcdutl. They are available
 * whichever version --compat selects: recovery scripts call them after deleting the data directory,
 * when a missing command would leave the member without data.
 */
import { loadUtlCommand } from "#utl";
import type { Command } from "../command.ts";

export async function offlineCommand(name: string): Promise<Command> {
  const command = await loadUtlCommand(name);
  return {
    ...command,
    examples: command.examples.map(({ line, says }) => ({
      line: line.replace("etcdutl", "etcdctl"),
      says,
    })),
    run: (context, args, flags) => {
      context.settle();
      context.err(`Deprecated: Use \`etcdutl ${name}\` instead.\n\n`);
      return command.run(context, args, flags);
    },
  };
}
