/** Runs a program: selects the command, parses its flags, and turns errors into exit codes. */
import { errorText } from "#base";
import { applyEnvironment } from "./environment.ts";
import { CliError, CliExit, Exit } from "./exit.ts";
import { argumentsOf, findCommand, type Found } from "./find-command.ts";
import { FlagError, Flags, type ParsedLine } from "./flags.ts";
import { commandHelp, fullName, groupHelp, programHelp, usageLine } from "./help.ts";
import type { CliOutput } from "./io.ts";
import { parseGoFlags } from "./parse-go.ts";
import { parseFlags } from "./parse-posix.ts";
import type { Command, Invocation, Program, ProgramOptions } from "./program.ts";

/** The command line names no command of the program. */
export class UnknownCommandError extends CliError {
  readonly args: readonly string[];

  constructor(program: Program<never>, args: readonly string[]) {
    const depth = groupHelp(program, args[0] ?? "") === undefined ? 0 : 1;
    const parent = [program.name, ...args.slice(0, depth)].join(" ");
    super(
      `unknown command "${args[depth]}" for "${parent}"\nRun '${parent} --help' for usage.`,
      usageExitCodeOf(program),
    );
    this.name = "UnknownCommandError";
    this.args = args;
  }
}

export interface Resolved<Context, Io> {
  readonly command: Command<Context>;
  readonly args: readonly string[];
  readonly invocation: Invocation<Io>;
}

/**
 * Runs the command selected by `words`, the arguments after the program's name. Resolves with the
 * exit code; never rejects.
 */
export async function runProgram<Io extends CliOutput>(
  program: Program<Invocation<Io>>,
  words: readonly string[],
  io: Io,
): Promise<number> {
  try {
    const resolved = await resolveCommand(program, words, io);
    await resolved?.command.run(resolved.invocation, resolved.args, resolved.invocation.flags);
    return Exit.SUCCESS;
  } catch (error) {
    if (error instanceof CliExit) return error.exitCode;
    io.stderr(`Error: ${errorText(error)}\n`);
    if (error instanceof FlagError) return usageExitCodeOf(program);
    return error instanceof CliError ? error.exitCode : Exit.ERROR;
  }
}

/** As runProgram, for a program without subcommands. */
export function runCommand<Io extends CliOutput>(
  command: ProgramOptions & Command<Invocation<Io>>,
  words: readonly string[],
  io: Io,
): Promise<number> {
  const { summary } = command;
  const entry = { name: "", summary, isDefault: true, load: () => Promise.resolve(command) };
  return runProgram({ ...command, commands: [entry] }, words, io);
}

/**
 * Selects and parses a command without running it, for a program that builds its own context.
 * Returns undefined if help was printed instead. Throws UnknownCommandError, or CliExit after
 * printing a usage error.
 */
export async function resolveCommand<Context, Io extends CliOutput>(
  program: Program<Context>,
  words: readonly string[],
  io: Io,
): Promise<Resolved<Context, Io> | undefined> {
  const found = findCommand(program, words) ?? defaultCommand(program, words);
  if (found === undefined) {
    io.stdout(await helpFor(program, words, io));
    return undefined;
  }
  const { entry } = found;
  const command = await entry.load();
  const flags = new Flags([...command.flags, ...(program.globalFlags ?? [])]);
  let line: ParsedLine;
  try {
    line = parse(program, found.rest, flags);
    if (!line.isHelpWanted) {
      if (program.envPrefix !== undefined) applyEnvironment(flags, io.env ?? {}, program.envPrefix);
      checkRequired(command, flags, line.args);
    }
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    const hint = `Run '${fullName(program, entry)} --help' for its options.`;
    io.stderr(`Error: ${error.message}\n${usageLine(program, entry, command)}${hint}\n`);
    throw new CliExit(command.usageExitCode ?? usageExitCodeOf(program));
  }
  if (line.isHelpWanted) {
    io.stdout(commandHelp(program, entry, command));
    return undefined;
  }
  const invocation = { io, flags, words, dashAt: line.dashAt, program };
  return { command, args: line.args, invocation };
}

function usageExitCodeOf(program: ProgramOptions): number {
  return program.usageExitCode ?? (program.syntax === "go" ? 2 : Exit.ERROR);
}

function parse(program: ProgramOptions, words: readonly string[], flags: Flags): ParsedLine {
  return program.syntax === "go" ? parseGoFlags(words, flags) : parseFlags(words, flags);
}

/**
 * Returns the default command, if any. A lone `--help` does not select it, so that the help
 * describes the whole program.
 */
function defaultCommand<Context>(
  program: Program<Context>,
  words: readonly string[],
): Found<Context> | undefined {
  const entry = program.commands.find(({ isDefault }) => isDefault === true);
  const isHelp = words.length === 1 && ["-h", "-help", "--help"].includes(words[0] as string);
  if (entry === undefined || (isHelp && program.commands.length > 1)) return undefined;
  return { entry, rest: words };
}

function checkRequired(command: Command<never>, flags: Flags, args: readonly string[]): void {
  const missing = flags.specs.filter(({ name, isRequired }) => isRequired && !flags.isGiven(name));
  if (missing.length > 0) {
    const names = missing.map(({ name }) => `"${name}"`).join(", ");
    throw new FlagError(`required flag(s) ${names} not set`);
  }
  const [min, max] = command.arity ?? [0, Infinity];
  if (args.length < min) {
    throw new FlagError(`missing argument: expected at least ${min}, got ${args.length}`);
  }
  if (args.length > max) throw new FlagError(`unexpected argument "${args[max]}"`);
}

/**
 * Returns the help text for a command line that selects no command: help on the program, on a
 * command group, or on the topic of `help <topic>`.
 */
async function helpFor(
  program: Program<never>,
  words: readonly string[],
  io: CliOutput,
): Promise<string> {
  const args = argumentsOf(program, words);
  const topic = args[0] === "help" ? args.slice(1) : args;
  if (topic.length === 0) {
    try {
      parse(program, words, new Flags(program.globalFlags ?? []));
    } catch (error) {
      if (!(error instanceof FlagError)) throw error;
      io.stderr(`Error: ${error.message}\nRun '${program.name} --help' for usage.\n`);
      throw new CliExit(usageExitCodeOf(program));
    }
    return programHelp(program);
  }
  const group = groupHelp(program, topic[0] as string);
  if (args[0] === "help") {
    const entry = findCommand(program, topic)?.entry;
    if (entry !== undefined) return commandHelp(program, entry, await entry.load());
    return group ?? programHelp(program);
  }
  if (group !== undefined && topic.length === 1) return group;
  throw new UnknownCommandError(program, args);
}
