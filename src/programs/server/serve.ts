/**
 * The server process: reads the options, starts a member, and stops it on a signal. A failure
 * prints one line on stderr (a log line, if the log goes there) and exits with 1. A command line
 * that cannot be parsed prints the usage and exits with 2.
 */
import { statSync } from "node:fs";
import { resolve } from "node:path";
import { FlagError } from "#cli";
import { errorText } from "#base";
import {
  explainFileError,
  holdingTimers,
  HostError,
  type HostLogger,
  openLog,
  freeYoungBuffers,
  youngMemory,
  openProcessMemory,
  handleHangup,
  systemTimers,
  trimRegularly,
} from "#host";
import { IS_LINUX } from "#host/supervision";
import { type Logger, waitAtMost, yieldToLoop } from "#io";
import { haveThreadsEnded } from "#thread";
import { checkBackupFlags } from "./config/backup-checks.ts";
import { readSettings } from "./config/read-settings.ts";
import { ConfigError, TransientConfigError } from "./config/config-error.ts";
import type { ServerConfig } from "./config/config.ts";
import { endAtOnce, endProcess, isFileRequestPending } from "./process/end-process.ts";
import { USAGE } from "./config/help.ts";
import { startWatchdogPings, notifySystemd } from "./process/notify-systemd.ts";
import { tuneRuntime } from "./process/runtime-flags.ts";
import { resolveConfig } from "./config/server-config.ts";
import { awaitPaths } from "./process/named-paths.ts";
import { runMember } from "./startup/running-member.ts";
import type { RunningMember } from "./startup/start-member.ts";
import { print, STDERR, STDOUT } from "#host/print";
import { MemberRemoved } from "#supervisor";
import { endAtSignal, ignoreUserSignals, stopAtSignal } from "./process/stop-signals.ts";
import { HOLDFAST_VERSION, serverVersionOf } from "./config/versions.ts";

/** Deadline for a graceful shutdown, from the first signal (FR-13). */
const STOP_MS_MAX = 4_500;
/** When shutdown hangs, how long to wait for the last log line to be written. */
const LAST_LINE_MS = 200;
/** How long the threads of optional features get to exit, before they are considered stuck. */
const THREADS_END_MS = 1_000;

interface Plan {
  readonly config: ServerConfig;
  readonly warnings: readonly string[];
  /** Whether the agent derived its address from the route to --join, because no flag set it. */
  readonly isAddressDerived: boolean;
  readonly configFile: string | undefined;
}

async function plan(parts: readonly string[], isAgent: boolean): Promise<Plan> {
  const { settings, warnings: early, file } = await readSettings(parts, isAgent);
  const agentFlags = isAgent ? await import("./agent/agent-flags.ts") : undefined;
  const isAddressDerived = agentFlags?.derivesAddress(settings) === true;
  const given = agentFlags === undefined ? settings : await agentFlags.withAgentDefaults(settings);
  const { config, warnings } = resolveConfig(given);
  await checkBackupFlags(config.flags);
  const all = [...early, ...warnings];
  if (file?.isEmpty === true) {
    all.push(
      `the configuration file ${file.path} has no settings, so the defaults apply; ` +
        `the data directory in use is ${resolve(config.dataDirectory)}`,
    );
  }
  return { config, warnings: all, isAddressDerived, configFile: file?.path };
}

