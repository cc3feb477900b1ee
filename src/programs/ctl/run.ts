/** `holdfast ctl`, also called etcdctl: finds the command, reads its flags, runs it. */
import { closing } from "#base";
import {
  argumentsOf,
  CliError,
  CliExit,
  type CliIo,
  Exit,
  groupHelp,
  resolveCommand,
  UnknownCommandError,
} from "#cli";
import { errors } from "#errors";
import { readCompat } from "./compat.ts";
import { Context } from "./context.ts";
import { COMMANDS_V2, CTL } from "./registry.ts";

/** Runs `ctl` with the arguments `words`. Resolves with the exit code, and never rejects. */
export async function runCtl(words: readonly string[], io: CliIo): Promise<number> {
  try {
    await run(words, io);
    return Exit.SUCCESS;
  } catch (error) {
    if (error instanceof CliExit) return error.exitCode;
    await noteConnection(error, io);
    io.stderr(`Error: ${(error as Error).message}\n`);
    return exitCodeOf(error as Error);
  }
}

/** A failed login gets the bad-connection exit code, as in etcdctl. */
function exitCodeOf(error: Error): number {
  if (error instanceof CliError) return error.exitCode;
  return error.message === errors.AuthFailed.message ? Exit.BAD_CONNECTION : Exit.ERROR;
}

/**
 * Logs the connection error behind a failure, because "context deadline exceeded" does not give the
 * cause. It goes on a separate line, so that the error message stays as scripts expect it.
 */
async function noteConnection(error: unknown, io: CliIo): Promise<void> {
  const { cause } = error as Error;
  const { detail, endpoint } = (cause ?? error) as { detail?: string; endpoint?: string };
  if (detail === undefined) return;
  const ts = new Date().toISOString();
  const remedy = (await import("#verdict")).tlsRemedyOf(cause ?? error);
  const line = { level: "warn", ts, msg: "no response", endpoint, detail, remedy };
  io.stderr(`${JSON.stringify(line)}\n`);
}

async function run(given: readonly string[], io: CliIo): Promise<void> {
  if (given.some((word) => word.includes("\ufffd"))) {
    (await import("./arguments-encoding.ts")).checkEncoding();
  }
  const { minor, isV2: isV2Wanted, words } = readCompat(given, io);
  const isV2 = isV2Wanted || V2_ONLY.has(argumentsOf(CTL, words)[0] ?? "");
  const program = isV2 ? { ...CTL, commands: COMMANDS_V2 } : CTL;
  const resolved = await resolveCommand(program, words, io).catch((error: unknown) => {
    if (!(error instanceof UnknownCommandError)) throw error;
    if (isV2) throw new CliError(notInV2(error.args));
    io.stdout(helpForUnknown(error));
  });
  if (resolved === undefined) return;
  const context = new Context({ ...resolved.invocation, minor });
  await closing(context, () => resolved.command.run(context, resolved.args, context.flags));
}

/** Commands that exist only in the v2 API. Running one selects that API automatically. */
const V2_ONLY = new Set(["cluster-health"]);

/**
 * Returns the group's help for an unknown subcommand of a known group, as etcdctl does. Throws for
 * any other unknown command.
 */
function helpForUnknown(error: UnknownCommandError): string {
  if (error.args[0] === "migrate") {
    throw new CliError(
      '"migrate" works on files, not on servers: run it with etcdutl ' +
        "(holdfast utl migrate) and the same arguments",
    );
  }
  const help = groupHelp(CTL, error.args[0] ?? "");
  if (help === undefined) throw error;
  return help;
}

function notInV2(args: readonly string[]): string {
  const known = COMMANDS_V2.map((entry) => entry.name).join(", ");
  return (
    `"${args.join(" ")}" is not available with the v2 API (ETCDCTL_API=2 or --compat). ` +
    `Available v2 commands: ${known}. Set ETCDCTL_API=3 to use the v3 commands`
  );
}
