/** Declarations of a program and its commands. Parsing, help and completion derive from them. */
import type { FlagSpec } from "./flag-spec.ts";
import type { Flags } from "./flags.ts";
import type { CliIo } from "./io.ts";

/** What a running command receives. `Io` narrows the I/O that the program needs. */
export interface Invocation<Io = CliIo> {
  readonly io: Io;
  readonly flags: Flags;
  /** The words after the program's name, as typed. */
  readonly words: readonly string[];
  /** How many arguments came before `--`; undefined if there was no `--`. */
  readonly dashAt: number | undefined;
  readonly program: Program<never>;
}

export interface Example {
  readonly line: string;
  readonly says: string;
}

export interface Command<Context = Invocation> {
  /** What follows the command's name in its usage line, such as `[options] <key> [range_end]`. */
  readonly usage: string;
  readonly description?: string;
  readonly examples: readonly Example[];
  readonly flags: readonly FlagSpec[];
  /** The minimum and maximum number of arguments. If unset, the command checks the count itself. */
  readonly arity?: readonly [min: number, max: number];
  /** The exit code for an invalid command line. Default: the program's `usageExitCode`. */
  readonly usageExitCode?: number;
  /**
   * Runs the command, and throws on failure. A CliError sets the exit code; any other error exits
   * with 1.
   */
  readonly run: (context: Context, args: readonly string[], flags: Flags) => Promise<void>;
}

/** A row of a program's command table: enough to list the command without loading it. */
export interface CommandEntry<Context = Invocation> {
  /** The full name, such as `lease grant`; "" for a program's only command. */
  readonly name: string;
  readonly aliases?: readonly string[];
  /** The heading that help lists it under: one of the program's `groups`. */
  readonly group?: string;
  readonly summary: string;
  /** Whether this command runs when the command line specifies no command. */
  readonly isDefault?: boolean;
  /** Whether the command is left out of help and completion. */
  readonly isHidden?: boolean;
  readonly load: () => Promise<Command<Context>>;
}

export interface ProgramOptions {
  /** The program's name as a user types it: `etcdctl`, `holdfast guard`. */
  readonly name: string;
  readonly summary: string;
  /** "posix" (the default) is cobra's syntax; "go" is that of Go's flag package. */
  readonly syntax?: "posix" | "go";
  /** Prefix of the flags' environment variables: with "FLANNELD", FLANNELD_IP_MASQ is --ip-masq. */
  readonly envPrefix?: string;
  /** The exit code for an invalid command line. Default: 1, and 2 with Go's syntax. */
  readonly usageExitCode?: number;
}

export interface Program<Context = Invocation> extends ProgramOptions {
  readonly commands: readonly CommandEntry<Context>[];
  /** Shown in the top-level help, below the list of commands. */
  readonly description?: string;
  /** The order of the headings in help. */
  readonly groups?: readonly string[];
  /** Flags of every command. They may also come before the command's name. */
  readonly globalFlags?: readonly FlagSpec[];
  /** Command-specific flags that are also accepted before the command's name. */
  readonly leadingFlags?: readonly FlagSpec[];
  /** Whether an unambiguous prefix selects a command, as in etcd's tools. */
  readonly acceptsPrefixes?: boolean;
  /** The `holdfast` subcommand that runs the same program. Shells complete that form too. */
  readonly verb?: string;
  /** Whether shells complete arguments as file names. */
  readonly takesPaths?: boolean;
}
