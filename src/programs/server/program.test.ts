/** Tests the server as a process, through its sockets, output and exit codes. */
import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import {
  chmodSync,
  closeSync,
  constants,
  openSync,
  renameSync,
  statSync,
  truncateSync,
  writeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import * as http2 from "node:http2";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve as resolvePath } from "node:path";
import { test, type TestContext } from "node:test";
import { IS_IDLE } from "../../../test/support/harness/long-suite.ts";
import {
  listenAsSystemd,
  notifySocketMissing,
} from "../../../test/support/harness/notify-socket.ts";
import { poll } from "../../../test/support/harness/process.ts";
import { promisify } from "node:util";

const run = promisify(execFile);
const MAIN = resolvePath(
  process.env["HOLDFAST_UNDER_TEST"] ?? join(import.meta.dirname, "../../main.ts"),
);
const ANY_PEER_PORT = ["--listen-peer-urls", "http://127.0.0.1:0"];
const ANY_PORT = ["--listen-client-urls", "http://127.0.0.1:0", ...ANY_PEER_PORT];
const ADVERTISED = ["--advertise-client-urls", "http://127.0.0.1:2379"];

const running = new Set<Program>();

/** A temporary directory. Cleanup first kills the processes, which could recreate files in it. */
function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-server-"));
  t.after(async () => {
    await Promise.all(Array.from(running, (program) => program.end()));
    rmSync(directory, { recursive: true, force: true });
  });
  return directory;
}

interface Line {
  readonly level: string;
  readonly msg: string;
  readonly address?: string;
  readonly error?: string;
}

class Program {
  readonly child: ChildProcess;
  output = "";
  readonly #exited: Promise<[number | null, NodeJS.Signals | null]>;

  constructor(t: TestContext, parts: readonly string[], options: Start = {}) {
    const [program, ...before] = options.command ?? [process.execPath, MAIN];
    this.child = spawn(program as string, [...before, ...parts], {
      cwd: options.cwd,
      env: { PATH: process.env["PATH"], ...options.env },
      stdio: ["ignore", "pipe", "pipe"],
    });
    running.add(this);
    t.after(() => this.end());
    const keep = (chunk: Buffer): void => void (this.output += chunk.toString());
    this.child.stdout?.on("data", keep);
    this.child.stderr?.on("data", keep);
    this.#exited = once(this.child, "close") as Promise<[number | null, NodeJS.Signals | null]>;
  }

  async exit(): Promise<number | NodeJS.Signals | null> {
    const [code, signal] = await this.#exited;
    return signal ?? code;
  }

  async end(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.#exited;
    running.delete(this);
  }

  get lines(): Line[] {
    return this.output
      .split("\n")
      .filter((line) => line.startsWith("{"))
      .map((line) => JSON.parse(line) as Line);
  }

  /** Resolves when a log line has this message. */
  async line(msg: string): Promise<Line> {
    for (;;) {
      const found = this.lines.find((line) => line.msg === msg);
      if (found !== undefined) return found;
      const more = Promise.race([
        once(this.child.stderr as NodeJS.ReadableStream, "data"),
        this.#exited.then(() => Promise.reject(new Error(`ended:\n${this.output}`))),
      ]);
      await more;
    }
  }

  async url(): Promise<string> {
    const found = await this.line("serving client traffic insecurely");
    return found.address as string;
  }
}

interface Start {
  readonly cwd?: string;
  readonly env?: Record<string, string>;
  readonly command?: readonly string[];
}

function start(t: TestContext, directory: string, more: readonly string[] = [], options?: Start) {
  const data = ["--data-dir", join(directory, "data")];
  return new Program(t, [...data, ...ANY_PORT, ...ADVERTISED, ...more], options);
}

/** The exit code and the error: from the last log line, or the last line itself if it is plain. */
async function failing(program: Program): Promise<[number | NodeJS.Signals | null, string]> {
  const code = await program.exit();
  const last = program.output.trimEnd().split("\n").at(-1) ?? "";
  const reason = last.startsWith("{") ? (JSON.parse(last) as Line).error : undefined;
  return [code, reason ?? last];
}

