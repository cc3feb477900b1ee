/** The commands, from the declarations that also drive parsing and `--help`. */
import {
  type Command,
  CONNECTION_FLAGS,
  type CommandEntry,
  type FlagSpec,
  type Program,
  type Verb,
} from "#cli";
import { flagRows, listedCommands } from "../../../src/clients/cli/help.ts";
import { CONSOLE } from "../../../src/programs/console/command.ts";
import { COMMANDS_V2, CTL } from "../../../src/programs/ctl/registry.ts";
import { V2_FLAGS } from "../../../src/programs/ctl/v2/flags.ts";
import { DEV } from "../../../src/programs/dev/options.ts";
import { DISASTER } from "../../../src/programs/disaster/command.ts";
import { GUARD } from "../../../src/programs/guard/program.ts";
import { PKI } from "../../../src/programs/pki/program.ts";
import { subnetProgram } from "../../../src/programs/subnet/commands/program.ts";
import { UTL } from "../../../src/programs/utl/registry.ts";
import { type Differences, ETCDCTL, ETCDCTL_V2, ETCDUTL } from "./etcd-commands.ts";
import { codeBlock, prose, sentence, table } from "./markdown.ts";

type Declaration = Omit<Command, "run"> & Pick<CommandEntry, "summary" | "aliases">;
type Subcommand = Declaration & Pick<CommandEntry, "name">;

/** What each verb runs. A string refers to the place where the verb is documented. */
const VERBS: Readonly<Record<Verb, Program<never> | Declaration | string>> = {
  agent:
    "Runs one host of a fleet. Takes the server's flags and [the agent flags](flags.md#agent).",
  console: CONSOLE,
  ctl: CTL,
  dev: DEV,
  disaster: DISASTER,
  guard: GUARD,
  health: "Short for [`holdfast ctl health`](#holdfast-ctl-health).",
  pki: PKI,
  subnet: subnetProgram(undefined),
  utl: UTL,
};

const FROM_ETCD: Readonly<Record<string, Differences>> = { etcdctl: ETCDCTL, etcdutl: ETCDUTL };

/** A paragraph that is laid out with spaces keeps its layout. */
function paragraphs(text = ""): string[] {
  return text
    .split("\n\n")
    .map((part) => (/ {2}/.test(part) ? codeBlock("text", part) : prose(part)));
}

function flagList(flags: readonly FlagSpec[]): string {
  return flagRows(flags, "posix")
    .map(([flag, help]) => prose(`- \`${flag.trim()}\`: ${help}`, "  "))
    .join("\n");
}

/** Many commands take all the connection flags, which are listed only once. */
function commandFlags(flags: readonly FlagSpec[]): string[] {
  if (!CONNECTION_FLAGS.every((flag) => flags.includes(flag))) return [flagList(flags)];
  const own = flags.filter((flag) => !CONNECTION_FLAGS.includes(flag));
  return [flagList(own), "[The connection flags](#connection-flags) also apply."];
}

function commandBlocks(name: string, command: Declaration): string[] {
  const aliases = command.aliases?.map((alias) => `\`${alias}\``).join(", ");
  const examples = command.examples.map(({ line, says }) => `# ${says}\n${line}`).join("\n\n");
  return [
    prose(sentence(command.summary) + (aliases === undefined ? "" : ` Aliases: ${aliases}.`)),
    codeBlock("text", `${name} ${command.usage}`.trimEnd()),
    ...paragraphs(command.description),
    ...commandFlags(command.flags),
    codeBlock("sh", examples.replaceAll(/(?<!#.*)\betcd(ctl|utl) /g, "holdfast $1 ")),
  ];
}

function subcommandsOf(program: Program<never>): Promise<Subcommand[]> {
  return Promise.all(
    listedCommands(program).map(async (entry) => ({ ...entry, ...(await entry.load()) })),
  );
}

function without(shared: readonly FlagSpec[], command: Subcommand): Subcommand {
  return { ...command, flags: command.flags.filter((flag) => !shared.includes(flag)) };
}

/** A row for each command in `differences`. Throws if the program lacks one of them. */
function etcdTable(all: readonly Subcommand[], differences: Differences): string {
  const unknown = Object.keys(differences).find((name) => !all.some((one) => one.name === name));
  if (unknown !== undefined)
    throw new Error(`etcd-commands.ts lists "${unknown}", which is not a command`);
  const rows = all.flatMap(({ name, usage, flags }) => {
    const difference = differences[name];
    if (difference === undefined) return [];
    const line = `${name} ${usage}`.replace(" [options]", "").trimEnd();
    return [[`\`${line}\``, flags.map((flag) => `\`--${flag.name}\``).join(", "), difference]];
  });
  return table(["Command", "Flags", "Difference"], rows);
}

async function programBlocks(name: string, program: Program<never>): Promise<string[]> {
  const { summary, description, globalFlags = [], envPrefix } = program;
  const all = await subcommandsOf(program);
  const shared = (all[0]?.flags ?? []).filter((flag) =>
    all.every(({ flags }) => flags.includes(flag)),
  );
  const common = [...globalFlags, ...shared];
  const differences = FROM_ETCD[program.name];
  const own = all.filter((command) => differences?.[command.name] === undefined);
  return [
    prose(sentence(summary)),
    ...paragraphs(description),
    envPrefix ? prose(`The environment variable ${envPrefix}_SOME_NAME sets --some-name.`) : "",
    ...(common.length > 0 ? ["Every command takes these flags:", ...commandFlags(common)] : []),
    ...(differences ? [`### Commands of ${program.name}`, etcdTable(all, differences)] : []),
    ...own.flatMap((command) => [
      `### \`${name} ${command.name}\``,
      ...commandBlocks(`${name} ${command.name}`, without(shared, command)),
    ]),
  ];
}

export async function commands(): Promise<string[]> {
  const blocks: string[] = [];
  for (const [verb, declared] of Object.entries(VERBS)) {
    const name = `holdfast ${verb}`;
    blocks.push(`## \`${name}\``);
    if (typeof declared === "string") blocks.push(declared);
    else if ("commands" in declared) blocks.push(...(await programBlocks(name, declared)));
    else blocks.push(...commandBlocks(name, declared));
  }
  const v2 = await subcommandsOf({ ...CTL, commands: COMMANDS_V2 });
  return [
    ...blocks,
    "## Commands of the v2 API",
    prose("Run these as `ETCDCTL_API=2 holdfast ctl COMMAND`, on a cluster with --enable-v2."),
    etcdTable(
      v2.map((command) => without(V2_FLAGS, command)),
      ETCDCTL_V2,
    ),
    "Except for `backup`, they also take these flags:",
    flagList(V2_FLAGS),
    "## Connection flags",
    flagList(CONNECTION_FLAGS),
  ];
}
