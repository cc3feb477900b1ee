/**
 * Starts real etcd and Holdfast processes in the same way, so that a test can send the same
 * requests to both. Each server gets its own ports and data directory.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { initialCluster, memberFlags } from "./cluster-interface.ts";
import { COMPARED_SERIES, etcdBinaries, type EtcdSeries } from "./etcd-binaries.ts";
import { IS_IDLE } from "./long-suite.ts";
import { freePort } from "./ports.ts";

export const ROOT = dirname(dirname(dirname(dirname(fileURLToPath(import.meta.url)))));
/** A process that exits is noticed at once. */
const READY_MS_MAX = 60_000;
const STOP_MS_MAX = 30_000;
/** How long a test waits for something that must happen. Only a failing test waits this long. */
const EVENT_MS_MAX = 30_000;
/** Timeout of a request that is repeated anyway, or that is expected to get no response. */
export const PROBE_MS_MAX = 2_000;
const POLL_MS_MAX = 200;
const LOG_BYTES_MAX = 8 * 1024 * 1024;

export type Kind = "etcd" | "holdfast";

/**
 * The server under test: Holdfast, or real etcd with UNDER_TEST=etcd. Running a suite on etcd shows
 * that it demands nothing that etcd does not do.
 */
export const UNDER_TEST: Kind = process.env.UNDER_TEST === "etcd" ? "etcd" : "holdfast";

export interface StartOptions {
  /** Which release of etcd to start. Ignored for Holdfast. */
  readonly series?: EtcdSeries | undefined;
  /** The sources of an earlier release of Holdfast to start. Ignored for etcd. */
  readonly root?: string;
  /** A given directory is kept afterwards. The default is a new one, which `dispose` removes. */
  readonly dataDirectory?: string;
  /** Extra flags, appended to the harness's own. */
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** A command that runs the server, given its command line as further arguments. */
  readonly prefix?: readonly string[];
  /** The ports of an earlier start, so that clients can reconnect to the restarted server. */
  readonly ports?: Ports;
  /** If false, do not wait for /health: the caller expects a failure or waits by itself. */
  readonly isReadyAwaited?: boolean;
}

export interface Ports {
  readonly client: number;
  readonly peer: number;
}

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

const running = new Set<ChildProcess>();
const members = new Set<ChildProcess>();
const directories: string[] = [];
/** The last peer port of each data directory. At another port, it would look like a copy. */
const peerPorts = new Map<string, number>();
/** Cleanups to run at exit, such as for mounts and network namespaces. Run in reverse order. */
const undoings: (() => void)[] = [];
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
  for (const undo of undoings.toReversed()) undo();
  // A process that was killed just now may still be putting files into its directory.
  const retryOptions = { maxRetries: 20, retryDelay: 10 };
  for (const path of directories) rmSync(path, { recursive: true, force: true, ...retryOptions });
});
// By default a signal ends the process without an "exit" event, which would leave servers behind.
for (const [signal, code] of [
  ["SIGTERM", 143],
  ["SIGINT", 130],
  ["SIGHUP", 129],
] as const) {
  process.on(signal, () => process.exit(code));
}

/** `undo` must be synchronous, and harmless when there is nothing left to undo. */
export function atExit(undo: () => void): void {
  undoings.push(undo);
}

/** Creates a temporary directory, which is removed when this process exits. */
export function temporaryDirectory(name: string): string {
  const path = mkdtempSync(join(tmpdir(), `holdfast-${name}-`));
  directories.push(path);
  return path;
}

/**
 * Deletes a directory that a running process writes to. `rmSync` alone stops halfway, and reports
 * no error, if that process removes one of the files first.
 */
export function removeWhileInUse(directory: string): void {
  const moved = `${directory}.removed`;
  renameSync(directory, moved);
  rmSync(moved, { recursive: true, maxRetries: 3 });
}

/** Our environment without what etcd and etcdctl would read from it. */
export function cleanEnv(extra: Readonly<Record<string, string>> = {}): NodeJS.ProcessEnv {
  const env: NodeJS.ProcessEnv = {};
  for (const [name, value] of Object.entries(process.env)) {
    // Nor what Node's test runner sets, which in a terminal includes FORCE_COLOR.
    if (!/^(ETCD|ETCDCTL)_|^(NODE_TEST_CONTEXT|NODE_OPTIONS|FORCE_COLOR)$/.test(name))
      env[name] = value;
  }
  return { ...env, ...extra };
}

export interface HttpAnswer {
  readonly status: number;
  readonly body: string;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
}

