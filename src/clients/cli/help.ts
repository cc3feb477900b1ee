/** Help texts, generated from the declarations of a program and its commands. */
import { variableOf } from "./environment.ts";
import { type FlagKind, type FlagSpec, HELP_FLAG } from "./flag-spec.ts";
import type { Command, CommandEntry, Program } from "./program.ts";
import { columns } from "./table.ts";

export function programHelp(program: Program<never>): string {
  const { name, summary, description } = program;
  const listed = listedCommands(program);
  const sections = [...(program.groups ?? []), undefined].map((group) => {
    const entries = listed.filter((entry) => entry.group === group);
    const heading = group === undefined ? "Commands" : `${group} commands`;
    return entries.length === 0 ? "" : `\n${heading}:\n${commandList(entries)}`;
  });
  return (
    `${name} - ${summary}\n\nUsage:\n  ${name} [options] <command> [arguments]\n` +
    sections.join("") +
    (description === undefined ? "" : `\n${description}\n`) +
    footer(program, `Use "${name} <command> --help" for a command's options and examples.\n`)
  );
}

/** The subcommands of `group`; undefined when it has none. */
export function groupHelp(program: Program<never>, group: string): string | undefined {
  const entries = listedCommands(program).filter(({ name }) => name.startsWith(`${group} `));
  if (entries.length === 0) return undefined;
  const line = `${program.name} ${group} <subcommand>`;
  return (
    `Usage:\n  ${line}\n\nSubcommands:\n${commandList(entries)}` +
    footer(program, `Use "${line} --help" for a subcommand's options and examples.\n`)
  );
}

export function commandHelp(
  program: Program<never>,
  entry: CommandEntry<never>,
  command: Command<never>,
): string {
  const examples = command.examples.map(({ line, says }) => `  # ${says}\n  ${line}\n`).join("\n");
  return (
    `${entry.name || program.name} - ${entry.summary}\n\n${usageLine(program, entry, command)}` +
    (command.description === undefined ? "" : `\n${command.description}\n`) +
    (entry.aliases === undefined ? "" : `\nAliases:\n  ${entry.aliases.join(", ")}\n`) +
    (examples === "" ? "" : `\nExamples:\n${examples}`) +
    `\nOptions:\n${flagList([...command.flags, HELP_FLAG], program.syntax)}` +
    footer(program, "")
  );
}

export function fullName(program: Program<never>, entry: CommandEntry<never>): string {
  return `${program.name} ${entry.name}`.trimEnd();
}

export function usageLine(
  program: Program<never>,
  entry: CommandEntry<never>,
  command: Command<never>,
): string {
  return `Usage:\n  ${`${fullName(program, entry)} ${command.usage}`.trimEnd()}\n`;
}

/** One line for each flag, with its value's type and its default. */
export function flagList(flags: readonly FlagSpec[], syntax: "posix" | "go" = "posix"): string {
  return columns(flagRows(flags, syntax));
}

/** The two columns of `flagList`: the indented flag, and its description. */
export function flagRows(
  flags: readonly FlagSpec[],
  syntax: Program["syntax"],
): [string, string][] {
  return flags.map((flag) => {
    const short = flag.short === undefined ? "    " : `-${flag.short}, `;
    const name = syntax === "go" ? `-${flag.name}` : `${short}--${flag.name}`;
    const noun = flag.valueName ?? (flag.isPath === true ? "path" : NOUNS[flag.kind]);
    const hasDefault = flag.initial !== "" && !(flag.kind === "bool" && flag.initial === "false");
    const note = hasDefault ? ` (default ${flag.initial})` : "";
    return [
      `  ${name}${noun === "" ? "" : ` <${noun}>`}`,
      flag.help + (flag.isRequired === true ? " (required)" : note),
    ];
  });
}

const NOUNS: Readonly<Record<FlagKind, string>> = {
  bool: "",
  string: "text",
  int: "number",
  duration: "duration",
  list: "list",
  repeated: "text",
};

export function listedCommands(program: Program<never>): CommandEntry<never>[] {
  return program.commands.filter(({ name, isHidden }) => name !== "" && isHidden !== true);
}

function commandList(entries: readonly CommandEntry<never>[]): string {
  return columns(entries.map(({ name, summary }) => [`  ${name}`, summary]));
}

/** The global flags, or a pointer to them where the program has an `options` command. */
function footer(program: Program<never>, hint: string): string {
  const { name, envPrefix, globalFlags = [] } = program;
  const hasOptionsCommand = program.commands.some((entry) => entry.name === "options");
  const isListed = globalFlags.length > 0 && !hasOptionsCommand;
  const hints =
    hint +
    (hasOptionsCommand ? `Use "${name} options" for the options that every command takes.\n` : "") +
    (envPrefix === undefined
      ? ""
      : "Options can also be set in the environment: " +
        `${variableOf(envPrefix, "some-name")} sets --some-name.\n`);
  return (
    (isListed ? `\nGlobal options:\n${flagList(globalFlags, program.syntax)}` : "") +
    (hints === "" ? "" : `\n${hints}`)
  );
}
