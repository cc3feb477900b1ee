/**
 * The command-line framework that all subcommands use. It does not load the client library; the
 * second entry point, connection/open-client.ts, does.
 */
export { BACKUP_ACCESS_FLAGS, readBackupAccess } from "./backup-flags.ts";
export { completionCommands } from "./completion/commands.ts";
export { withConnection } from "./connection/advice.ts";
export { CONNECTION_FLAGS } from "./connection/flags.ts";
export { applyEnvironment, variableOf } from "./environment.ts";
export { badArgs, CliError, CliExit, Exit, exitCodeOfSignal } from "./exit.ts";
export { argumentsOf } from "./find-command.ts";
export {
  countFlag,
  durationFlag,
  goDurationFlag,
  pathFlag,
  singleFlag,
  switchFlag,
  textFlag,
} from "./flag-spec.ts";
export type { FlagSpec } from "./flag-spec.ts";
export { FlagError, Flags, invalidFlag } from "./flags.ts";
export {
  parseBool,
  parseDuration,
  parseGoDuration,
  parseInt64,
  parseUint64,
} from "./go-values.ts";
export { flagList, groupHelp } from "./help.ts";
export { formatInitialCluster, parseInitialCluster, parsePeerUrls } from "./initial-cluster.ts";
export type { ChildEnd, CliIo, CliOutput } from "./io.ts";
export { scanGoFlags } from "./parse-go.ts";
export { parseFlags } from "./parse-posix.ts";
export { warnOfCarriageReturn } from "./password.ts";
export { processIo, startChild } from "./process-io.ts";
export type { Command, CommandEntry, Invocation, Program, ProgramOptions } from "./program.ts";
export { ProgressReporter, type ProgressIo } from "./progress.ts";
export { resolveCommand, runCommand, runProgram, UnknownCommandError } from "./run.ts";
export { columnBlock, columns, table } from "./table.ts";
export { type Verb, VERBS } from "./verbs.ts";
export { styled, type TextStyle } from "./styled.ts";
