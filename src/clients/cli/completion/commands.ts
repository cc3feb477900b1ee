/** The commands `completion bash|zsh|fish|powershell`, for any program's command table. */
import type { CliOutput } from "../io.ts";
import type { CommandEntry, Invocation } from "../program.ts";
import type { CompletionTable } from "./table.ts";

interface Shell {
  /** The line that loads the output of `command` into a running shell. */
  source(command: string): string;
  generator(): Promise<(table: CompletionTable) => string>;
}

const SHELLS: Readonly<Record<string, Shell>> = {
  bash: {
    source: (command) => `source <(${command})`,
    generator: async () => (await import("./bourne.ts")).bashCompletion,
  },
  zsh: {
    source: (command) => `source <(${command})`,
    generator: async () => (await import("./bourne.ts")).zshCompletion,
  },
  fish: {
    source: (command) => `${command} | source`,
    generator: async () => (await import("./fish.ts")).fishCompletion,
  },
  powershell: {
    source: (command) => `${command} | Out-String | Invoke-Expression`,
    generator: async () => (await import("./powershell.ts")).powershellCompletion,
  },
};

/** Returns a `completion` command for each shell. `name` is the program's name, a single word. */
export function completionCommands(name: string): CommandEntry<Invocation<CliOutput>>[] {
  return Object.entries(SHELLS).map(([shellName, shell]) => ({
    name: `completion ${shellName}`,
    summary: `Prints the completion script for ${shellName}`,
    load: async () => ({
      usage: "",
      examples: [
        {
          line: shell.source(`${name} completion ${shellName}`),
          says: "enable completion in the current shell",
        },
      ],
      flags: [],
      run: async ({ io, program }) => {
        const { completionTable } = await import("./table.ts");
        io.stdout((await shell.generator())(await completionTable(program)));
      },
    }),
  }));
}