/** A restart in place closes inherited descriptors, and a pipe has been read to its end. */
function checkReadableAgain(configFile: string): void {
  if (!/^\/(dev|proc\/self)\/fd\//.test(configFile) && statSync(configFile).isFile()) return;
  throw new HostError(
    `the agent cannot restart itself, because --config-file ${configFile} cannot be read again; ` +
      "start it again, or put its configuration in a regular file",
  );
}

function logStart(config: ServerConfig, logger: Logger): void {
  logger.info("starting Holdfast", {
    "holdfast-version": HOLDFAST_VERSION,
    "etcd-version": serverVersionOf(config.minorVersion),
    "node-version": process.version,
    pid: process.pid,
    name: config.name,
    "data-dir": config.dataDirectory,
    "listen-client-urls": config.listenClientUrls,
    ...(config.memory && { "memory-limit-bytes": config.memory.limit }),
  });
}

function tune(logger: Logger): void {
  tuneRuntime();
  freeYoungBuffers(youngMemory, systemTimers);
  if (IS_LINUX) trimRegularly(openProcessMemory(logger), systemTimers);
}

async function runAgent(planned: Plan, logger: HostLogger): Promise<void> {
  const { config, isAddressDerived, configFile } = planned;
  const { execInstalled, startAgent } = await import("./agent/start-agent.ts");
  // Ping first: after a restart by exec, systemd's watchdog timer is already running.
  startWatchdogPings(process.env, process.pid, systemTimers);
  const agent = await startAgent(config, logger, isAddressDerived).catch((error: unknown) =>
    Promise.reject(explainFileError(error, config.dataDirectory)),
  );
  let isStopping = false;
  stopAtSignal((signal) => {
    isStopping = true;
    logger.info("received signal; shutting down", { signal });
    end(agent, logger);
  });
  // A standby may never serve, so the unit is ready as soon as the agent runs.
  notifySystemd(process.env, "READY=1");
  void agent.serving.then(() => tune(logger));
  const ending = await agent.ended;
  if (ending !== "restart")
    return await giveUp(logger, "agent stopped after a fatal error", ending);
  logger.info("restarting into the installed version");
  await waitAtMost(holdingTimers, STOP_MS_MAX, agent.close());
  await logger.flush();
  if (isStopping) return;
  if (configFile !== undefined) checkReadableAgain(configFile);
  execInstalled();
}

async function run(config: ServerConfig, logger: HostLogger): Promise<void> {
  const member = await runMember(config, logger);
  stopAtSignal((signal) => {
    logger.info("received signal; shutting down", { signal });
    end(member, logger);
  });
  void member.serving.then(() => {
    tune(logger);
    notifySystemd(process.env, "READY=1");
    startWatchdogPings(process.env, process.pid, systemTimers);
    // Print hints only with console logs: tools that parse JSON logs may use a pseudo-terminal.
    if (config.log.format === "console" && process.stdout.isTTY)
      print(STDOUT, firstSteps(config, member));
  });
  const failure = await member.failed;
  if (!(failure instanceof MemberRemoved)) {
    return await giveUp(logger, "member stopped after a fatal error", failure);
  }
  // Exit with 0, as etcd does: nothing has failed, and a restart would not help.
  logger.warn("server error", { error: failure.message });
  logger.warn(
    "this member was removed; keep its data-dir until the remaining cluster is known to have " +
      "all data (after --force-new-cluster on another member, it may hold the only copy of " +
      "recent writes)",
    { "data-dir": config.dataDirectory },
  );
  end(member, logger);
}

/** Closes the member and exits: with 0, or with 1 if closing fails or hangs. */
function end(member: Pick<RunningMember, "close">, logger: HostLogger): void {
  let state: "closing" | "closed" | "overdue" = "closing";
  setTimeout(() => {
    // The member has closed, and only the log or a feature's thread is stuck, so exit with 0.
    if (state === "closed") endAtOnce(0);
    state = "overdue";
    logger.error(
      "the member did not close in time; check whether its disk hangs. The next start recovers " +
        "from the WAL",
      { "timeout-ms": STOP_MS_MAX },
    );
    void waitAtMost(holdingTimers, LAST_LINE_MS, logger.flush()).then(() => endAtOnce(1));
  }, STOP_MS_MAX);
  void member
    .close()
    .then(async () => {
      if (state === "overdue") return;
      state = "closed";
      logger.info("closed Holdfast member");
      await logger.flush();
      // Yield once, or the log's last write would still appear as a pending file request.
      await yieldToLoop(holdingTimers);
      if (isFileRequestPending() || !(await haveThreadsEnded(THREADS_END_MS))) endAtOnce(0);
      process.exit(0);
    })
    .catch(async (error: Error) => {
      logger.error("failed to close the member", { error: error.message });
      await logger.flush();
      endProcess(1);
    });
}

/** Logs the error and exits. If the log does not go to stderr, one plain line goes there too. */
async function giveUp(logger: HostLogger, what: string, error: unknown): Promise<never> {
  const reason = errorText(error);
  const isExpected = error instanceof Error && EXPECTED.has(error.name);
  logger.fatal(what, { error: reason, ...(isExpected ? {} : { stack: (error as Error).stack }) });
  const isShown = logger.isOnStderr && logger.isEnabled("fatal");
  await logger.end();
  if (!isShown) print(STDERR, `holdfast: ${reason.replaceAll("\n", " ")}\n`);
  endProcess(1);
}

/** Errors whose message says all that an operator needs. */
const EXPECTED: ReadonlySet<string> = new Set([
  "HostError",
  "ConfigError",
  "DataDirectoryError",
  "BackupRefused",
  "SnapshotCorrupt",
  "SnapshotRefused",
  "BackendFailed",
  "CorruptRecord",
  "DamagedTable",
  "LostRecord",
  "RecordsMissing",
  "WalCorrupt",
  "WalFailed",
]);

function firstSteps(config: ServerConfig, member: RunningMember): string {
  const url = member.clientUrls[0] ?? "";
  const port = /:(\d+)\/?$/.exec(url)?.[1];
  const isDefault = port === "2379" && url.startsWith("http://");
  const endpoint = isDefault ? "" : ` --endpoints=${url}`;
  return `
Holdfast ${HOLDFAST_VERSION} is ready.

  clients  ${member.clientUrls.join(", ")}
  data     ${config.dataDirectory}

Try:

  etcdctl${endpoint} put greeting hello
  etcdctl${endpoint} get greeting
  etcdctl${endpoint} watch greeting
  curl ${url}/health

Ctrl-C stops it; the data stays.

`;
}

/** Treats the end of stdin as SIGTERM, so that the server stops when its parent is gone. */
function endWithStdin(): void {
  process.stdin.on("end", () => process.kill(process.pid, "SIGTERM"));
  process.stdin.on("error", () => undefined);
  process.stdin.resume();
}

/**
 * Runs the server or the agent with the command line arguments `parts`. texts.ts has already
 * handled --help and --version.
 */
export async function serve(parts: readonly string[], isAgent: boolean): Promise<void> {
  endAtSignal();
  ignoreUserSignals();
  handleHangup();
  if (process.env["HOLDFAST_ENDS_WITH_STDIN"] === "1") endWithStdin();
  let planned: Plan;
  try {
    planned = await plan(parts, isAgent);
  } catch (error) {
    if (!(error instanceof FlagError) && !(error instanceof ConfigError)) throw error;
    const usage = error instanceof FlagError ? `\n${USAGE}` : "";
    print(STDERR, `holdfast: ${error.message}\n${usage}`);
    // Use etcd's exit codes by default. In strict mode, exit with 2 whenever a restart cannot help.
    const isStrict = process.env["HOLDFAST_STRICT_EXIT_CODE"] === "1";
    const isFinal = isStrict && !(error instanceof TransientConfigError);
    process.exit(error instanceof FlagError || isFinal ? 2 : 1);
  }
  const { config, warnings } = planned;
  const logger = openLog(config.log);
  const hung = await logger.open().catch((error: unknown) => {
    const remedy = "check that the log file's directory exists and is writable";
    print(STDERR, `holdfast: --log-outputs cannot be opened: ${errorText(error)}; ${remedy}\n`);
    return endProcess(1);
  });
  // Make sure that the warning also reaches stderr, since the log may be on the hung file system.
  const warnOfHang = (text: string): void => {
    logger.warn(text);
    if (!logger.isOnStderr || !logger.isEnabled("warn")) print(STDERR, `holdfast: ${text}\n`);
  };
  for (const path of hung) {
    warnOfHang(`the file system of --log-outputs ${path} does not respond; starting anyway`);
  }
  for (const warning of warnings) logger.warn(warning);
  process.on("uncaughtException", (error) => void giveUp(logger, "uncaught exception", error));
  try {
    logStart(config, logger);
    await awaitPaths(config, warnOfHang);
    await (isAgent ? runAgent(planned, logger) : run(config, logger));
  } catch (error) {
    await giveUp(logger, "failed to start the member", error);
  }
}
