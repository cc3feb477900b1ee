/** `holdfast guard run`: connects the supervisor to processes, signals, systemd and metrics. */
import {
  accessSync,
  closeSync,
  constants,
  futimesSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
} from "node:fs";
import { constants as osConstants, tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { formatDuration } from "#base";
import { CliError, type CliIo, type Command, type Flags } from "#cli";
import { boundMsOf, FORGOTTEN_BOUND_MS_DEFAULT, type GuardRuntime } from "#client/guard";
import {
  exitWithStatus,
  FORWARDED_SIGNALS,
  handleSignals,
  IS_LINUX,
  isWritable,
  maskSignals,
  signalSet,
  SystemdNotifier,
} from "#host/supervision";
import { STDERR } from "#host/print";
import { type CallerState, callerOf, exactWords } from "../process/caller.ts";
import { createCgroup } from "../process/cgroup.ts";
import { ProcessRunner } from "../process/runner.ts";
import { effectOf } from "../signal-rules.ts";
import { GuardExit, type GuardOutcome, Supervisor } from "../supervisor.ts";
import { RUN_FLAGS, type RunOptions, runOptionsOf } from "./run-options.ts";
import { loggerOf, SHARED_FLAGS, usageError, withRuntime } from "./shared.ts";

const READS_PER_WATCHDOG_PERIOD = 3;
const LOG_WAIT_MS = 100;

export const run: Command = {
  usage: "--key <key> [options] -- <command> [args...]",
  description: [
    "Starts the command on fresh configuration, and stops it and all its descendants when the",
    "configuration becomes stale or a condition turns false. The command gets HOLDFAST_GUARD_VALUE",
    "and, in HOLDFAST_GUARD_FILE, the path of a JSON file. The exit code is the command's own, or",
    "75 (no fresh configuration), 76 (condition false) or 78 (changed, with --on-change stop).",
  ].join("\n"),
  examples: [
    {
      line: "holdfast guard run --key /primary --equals dc1 --restart on-fresh -- ./sync dc1 dc2",
      says: "sync only while dc1 is provably the primary",
    },
    {
      line:
        "holdfast guard run --key /db --require 'role==primary' " +
        "--lock /locks/backup -- ./backup",
      says: "one instance at a time, with a condition on a JSON field",
    },
  ],
  flags: [...RUN_FLAGS, ...SHARED_FLAGS],
  run: async ({ io }, command, flags) => {
    const [program = ""] = command;
    const options = runOptionsOf(flags, program, process.pid);
    if (program === "") throw usageError("no command to run: give it after --, as in -- ./job");
    if (!IS_LINUX) throw usageError("holdfast guard run needs Linux");
    checkExecutable(program, io.env["PATH"] ?? "/usr/bin:/bin");
    for (const name of ["config-file", "touch"]) checkWritable(name, flags.text(name));
    const { exitCode, error } = await withRuntime(flags, io, (runtime) => {
      return supervise({ runtime, options, command, flags, io });
    });
    if (error !== undefined) throw new CliError(error, exitCode);
    exitWithStatus(exitCode);
  },
};

interface Setting {
  readonly runtime: GuardRuntime;
  readonly options: RunOptions;
  readonly command: readonly string[];
  readonly flags: Flags;
  readonly io: CliIo;
}

/**
 * Returns a logger that drops lines while nothing reads stderr, so that logging never delays
 * starting or stopping the command.
 */
function nonBlockingLogger(io: CliIo): (line: string) => void {
  const log = loggerOf(io);
  let dropped = 0;
  return (line) => {
    if (!isWritable(STDERR, dropped === 0 ? LOG_WAIT_MS : 0)) return void (dropped += 1);
    log(dropped === 0 ? line : `${line} (${dropped} earlier lines were dropped: stderr was full)`);
    dropped = 0;
  };
}

async function supervise({ runtime, options, command, flags, io }: Setting): Promise<GuardOutcome> {
  const log = nonBlockingLogger(io);
  const cleanups: (() => void | Promise<void>)[] = [];
  let supervisor: Supervisor | undefined;
  try {
    if (options.metrics !== undefined) {
      const { metricsText } = await import("../metrics.ts");
      const { serveText } = await import("#host/text-server");
      const text = (): string =>
        supervisor ? metricsText(supervisor, options, runtime.clock) : "";
      const server = await serveText({
        address: options.metrics,
        contentType: "text/plain; version=0.0.4; charset=utf-8",
        connectionsMax: 16,
        answer: (path) => (path === "/metrics" ? [200, text()] : [404, "not found\n"]),
        onError: (error) => log(`--listen-metrics: ${error.message}`),
      }).catch((error: Error) => {
        throw new CliError(`--listen-metrics: ${error.message}`, GuardExit.FAILED);
      });
      cleanups.push(server[Symbol.dispose]);
      log(`serving /metrics on port ${server.port}`);
    }
    let file = flags.text("config-file");
    if (file === "") {
      const directory = mkdtempSync(join(tmpdir(), "holdfast-guard-"));
      cleanups.push(() => rmSync(directory, { recursive: true, force: true }));
      file = join(directory, "config.json");
    }
    const { cgroup, limits } = containment(options.cgroup);
    const { state: caller, env } = callerOf(readFileSync("/proc/self/environ", "latin1"));
    const words = exactWords(command, readFileSync("/proc/self/cmdline", "latin1"));
    const runner = new ProcessRunner(
      { ...options, command: words, file: resolve(file), cgroup, env, caller, log },
      () => supervisor as Supervisor,
    );
    cleanups.push(() => runner.close());
    await runner.ready.catch((error: Error) => {
      throw new CliError(error.message, GuardExit.FAILED);
    });
    const systemd = new SystemdNotifier(io.env, process.pid, log);
    const pollMsMax = systemd.watchdogMs && systemd.watchdogMs / READS_PER_WATCHDOG_PERIOD;
    const fresh = announcer(systemd, flags.text("touch"), runtime, log);
    const banner = bannerOf(options, limits);
    const logAfterBanner = (line: string): void => {
      for (const text of banner.splice(0)) log(text);
      log(line);
    };
    supervisor = new Supervisor(runtime, { ...options, pollMsMax }, runner, {
      log: logAfterBanner,
      fresh,
    });
    forwardSignals(supervisor, systemd, caller);
    return await supervisor.outcome;
  } finally {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  }
}

/**
 * The startup banner. It is held back until the first log line, so that a startup error is printed
 * without the banner.
 */
function bannerOf(options: RunOptions, limits: string): string[] {
  const bound = formatDuration(options.maxStaleMs + options.stopMs);
  const lines = [
    `the command is gone at most ${bound} after its configuration was current`,
    limits,
  ];
  if (boundMsOf(options) > FORGOTTEN_BOUND_MS_DEFAULT) {
    const flag = `--forgotten-bound ${Math.ceil(boundMsOf(options) / 1000)}s`;
    lines.push(`after a wipe or restore of the store, a switchover needs ${flag} for this guard`);
  }
  return lines;
}

function containment(mode: RunOptions["cgroup"]): { cgroup: string | undefined; limits: string } {
  const others = "work that it hands to other services is not stopped";
  let reason = "--cgroup off";
  try {
    if (mode !== "off") {
      const cgroup = createCgroup(`holdfast-guard-${process.pid}-${Date.now().toString(36)}`);
      return { cgroup, limits: `the command runs in the cgroup ${basename(cgroup)}; ${others}` };
    }
  } catch (error) {
    reason = (error as Error).message;
    if (mode === "require") throw new CliError(`no cgroup: ${reason}`, GuardExit.FAILED);
  }
  const tracked = `no cgroup (${reason}), so the command's descendants are tracked`;
  return {
    cgroup: undefined,
    limits: `${tracked}; those of other users (sudo) cannot be killed, and ${others}`,
  };
}

/**
 * Returns a function to call after each read of fresh configuration. It notifies systemd, and
 * updates the timestamp of the --touch file for monitors such as monit.
 */
function announcer(
  systemd: SystemdNotifier,
  touchPath: string,
  { clock }: GuardRuntime,
  log: (line: string) => void,
): (ageMs: number, status: string) => void {
  let isReady = false;
  let isTouchFailing = false;
  return (ageMs, status) => {
    const watchdog = systemd.watchdogMs === undefined ? [] : ["WATCHDOG=1"];
    const isSent = systemd.notify(...(isReady ? [] : ["READY=1"]), ...watchdog, `STATUS=${status}`);
    isReady ||= isSent;
    if (touchPath === "") return;
    try {
      touch(touchPath, (clock.wallMs() - ageMs) / 1000);
      isTouchFailing = false;
    } catch (error) {
      if (!isTouchFailing) log(`cannot touch ${touchPath}: ${(error as Error).message}`);
      isTouchFailing = true;
    }
  };
}

function touch(path: string, seconds: number): void {
  const descriptor = openSync(path, "a");
  try {
    futimesSync(descriptor, seconds, seconds);
  } finally {
    closeSync(descriptor);
  }
}

function forwardSignals(
  supervisor: Supervisor,
  systemd: SystemdNotifier,
  caller: CallerState,
): void {
  const ignored = BigInt(`0x${caller.ignoredSignals}`);
  handleSignals(FORWARDED_SIGNALS, (signal) => {
    const effect = effectOf(signal, (ignored & signalSet(signal)) !== 0n);
    if (effect.isFinal) systemd.notify("STOPPING=1");
    supervisor.signal(signal, effect);
  });
  // Block SIGTTOU in this thread, so that it can log while the command owns the terminal.
  maskSignals("block", signalSet(osConstants.signals.SIGTTOU));
}

/**
 * Checks at startup that the command exists and is executable. Otherwise a guard that waits for its
 * lock or condition would discover the mistake only when it has to take over.
 */
function checkExecutable(program: string, searchPath: string): void {
  const directories = program.includes("/") ? ["."] : searchPath.split(":");
  const candidates = directories.map((directory) => resolve(directory, program));
  const present = candidates.filter((path) => refusal(path, constants.F_OK) === undefined);
  const isRunnable = (path: string): boolean => {
    return statSync(path).isFile() && refusal(path, constants.X_OK) === undefined;
  };
  if (present.some(isRunnable)) return;
  const [reason, code] = present.length > 0 ? ["not an executable file", 126] : ["not found", 127];
  throw new CliError(`cannot run ${JSON.stringify(program)}: ${reason}`, code);
}

function checkWritable(flag: string, path: string): void {
  if (path === "") return;
  const isTouchable = flag === "touch" && refusal(path, constants.W_OK) === undefined;
  const reason = isTouchable ? undefined : refusal(dirname(path), constants.W_OK);
  if (reason !== undefined) throw new CliError(`--${flag} ${path}: ${reason}`, GuardExit.FAILED);
}

/** Returns why `path` cannot be accessed in `mode`, or undefined if access is allowed. */
function refusal(path: string, mode: number): string | undefined {
  try {
    accessSync(path, mode);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}