test("program: the first line of --version shows the etcd version that --compat selects", async (t) => {
  const wanted = {
    "3.4": "3.4.23",
    "3.5": "3.5.26",
    "3.6": "3.6.11",
    "3.7": "3.7.1",
    "3.8": "3.8.0",
  };
  for (const [compat, version] of Object.entries(wanted)) {
    const program = new Program(t, ["--compat", compat, "--version"]);
    assert.equal(await program.exit(), 0);
    assert.equal(program.output.split("\n")[0], `etcd Version: ${version}`);
    assert.match(program.output, /\nGit SHA: .*\nGo Version: .*\nGo OS\/Arch: /);
  }
});

test("program: --help → every flag with its default, exit 0", async (t) => {
  const program = new Program(t, ["-h"]);
  assert.equal(await program.exit(), 0);
  assert.match(program.output, /^ {2}--data-dir '\$\{name\}\.etcd'$/m);
  assert.match(program.output, /^ {2}--memory-mlock 'false'\n.*No effect: /m);
});

test("program: mistakes on the command line → exit 2 with usage; bad values → exit 1, one line", async (t) => {
  const unknown = new Program(t, ["--bogus"]);
  assert.equal(await unknown.exit(), 2);
  assert.match(unknown.output, /^holdfast: flag provided but not defined: -bogus\n\nUsage:/);
  const both = new Program(t, ["--name", "a"], { env: { ETCD_NAME: "b" } });
  assert.equal(await both.exit(), 1);
  assert.match(both.output, /^holdfast: conflicting environment variable "ETCD_NAME" .*\n$/);
  const absent = new Program(t, ["--proxy=on"]);
  assert.equal(await absent.exit(), 1);
  assert.match(absent.output, /^holdfast: --proxy is not supported.*\n$/);
});

test("program: with the systemd unit's environment, an invalid option exits with 2, a transient error with 1", async (t) => {
  const unit = new URL("../../../deploy/systemd/holdfast.service", import.meta.url);
  const [, name = "", value = ""] =
    /^Environment=(\w+)=(.*)$/m.exec(readFileSync(unit, "utf8")) ?? [];
  const exit = (env: Record<string, string>) => new Program(t, [], { env }).exit();
  const invalid = { ETCD_QUOTA_BACKEND_BYTES: "8GB" };
  const unmounted = { ETCD_CONFIG_FILE: join(temporary(t), "absent.yaml") };
  const environments = [invalid, { ...invalid, [name]: value }, { ...unmounted, [name]: value }];
  assert.deepEqual(await Promise.all(environments.map(exit)), [1, 2, 1]);
});

test("program: logs the readiness lines that tools wait for, and exits 0 on SIGTERM (FR-13)", async (t) => {
  const directory = temporary(t);
  for (const compat of ["3.4", "3.7"]) {
    const program = start(t, directory, ["--compat", compat]);
    const url = await program.url();
    await program.line("enabled capabilities for version");
    const messages = program.lines.map((line) => line.msg);
    assert.ok(messages.includes("published local member to cluster through raft"));
    assert.ok(messages.includes("ready to serve client requests"));
    const version = (await (await fetch(`${url}/version`)).json()) as Record<string, string>;
    assert.match(version["etcdserver"] ?? "", new RegExp(`^${compat}\\.`));
    program.child.kill("SIGTERM");
    assert.equal(await program.exit(), 0, program.output);
  }
});

test("program: open connections and streams do not delay the stop beyond 5 s (FR-13)", async (t) => {
  const program = start(t, temporary(t));
  const url = await program.url();
  const session = http2.connect(url);
  session.on("error", () => {});
  const watch = session.request({
    ":method": "POST",
    ":path": "/etcdserverpb.Watch/Watch",
    "content-type": "application/grpc",
    te: "trailers",
  });
  watch.on("error", () => {});
  // A WatchRequest that creates a watch of key "k".
  watch.write(Buffer.from([0, 0, 0, 0, 5, 0x0a, 3, 0x0a, 1, 0x6b]));
  await once(watch, "data");
  await (await fetch(`${url}/health`)).text();
  const began = performance.now();
  program.child.kill("SIGINT");
  assert.equal(await program.exit(), 0, program.output);
  // The line is missing if the open calls held the member until its shutdown deadline.
  assert.match(program.output, /closed Holdfast member/);
  if (IS_IDLE) assert.ok(performance.now() - began < 5000);
  session.destroy();
});