/** One HTTP/1.1 request; rejects when there is no answer. */
export function http(
  url: string,
  method = "GET",
  body?: string,
  timeoutMs = EVENT_MS_MAX,
): Promise<HttpAnswer> {
  return new Promise((resolve, reject) => {
    const call = request(url, { method, timeout: timeoutMs, agent: false }, (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("error", reject);
      response.on("end", () => {
        const text = Buffer.concat(chunks).toString("utf8");
        resolve({ status: response.statusCode ?? 0, body: text, headers: response.headers });
      });
    });
    call.on("timeout", () =>
      call.destroy(new Error(`no answer from ${url} within ${timeoutMs} ms`)),
    );
    call.on("error", reject);
    call.end(body);
  });
}

/** A GET for polling: undefined if the server is down, or does not respond soon. */
export function probe(url: string): Promise<HttpAnswer | undefined> {
  return http(url, "GET", undefined, PROBE_MS_MAX).catch(() => undefined);
}

function delay(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Polls until `isDone` is true. For waiting on something in another process. */
export async function poll(
  what: string,
  isDone: () => Promise<boolean> | boolean,
  deadlineMs = EVENT_MS_MAX,
): Promise<void> {
  const startMs = performance.now();
  while (!(await isDone())) {
    const waitedMs = performance.now() - startMs;
    if (waitedMs > deadlineMs) throw new Error(`${what}: not within ${deadlineMs} ms`);
    // A hundred requests a second take a tenth of a core, so a long wait asks less often.
    await delay(Math.min(10 + waitedMs / 10, POLL_MS_MAX));
  }
}

/** The runner decides by each file's number of members what may run beside it. */
function countMember(child: ChildProcess): void {
  members.add(child);
  child.once("exit", () => members.delete(child));
  const allowed = numberFromEnv("MEMBERS_MAX", Number.POSITIVE_INFINITY);
  if (members.size <= allowed) return;
  child.kill("SIGKILL");
  throw new Error(
    `this file runs more than ${allowed} members at once; stop some, or raise its number in tools/test/members.ts`,
  );
}

export class Server {
  readonly kind: Kind;
  readonly dataDirectory: string;
  readonly ports: Ports;
  readonly host: string;
  readonly exited: Promise<Exit>;
  readonly #child: ChildProcess;
  readonly #isDirectoryOurs: boolean;
  #log = "";
  #exit: Exit | undefined;

  constructor(
    kind: Kind,
    child: ChildProcess,
    directory: { path: string; isOurs: boolean },
    ports: Ports,
    host = "127.0.0.1",
  ) {
    this.kind = kind;
    this.host = host;
    this.#child = child;
    this.dataDirectory = directory.path;
    this.#isDirectoryOurs = directory.isOurs;
    this.ports = ports;
    running.add(child);
    countMember(child);
    const collect = (chunk: Buffer): void => {
      this.#log = (this.#log + chunk.toString("utf8")).slice(-LOG_BYTES_MAX);
    };
    child.stdout?.on("data", collect);
    child.stderr?.on("data", collect);
    this.exited = new Promise((resolve) => {
      const done = (code: number | null, signal: NodeJS.Signals | null): void => {
        running.delete(child);
        this.#exit = { code, signal };
        resolve(this.#exit);
      };
      child.on("error", (error) => {
        this.#log += `${error.message}\n`;
        done(null, null);
      });
      // "close" comes after the last output, "exit" may come before.
      child.on("close", done);
    });
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** host:port for clients. */
  get address(): string {
    return `${this.host}:${this.ports.client}`;
  }

  get url(): string {
    return `http://${this.address}`;
  }

  /** Both output streams so far. While the process runs, wait for a line with `says`. */
  get log(): string {
    return this.#log;
  }

  /** Waits for a log line, which may arrive after a response that was sent later. */
  async says(line: RegExp | string, { times = 1, deadlineMs = EVENT_MS_MAX } = {}): Promise<void> {
    const count = (): number =>
      typeof line === "string"
        ? this.#log.split(line).length - 1
        : (this.#log.match(new RegExp(line, `${line.flags}g`))?.length ?? 0);
    const isSaid = (): boolean => count() >= times;
    await poll(`${this.kind} says ${line}`, isSaid, deadlineMs).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${this.tail()}`);
    });
  }

  get hasExited(): boolean {
    return this.#exit !== undefined;
  }

  /** Resolves when /health reports healthy. Rejects with the log if the process exits first. */
  async ready(deadlineMs = READY_MS_MAX): Promise<void> {
    await poll(
      `${this.kind} ready`,
      async () => {
        if (this.#exit !== undefined) {
          throw new Error(
            `${this.kind} exited with ${this.#exit.code ?? this.#exit.signal}:\n${this.tail()}`,
          );
        }
        const answer = await probe(`${this.url}/health`);
        return answer?.status === 200 && answer.body.includes('"true"');
      },
      deadlineMs,
    ).catch((error: unknown) => {
      const text = error instanceof Error ? error.message : String(error);
      throw new Error(text.includes("exited") ? text : `${text}\n${this.tail()}`);
    });
  }

  tail(lines = 20): string {
    return this.#log.split("\n").slice(-lines).join("\n");
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  /** SIGTERM, and SIGKILL when that takes too long. */
  async stop(): Promise<Exit> {
    if (this.#exit !== undefined) return this.#exit;
    this.signal("SIGTERM");
    const timer = setTimeout(() => this.signal("SIGKILL"), STOP_MS_MAX);
    const exit = await this.exited;
    clearTimeout(timer);
    return exit;
  }

  /**
   * Asserts that SIGTERM closes a Holdfast member in order (FR-13). The last line is missing if the
   * member's own shutdown deadline had to end it.
   */
  async assertStopsGracefully(): Promise<void> {
    const startMs = performance.now();
    assert.deepEqual(await this.stop(), { code: 0, signal: null }, this.tail());
    assert.match(this.tail(), /closed Holdfast member/);
    if (IS_IDLE) assert.ok(performance.now() - startMs < 5_000, "it exits within 5 s");
  }

  /** SIGKILL: the process has no chance to tidy up. */
  async kill(): Promise<Exit> {
    if (this.#exit === undefined) this.signal("SIGKILL");
    return await this.exited;
  }

  /** Ends the process and removes the data directory if it was made for it. */
  async dispose(): Promise<void> {
    await this.kill();
    if (this.#isDirectoryOurs) rmSync(this.dataDirectory, { recursive: true, force: true });
  }
}

/**
 * The command that runs Holdfast: from the copy of the sources in `root` if given, else from the
 * build that HOLDFAST_UNDER_TEST names, else from the sources.
 */
export function holdfastCommand(root?: string): { program: string; args: string[] } {
  const named = root === undefined ? process.env.HOLDFAST_UNDER_TEST : undefined;
  const main = named ?? mainIn(root ?? ROOT);
  // Releases up to 0.8.0 install their Node.js as a package.
  const own = join(root ?? ROOT, "node_modules", ".bin", "node");
  return { program: existsSync(own) ? own : process.execPath, args: [main] };
}

/**
 * The memory settings of bin/holdfast, which `holdfastCommand` bypasses. A test that
 * measures memory needs them: V8's young generation alone would grow to 128 MiB.
 */
export const LAUNCHER_ENV = {
  MALLOC_ARENA_MAX: "1",
  NODE_OPTIONS: "--max-semi-space-size=8",
};

/** The path of main.ts in a copy of the sources. Releases up to 0.2.0 have it in src/server/. */
function mainIn(root: string): string {
  const main = join(root, "src", "main.ts");
  return existsSync(main) ? main : join(root, "src", "server", "main.ts");
}

/** The program that starts a server of either kind. */
export function serverCommand(
  kind: Kind,
  options: { series?: EtcdSeries | undefined; root?: string | undefined } = {},
): { program: string; args: string[] } {
  if (kind === "holdfast") return holdfastCommand(options.root);
  return { program: etcdBinaries(options.series).etcd, args: [] };
}

function flagsFor(kind: Kind, directory: string, ports: Ports): string[] {
  const member = {
    name: "default",
    clientUrl: `http://127.0.0.1:${ports.client}`,
    peerUrl: `http://127.0.0.1:${ports.peer}`,
  };
  const flags = [...memberFlags(member, directory), "--initial-cluster", initialCluster([member])];
  if (kind === "etcd") flags.push("--logger", "zap");
  return flags;
}

/** The flags that make a server behave as the etcd release that it is compared with. */
export function compatFlags(kind: Kind): string[] {
  return kind === "etcd" ? [] : ["--compat", COMPARED_SERIES];
}

/** Starts the server under test, to behave as the etcd release that it is compared with. */
export async function startUnderTest(): Promise<Server> {
  return await start(UNDER_TEST, { flags: compatFlags(UNDER_TEST) });
}

export async function start(kind: Kind, options: StartOptions = {}): Promise<Server> {
  const isOurs = options.dataDirectory === undefined;
  const path = options.dataDirectory ?? temporaryDirectory(kind);
  const ports = options.ports ?? {
    client: await freePort(),
    peer: peerPorts.get(path) ?? (await freePort()),
  };
  peerPorts.set(path, ports.peer);
  const command = serverCommand(kind, options);
  const args = [...command.args, ...flagsFor(kind, path, ports), ...(options.flags ?? [])];
  const [program = "", ...words] = [...(options.prefix ?? []), command.program, ...args];
  const child = spawn(program, words, {
    env: cleanEnv(options.env),
    stdio: ["ignore", "pipe", "pipe"],
  });
  const server = new Server(kind, child, { path, isOurs }, ports);
  if (options.isReadyAwaited === false) return server;
  try {
    await server.ready();
  } catch (error) {
    await server.dispose();
    throw error;
  }
  return server;
}

export interface CommandResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a program to its end, without blocking this process. */
export function run(
  program: string,
  args: readonly string[],
  options: {
    input?: string;
    env?: Record<string, string>;
    deadlineMs?: number;
    cwd?: string;
  } = {},
): Promise<CommandResult> {
  return new Promise((resolve) => {
    const child = spawn(program, args, {
      env: cleanEnv(options.env),
      stdio: "pipe",
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    });
    running.add(child);
    let stdout = "";
    let stderr = "";
    child.stdout.on("data", (chunk: Buffer) => {
      stdout += chunk.toString("utf8");
    });
    child.stderr.on("data", (chunk: Buffer) => {
      stderr += chunk.toString("utf8");
    });
    const timer = setTimeout(() => child.kill("SIGKILL"), options.deadlineMs ?? EVENT_MS_MAX);
    child.on("error", (error) => {
      stderr += error.message;
    });
    child.on("close", (code) => {
      clearTimeout(timer);
      running.delete(child);
      resolve({ code, stdout, stderr });
    });
    child.stdin.on("error", () => {
      // The child may exit before it has read all of its input.
    });
    child.stdin.end(options.input ?? "");
  });
}

export function etcdctl(
  server: { readonly address: string },
  args: readonly string[],
  options: { input?: string; deadlineMs?: number; series?: EtcdSeries } = {},
): Promise<CommandResult> {
  // A test that only needs a client also runs on a machine that has Debian's etcdctl but no Go.
  const program = etcdBinaries(options.series ?? (hasEtcd() ? COMPARED_SERIES : "3.4")).etcdctl;
  const all = ["--endpoints", server.address, ...args];
  return run(program, all, { ...options, env: { ETCDCTL_API: "3" } });
}

/** A long-running command, such as a watch or a lock. */
export class Background {
  stdout = "";
  stderr = "";
  readonly exited: Promise<number | null>;
  readonly #child: ChildProcess;

  constructor(program: string, args: readonly string[], env: Record<string, string> = {}) {
    this.#child = spawn(program, args, { env: cleanEnv(env), stdio: ["pipe", "pipe", "pipe"] });
    const child = this.#child;
    running.add(child);
    child.stdout?.on("data", (chunk: Buffer) => {
      this.stdout += chunk.toString("utf8");
    });
    child.stderr?.on("data", (chunk: Buffer) => {
      this.stderr += chunk.toString("utf8");
    });
    this.exited = new Promise((resolve) => {
      child.on("error", () => resolve(null));
      child.on("close", (code) => {
        running.delete(child);
        resolve(code);
      });
    });
  }

  get pid(): number {
    return this.#child.pid ?? Number.NaN;
  }

  /** The signal that killed it, if one has. */
  get signal(): NodeJS.Signals | null {
    return this.#child.signalCode;
  }

  /** Resolves when `isDone(stdout)` holds. */
  async until(isDone: (stdout: string) => boolean, deadlineMs = EVENT_MS_MAX): Promise<void> {
    try {
      await poll("output of a command", () => isDone(this.stdout), deadlineMs);
    } catch {
      throw new Error(`output not as wanted:\n${this.stdout}\n--- stderr\n${this.stderr}`);
    }
  }

  write(text: string): void {
    this.#child.stdin?.write(text);
  }

  send(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  async end(signal: NodeJS.Signals = "SIGINT"): Promise<number | null> {
    if (!running.has(this.#child)) return await this.exited;
    this.#child.kill(signal);
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), 5_000);
    const code = await this.exited;
    clearTimeout(timer);
    return code;
  }
}

/** Whether the etcd release to compare with is installed. */
export function hasEtcd(): boolean {
  return etcdBinaries().skip === false;
}

/** An integer from the environment, for run counts and seeds. */
export function numberFromEnv(name: string, otherwise: number): number {
  const text = process.env[name];
  if (text === undefined || text === "") return otherwise;
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new RangeError(`${name}="${text}" is not a count`);
  }
  return value;
}
