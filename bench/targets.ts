/**
 * Starts and stops the servers under measurement, each as its users would, with one set of
 * settings.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync, readFileSync, rmSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { initialCluster, memberFlags } from "../test/support/harness/cluster-interface.ts";
import { freePort } from "../test/support/harness/ports.ts";
import { QUOTA_BYTES } from "./cases.ts";

/** How long a server may take to exit after SIGTERM before it is killed. */
const STOP_MS = 20_000;
const LOG_LINES_SHOWN = 15;

export interface ServerProgram {
  readonly title: string;
  readonly command: string;
  /** The server's arguments, except the flags for addresses and directories. */
  readonly args: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  /** The scheme of its client and peer URLs. Default: "http". */
  readonly scheme?: "https";
}

export function urlOf(program: ServerProgram, port: number): string {
  return `${program.scheme ?? "http"}://127.0.0.1:${port}`;
}

/** The environment without variables that would configure either server. */
function cleanEnvironment(): NodeJS.ProcessEnv {
  const names = Object.keys(process.env).filter((name) => !/^(ETCD|HOLDFAST|NODE)_/.test(name));
  return Object.fromEntries(names.map((name) => [name, process.env[name]]));
}

export function etcdProgram(path: string): ServerProgram {
  return {
    title: "etcd",
    command: path,
    args: storeFlags(),
    environment: cleanEnvironment(),
  };
}

/** With `profileDirectory` each process writes a CPU profile there when it ends. */
export function holdfastProgram(path: string, profileDirectory: string | undefined): ServerProgram {
  const environment = cleanEnvironment();
  if (profileDirectory !== undefined) {
    environment["NODE_OPTIONS"] = `--cpu-prof --cpu-prof-dir=${profileDirectory}`;
  }
  return { title: "Holdfast", command: path, args: storeFlags(), environment };
}

export function nullProgram(): ServerProgram {
  const program = fileURLToPath(new URL("./null-server.ts", import.meta.url));
  return {
    title: "null server",
    command: process.execPath,
    args: [program],
    environment: cleanEnvironment(),
  };
}

/** etcd and Holdfast get the same storage flags. fsync stays on, which is the default in both. */
function storeFlags(): string[] {
  return [`--quota-backend-bytes=${QUOTA_BYTES}`];
}

export interface RunningServer {
  readonly pid: number;
  readonly port: number;
  /** `process.hrtime.bigint()` right before the process was started. */
  readonly startedNs: bigint;
  readonly hasExited: boolean;
  /** Rejects with the tail of the server's log if it exits unexpectedly. */
  readonly ended: Promise<never>;
  /** Sends SIGTERM, then SIGKILL after `limitMs`, and waits for the exit. */
  stop(limitMs?: number): Promise<void>;
  /** Sends SIGKILL and waits for the exit. */
  kill(): Promise<void>;
}

/** Running servers and their directories, to clean up if the benchmark is interrupted. */
const liveServers = new Set<ChildProcess>();
export const liveDirectories = new Set<string>();

/** Kills all running servers and removes their directories, before exiting on a signal. */
function abandonAll(): void {
  for (const server of liveServers) server.kill("SIGKILL");
  for (const directory of liveDirectories) rmSync(directory, { recursive: true, force: true });
}

/** One data directory, in which a server is started once or several times. */
export class ServerHome {
  readonly #program: ServerProgram;
  readonly #directory: string;
  #starts = 0;
  #running: RunningServer | undefined;

  private constructor(program: ServerProgram, directory: string) {
    this.#program = program;
    this.#directory = directory;
  }

  static async make(program: ServerProgram, parent: string | undefined): Promise<ServerHome> {
    const directory = await mkdtemp(join(parent ?? tmpdir(), "holdfast-bench-"));
    liveDirectories.add(directory);
    return new ServerHome(program, directory);
  }

  async start(): Promise<RunningServer> {
    const clientPort = await freePort();
    const peerPort = await freePort();
    this.#starts += 1;
    const logPath = join(this.#directory, `log-${this.#starts}`);
    const [client, peer] = [urlOf(this.#program, clientPort), urlOf(this.#program, peerPort)];
    const running = startServer(
      this.#program,
      [...this.#program.args, ...addressFlags(this.#directory, client, peer)],
      clientPort,
      logPath,
    );
    this.#running = running;
    return running;
  }

  /** Stops what still runs and removes the directory. */
  async remove(): Promise<void> {
    await this.#running?.stop();
    await rm(this.#directory, { recursive: true, force: true });
    liveDirectories.delete(this.#directory);
  }
}

function addressFlags(directory: string, clientUrl: string, peerUrl: string): string[] {
  const member = { name: "bench", clientUrl, peerUrl };
  return [
    ...memberFlags(member, join(directory, "data")),
    `--initial-cluster=${initialCluster([member])}`,
  ];
}

export function startServer(
  program: ServerProgram,
  args: readonly string[],
  port: number,
  logPath: string,
): RunningServer {
  const log = openSync(logPath, "w");
  const startedNs = process.hrtime.bigint();
  const child = spawn(program.command, args, {
    stdio: ["ignore", log, log],
    env: program.environment,
  });
  closeSync(log);
  const { pid } = child;
  liveServers.add(child);
  let isStopping = false;
  const exited = new Promise<string>((resolve) => {
    child.on("error", (error) => resolve(error.message));
    child.on("exit", (code, signal) => resolve(`exit code ${code ?? signal}`));
  });
  void exited.then(() => liveServers.delete(child));
  const ended = new Promise<never>((_resolve, reject) => {
    void exited.then((how) => {
      if (isStopping) return;
      reject(new Error(`${program.title} ended (${how}); its last lines:\n${tail(logPath)}`));
    });
  });
  // Avoid an unhandled rejection if the server exits while no job is waiting on it.
  ended.catch(() => {});
  const stop = async (limitMs = STOP_MS): Promise<void> => {
    isStopping = true;
    await stopProcess(child, exited, limitMs);
  };
  const kill = async (): Promise<void> => {
    isStopping = true;
    child.kill("SIGKILL");
    await exited;
  };
  return {
    ...{ pid: pid ?? 0, port, startedNs, ended, stop, kill },
    get hasExited() {
      return !liveServers.has(child);
    },
  };
}

async function stopProcess(
  child: ChildProcess,
  exited: Promise<unknown>,
  limitMs: number,
): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const timer = setTimeout(() => child.kill("SIGKILL"), limitMs);
  child.kill("SIGTERM");
  await exited;
  clearTimeout(timer);
}

function tail(path: string): string {
  return readFileSync(path, "utf8").trimEnd().split("\n").slice(-LOG_LINES_SHOWN).join("\n");
}

/** Installs handlers that kill the servers and remove their directories, also after a crash. */
export function abandonAllOnSignals(): void {
  process.on("uncaughtExceptionMonitor", abandonAll);
  for (const [signal, code] of [
    ["SIGINT", 130],
    ["SIGTERM", 143],
    ["SIGHUP", 129],
  ] as const) {
    process.on(signal, () => {
      abandonAll();
      process.exit(code);
    });
  }
}