test("program: a second signal aborts a slow shutdown", async (t) => {
  const program = start(t, temporary(t));
  const session = http2.connect(await program.url());
  session.on("error", () => {});
  const call = (path: string, ...fields: Buffer[]): http2.ClientHttp2Stream => {
    const head = { ":method": "POST", ":path": `/etcdserverpb.KV/${path}`, te: "trailers" };
    const stream = session.request({ ...head, "content-type": "application/grpc" });
    stream.on("error", () => {});
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(Buffer.concat(fields).length, 1);
    stream.end(Buffer.concat([prefix, ...fields]));
    return stream;
  };
  const key = Buffer.from([10, 1, 107]);
  // 256 KiB exceeds the client's flow-control window, so the unread response blocks the drain.
  const value = Buffer.concat([Buffer.from([18, 0x80, 0x80, 0x10]), Buffer.alloc(2 ** 18)]);
  await once(call("Put", key, value), "data");
  await once(call("Range", key), "response");
  program.child.kill("SIGTERM");
  await program.line("received signal; shutting down");
  // Signals within the first second count as duplicates of the first.
  const repeatedSignal = setInterval(() => program.child.kill("SIGTERM"), 100);
  t.after(() => clearInterval(repeatedSignal));
  assert.equal(await program.exit(), "SIGTERM");
  session.destroy();
});

// Regression: coreutils' timeout signals both the process and its group, which turned a graceful
// shutdown into a kill.
test("program: two signals in quick succession → a graceful shutdown", async (t) => {
  const program = start(t, temporary(t));
  await program.url();
  program.child.kill("SIGTERM");
  await program.line("received signal; shutting down");
  program.child.kill("SIGTERM");
  assert.equal(await program.exit(), 0);
  assert.match(program.output, /closed Holdfast member/);
});

const AS_PROCESS_1 = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"];
const hasNamespaces = spawnSync("unshare", [...AS_PROCESS_1.slice(1), "true"]).status === 0;

// Signals have no default action for a container's PID 1, so `docker stop` timed out and killed.
test("program: as PID 1, SIGTERM during the start exits the process", {
  skip: !hasNamespaces && "user namespaces are not available",
}, async (t) => {
  // A peer that accepts connections and never responds, so that the join hangs.
  const silent = createServer().listen(0, "127.0.0.1");
  t.after(() => silent.close());
  await once(silent, "listening");
  const { port } = silent.address() as AddressInfo;
  const own = "http://127.0.0.1:1";
  const cluster = [
    ...["--initial-advertise-peer-urls", own, "--initial-cluster-state", "existing"],
    ...["--initial-cluster", `default=${own},other=http://127.0.0.1:${port}`],
  ];
  const command = [...AS_PROCESS_1, process.execPath, MAIN];
  const program = start(t, temporary(t), cluster, { command });
  const [socket] = (await once(silent, "connection")) as [Socket];
  t.after(() => socket.destroy());
  const { pid } = program.child;
  const inside = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8");
  process.kill(Number(inside), "SIGTERM");
  assert.equal(await program.exit(), 143);
});

test("program: a failed start prints one line, in plain text if the log does not go to stderr", async (t) => {
  const directory = temporary(t);
  const bad = ["--data-dir", MAIN, "--log-level", "error"];
  const logged = new Program(t, bad);
  assert.equal(await logged.exit(), 1);
  assert.match(
    logged.output,
    /^\{"level":"fatal",.*"error":"cannot create data directory .*"\}\n$/,
  );
  const file = join(directory, "log");
  const apart = new Program(t, [...bad, "--log-outputs", file]);
  assert.equal(await apart.exit(), 1);
  assert.match(apart.output, /^holdfast: cannot create data directory .*\n$/);
  assert.match(readFileSync(file, "utf8"), /^\{"level":"fatal",.*\}\n$/);
  const shown = join(directory, "shown");
  const command = ["script", "-qec", `${process.execPath} ${MAIN} ${bad.join(" ")}`, shown];
  const skip = spawnSync("script", ["--version"]).status !== 0 && "script is not installed";
  await t.test("on a terminal", { skip }, async () => {
    const terminal = new Program(t, [], { command });
    assert.equal(await terminal.exit(), 1);
    assert.match(
      terminal.output,
      /^\{"level":"fatal",.*"error":"cannot create data directory .*"\}\r\n$/,
    );
  });
});

test("program: port 0 → the real port is advertised", async (t) => {
  const program = start(t, temporary(t), ["--advertise-client-urls", "http://127.0.0.1:0"]);
  const url = await program.url();
  assert.match(program.output, new RegExp(`ClientURLs:\\[${url}\\]`));
});

test("program: the main process tells systemd when it is ready", {
  skip: notifySocketMissing(),
}, async (t) => {
  const directory = temporary(t);
  const address = join(directory, "notify");
  const systemd = await listenAsSystemd(t, address);
  const program = start(t, directory, [], { env: { NOTIFY_SOCKET: address } });
  await program.line("ready to serve client requests");
  assert.deepEqual(await systemd.until(1), [{ pid: program.child.pid, text: "READY=1" }]);
});

test("program: SIGHUP → logs that were moved are created again with their mode, and it keeps running", async (t) => {
  const directory = temporary(t);
  const [log, audit] = [join(directory, "log"), join(directory, "audit")];
  const program = start(t, directory, [`--log-outputs=stderr,${log}`, `--audit-log=${audit}`]);
  await program.url();
  for (const path of [log, audit]) {
    chmodSync(path, 0o640);
    renameSync(path, `${path}.1`);
  }
  program.child.kill("SIGHUP");
  await poll("the new files", () => existsSync(log) && existsSync(audit));
  program.child.kill("SIGTERM");
  assert.equal(await program.exit(), 0);
  assert.match(readFileSync(log, "utf8"), /closed Holdfast member/);
  assert.match(readFileSync(audit, "utf8"), /AuditStop/);
  for (const path of [log, audit]) assert.equal(statSync(path).mode & 0o777, 0o640);
});

test("program: logs to a pipe without a reader and to a full one → it starts, reports it, and stops", async (t) => {
  const directory = temporary(t);
  const [unread, full] = [join(directory, "unread"), join(directory, "full")];
  await run("mkfifo", [unread, full]);
  const held = openSync(full, constants.O_RDWR | constants.O_NONBLOCK);
  t.after(() => closeSync(held));
  writeSync(held, Buffer.alloc(2 * 1024 * 1024));
  const command = ["sh", "-c", `exec "$@" >${full}`, "sh", process.execPath, MAIN];
  const flags = [`--log-outputs=stderr,stdout,${full}`, `--audit-log=${unread}`];
  const program = start(t, directory, flags, { command });
  const url = await program.url();
  await program.line("cannot write the audit log; retrying");
  const details = await (await fetch(`${url}/health/details`)).text();
  assert.match(details, /"audit-log-failing".*no process reads the named pipe/);
  program.child.kill("SIGTERM");
  assert.equal(await program.exit(), 0);
});

/** Runs a program in a mount namespace in which `share` is a FUSE mount that nobody serves. */
function withHungMount(share: string, ...program: string[]): string[] {
  const mount = 'mount -i -t fuse -o fd=9,rootmode=40000,user_id=0,group_id=0 hung "$0"';
  return [
    "unshare",
    "-m",
    "sh",
    "-c",
    `exec 9<>/dev/fuse && ${mount} && exec "$@"`,
    share,
    ...program,
  ];
}

/** Nothing is looked up below this directory. The temporary one may hold a part of PATH. */
const CANNOT_MOUNT =
  spawnSync("env", withHungMount("/sys", "true")).status !== 0 && "needs root and /dev/fuse";

test("program: both logs on a hung mount → it says so, serves, and exits 0 on SIGTERM", {
  skip: CANNOT_MOUNT,
}, async (t) => {
  const [directory, share] = [temporary(t), temporary(t)];
  const flags = [`--log-outputs=stderr,${share}/log`, `--audit-log=${share}/audit`];
  const command = withHungMount(share, process.execPath, MAIN);
  const program = start(t, directory, flags, { command });
  await program.url();
  assert.match(
    program.output,
    /--log-outputs \S+ does not respond[^]*--audit-log does not respond/,
  );
  program.child.kill("SIGTERM");
  assert.equal(await program.exit(), 0);
});

test("program: the witness on a hung mount → it says what it waits for, and ends on SIGTERM", {
  skip: CANNOT_MOUNT,
}, async (t) => {
  const [directory, share] = [temporary(t), temporary(t)];
  const command = withHungMount(share, process.execPath, MAIN);
  const program = start(t, directory, [`--witness-dir=${share}/witness`], { command });
  await program.line(
    `waiting for --witness-dir ${share}/witness: its file system does not respond; check the mount`,
  );
  program.child.kill("SIGTERM");
  assert.equal(await program.exit(), "SIGTERM");
});

test("program: a log file that cannot be written → log-output-failing", async (t) => {
  const directory = temporary(t);
  const unread = join(directory, "unread");
  await run("mkfifo", [unread]);
  const url = await start(t, directory, [`--log-outputs=stderr,${unread}`]).url();
  const details = await (await fetch(`${url}/health/details`)).text();
  assert.match(details, /"log-output-failing".*no process reads the named pipe/);
});

test("program: a backup is cut short while the member is down → backup-file-truncated", async (t) => {
  const directory = temporary(t);
  const location = join(directory, "backups");
  const first = start(t, directory, [`--backup-location=${location}`]);
  await first.line("created and verified a backup");
  first.child.kill("SIGTERM");
  assert.equal(await first.exit(), 0);
  const names = readdirSync(location, { recursive: true, encoding: "utf8" });
  truncateSync(join(location, names.find((name) => name.endsWith(".db")) ?? ""), 4096);
  const second = start(t, directory, [`--backup-location=${location}`]);
  const url = await second.url();
  await second.line("a backup file is cut short");
  await poll("the finding", async () => {
    const details = await (await fetch(`${url}/health/details`)).text();
    return /"backup-file-truncated".*has only 4096 of its/.test(details);
  });
});

test("program: an audit log that cannot be rotated → audit-log-not-rotated", async (t) => {
  const directory = temporary(t);
  const audit = join(directory, "audit");
  writeFileSync(audit, "\n".repeat(1024 * 1024));
  mkdirSync(join(directory, ".audit.next"));
  const program = start(t, directory, [`--audit-log=${audit}`, "--audit-log-maxsize=1"]);
  const url = await program.url();
  await program.line("cannot rotate the audit log");
  assert.ok(
    (await (await fetch(`${url}/health/details`)).text()).includes("audit-log-not-rotated"),
  );
});

test("program: SIGTERM while the configuration file is an empty pipe → it ends", async (t) => {
  const pipe = join(temporary(t), "pipe");
  await run("mkfifo", [pipe]);
  const program = new Program(t, [`--config-file=${pipe}`]);
  // Opening a pipe for writing waits for its reader.
  await using _writer = await open(pipe, "w");
  program.child.kill("SIGTERM");
  assert.equal(await program.exit(), "SIGTERM");
});

test("program: after kill -9, the next start locks the directory and becomes healthy", async (t) => {
  const directory = temporary(t);
  const first = start(t, directory);
  await first.url();
  first.child.kill("SIGKILL");
  assert.equal(await first.exit(), "SIGKILL");
  const second = start(t, directory);
  assert.equal((await fetch(`${await second.url()}/health`)).status, 200);
});

test("program: a data directory in use → one line with the other's pid, exit 1", async (t) => {
  const directory = temporary(t);
  const first = start(t, directory);
  await first.url();
  const [code, line] = await failing(start(t, directory));
  assert.equal(code, 1);
  assert.match(line, new RegExp(`^data directory .* in use by process ${first.child.pid}:`));
});

test("program: a port in use → one line with the URL, exit 1, no member created", async (t) => {
  const first = start(t, temporary(t));
  const url = await first.url();
  const directory = temporary(t);
  const data = ["--data-dir", join(directory, "data"), ...ANY_PEER_PORT];
  const more = ["--listen-client-urls", url, ...ADVERTISED, ...data];
  const [code, line] = await failing(new Program(t, more));
  assert.equal(code, 1);
  assert.match(line, new RegExp(`^cannot listen on ${url}: .* in use by another process$`));
  assert.equal(existsSync(join(directory, "data", "member")), false);
});

test("program: a newer data format or a data directory that cannot be created → one line, exit 1", async (t) => {
  const directory = temporary(t);
  const newer = join(directory, "data");
  mkdirSync(join(newer, "member"), { recursive: true });
  writeFileSync(join(newer, "member", "format"), "holdfast 99\n");
  const [newerCode, newerLine] = await failing(start(t, directory));
  assert.equal(newerCode, 1);
  assert.match(newerLine, /^data directory .* has format 99, this version reads up to/);
  for (const bad of ["/proc/none/data", MAIN]) {
    const [code, line] = await failing(new Program(t, ["--data-dir", bad]));
    assert.equal(code, 1);
    assert.match(line, new RegExp(`^cannot create data directory ${bad}: .*E[A-Z]+.*; .+$`));
  }
});

test("program: a full disk → one line that says so, exit 1", async (t) => {
  // A 32k tmpfs cannot hold an empty store. 136k can, but not the files that are created next.
  for (const size of ["32k", "136k"]) {
    const directory = temporary(t);
    const mount = `mount -t tmpfs -o size=${size} tmpfs ${directory}`;
    if (spawnSync("unshare", ["-rm", "sh", "-c", mount]).status !== 0) {
      return t.skip("small file systems cannot be mounted here");
    }
    const script = `${mount} && exec "$@"`;
    const command = ["unshare", "-rm", "sh", "-c", script, "sh", process.execPath, MAIN];
    const [code, line] = await failing(start(t, directory, [], { command }));
    assert.equal(code, 1);
    assert.match(line, /data.* \(ENOSPC\): no space left on .*; free up space/);
  }
});

test("program: --auto-tls serves https beside http URLs, with a certificate stored in the data directory (TL-05 FR-11)", async (t) => {
  const directory = temporary(t);
  const data = join(directory, "data");
  const parts = ["--data-dir", data, ...ADVERTISED, ...ANY_PEER_PORT, "--auto-tls"];
  const urls = "https://127.0.0.1:0,http://127.0.0.1:0";
  const program = new Program(t, [...parts, "--listen-client-urls", urls]);
  const plain = await program.url();
  const secure = (await program.line("serving client traffic securely")).address as string;
  const cert = join(data, "fixtures", "client", "cert.pem");
  const { stdout } = await run("curl", ["-s", "--cacert", cert, `${secure}/health`]);
  assert.equal(stdout, '{"health":"true","reason":""}');
  assert.equal((await fetch(`${plain}/health`)).status, 200);
  const h2 = ["-s", "--http2", "--cacert", cert, "-w", " %{http_version}", `${secure}/health`];
  assert.match((await run("curl", h2)).stdout, /^\{"health":"true","reason":""\} 2$/);
});

test("program: a unix socket named host:port, in the current directory", async (t) => {
  const directory = temporary(t);
  const listen = [
    ...ANY_PEER_PORT,
    "--listen-client-urls",
    "unix://member:1",
    "--advertise-client-urls",
    "unix://member:1",
  ];
  const program = new Program(t, ["--data-dir", "data", ...listen], { cwd: directory });
  await program.line("ready to serve client requests");
  const socket = join(directory, "member:1");
  const { stdout } = await run("curl", ["-s", "--unix-socket", socket, "http://x/health"]);
  assert.equal(stdout, '{"health":"true","reason":""}');
  assert.deepEqual(readdirSync(directory).sort(), ["data", "member:1"]);
});

test("program: metrics URLs serve only metrics and health; HTTP URLs make client URLs gRPC-only (HT-11 FR-11)", async (t) => {
  const directory = temporary(t);
  const metrics = `unix://${join(directory, "m")}`;
  const http = `unix://${join(directory, "h")}`;
  const more = ["--listen-metrics-urls", metrics, "--listen-client-http-urls", http];
  const program = start(t, directory, more);
  const url = await program.url();
  const status = async (socket: string, path: string): Promise<string> => {
    const flags = ["-s", "-o", "/dev/null", "-w", "%{http_code}", "--unix-socket"];
    return (await run("curl", [...flags, join(directory, socket), `http://x${path}`])).stdout;
  };
  for (const path of ["/metrics", "/health", "/livez", "/readyz"]) {
    assert.equal(await status("m", path), "200", path);
    assert.equal(await status("h", path), "200", path);
  }
  assert.deepEqual([await status("m", "/version"), await status("h", "/version")], ["404", "200"]);
  await assert.rejects(fetch(`${url}/version`), "the client URL is left to gRPC");
  const asGrpc = ["-s", "--http2-prior-knowledge", "--unix-socket", join(directory, "h")];
  await assert.rejects(run("curl", [...asGrpc, "http://x/version"]), "gRPC cannot connect");
});

test("program: a configuration file replaces flags and environment, and unknown keys are reported", async (t) => {
  const directory = temporary(t);
  const file = join(directory, "c.yml");
  const lines = [
    "name: filed",
    `data-dir: ${join(directory, "d")}`,
    "listen-client-urls: http://127.0.0.1:0",
    "advertise-client-urls: http://127.0.0.1:1",
    "listen-peer-urls: http://127.0.0.1:0",
    "lisen-client-urls: x",
  ];
  writeFileSync(file, lines.join("\n"));
  const env = { ETCD_NAME: "environment", ETCD_CONFIG_FILE: file };
  const program = new Program(t, ["--name", "flag"], { env });
  const url = await program.url();
  assert.equal((await fetch(`${url}/health`)).status, 200);
  assert.match(program.output, /"name":"filed"/);
  assert.match(program.output, /c\.yml:6:1: unknown key .*: lisen-client-urls/);
  const [code, line] = await failing(new Program(t, ["--config-file", join(directory, "none")]));
  assert.deepEqual([code, /--config-file .*none cannot be read: ENOENT/.test(line)], [1, true]);
});

test("program: an empty configuration file, or a path with ~ or a variable → a warning names the directory", async (t) => {
  const directory = temporary(t);
  for (const path of ["~/data", "${HOME}/data"]) {
    const words = ["--data-dir", path, ...ANY_PORT, ...ADVERTISED];
    const program = new Program(t, words, { cwd: directory });
    await program.line("starting Holdfast");
    assert.ok(program.output.includes(`the path in use is ${join(directory, path)}`));
    await program.end();
  }
  // The file in its place stops the start before the default ports are bound.
  writeFileSync(join(directory, "default.etcd"), "");
  writeFileSync(join(directory, "c.yml"), "# nothing yet\n");
  const program = new Program(t, ["--config-file", "c.yml"], { cwd: directory });
  assert.equal(await program.exit(), 1);
  assert.ok(program.output.includes(`directory in use is ${join(directory, "default.etcd")}`));
});

test("program: its working directory is removed → it still starts threads, and finds ../data", async (t) => {
  const directory = temporary(t);
  const cwd = join(directory, "installer");
  mkdirSync(cwd);
  const program = new Program(t, ["--data-dir", "../data", ...ANY_PORT, ...ADVERTISED], { cwd });
  const url = await program.url();
  rmSync(cwd, { recursive: true });
  const post = (path: string, json: object) =>
    fetch(`${url}/v3/${path}`, { method: "POST", body: JSON.stringify(json) });
  // A tiny store is copied without a thread.
  await post("kv/put", { key: "aw==", value: randomBytes(900_000).toString("base64") });
  assert.equal((await post("maintenance/defragment", {})).status, 200);
  assert.match(await (await post("maintenance/snapshot", {})).text(), /^{"result":/);
  assert.equal((await fetch(`${url}/health`)).status, 200);
});
