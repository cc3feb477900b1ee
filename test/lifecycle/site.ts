/**
 * The hosts of one lifecycle test, and the operator's shell. Everything that the operator does is a
 * shell command in the working directory, so that the record of a run can be read as a script.
 */
import { randomUUID } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Finding } from "#runbook";
import { etcdBinaries } from "../harness/etcd-binaries.ts";
import { holdfastCommand, probe, ROOT, run } from "../harness/process.ts";
import { checkOutRelease, type Release, RELEASES } from "../harness/release.ts";
import { Application, Connection } from "./application.ts";
import { type Bucket, startBucket } from "./bucket.ts";
import { active, BUCKET, FEATURES, has, type Program, type Setup } from "./features.ts";
import type { Event } from "./runs.ts";

/** Generous, for busy machines. Only a failing run waits this long. */
export const WAIT_MS_MAX = 180_000;
const COMMAND_MS_MAX = 600_000;
const CACHE = join(ROOT, ".cache", "lifecycle");

/** What a failing run reports. Two runs fail in the same way if they have the same `check`. */
export class Violation extends Error {
  readonly check: string;

  constructor(check: string, detail: string) {
    super(detail);
    this.check = check;
  }
}

export interface Health {
  readonly isHealthy: boolean;
  readonly leader?: string;
  readonly findings?: readonly Finding[];
  readonly members?: readonly { id: string; name: string; role: string }[];
}

export class Site implements Setup {
  program: Program;
  features: readonly string[];
  /** The N of each member's host hN, in ascending order. */
  hosts: number[] = [];
  /** How clients connect. It differs from the features during a change of TLS. */
  clientTls: string | undefined;
  /** The clients that must be refused. */
  revoked: string[] = [];
  /** Changes with each restore, as the manual asks. */
  token = 1;
  /** The number of writes that the last check found on all members and in the backups. */
  safeWrites = 0;
  bucket: Bucket | undefined;
  readonly application = new Application();
  readonly #emit: (event: Event) => void;
  readonly #env: Record<string, string> = {};
  #hostMax = 0;

  constructor(setup: Setup, emit: (event: Event) => void) {
    this.program = setup.program;
    this.features = setup.features;
    this.#emit = emit;
    this.#env["PATH"] = `${resolve("bin")}:${import.meta.dirname}/bin:${process.env["PATH"]}`;
  }

  get members(): number {
    return this.hosts.length;
  }

  get tls(): string | undefined {
    return this.features.find((name) => FEATURES[name]!.group === "tls");
  }

  /** The flags with which a tool finds and reads the backups. */
  get backups(): string {
    return `--from ${has(this, "bucket") ? BUCKET : "backups"} --identity key.txt`;
  }

  /** Adds a line to the script of this run. */
  record(command: string): void {
    this.#emit({ command });
  }

  /** Says what the checks wait for. */
  note(note: string): void {
    this.#emit({ note });
  }

  /** Runs a command that is not part of the record. */
  try(command: string) {
    return run("sh", ["-ec", command], { env: this.#env, deadlineMs: COMMAND_MS_MAX });
  }

  /** Runs commands that must succeed, and returns all that the last one printed. */
  async sh(...commands: string[]): Promise<string> {
    let output = "";
    for (const command of commands) {
      const [, verb, name = "", value] = /^(export|unset) (\w+)=?(.*)$/.exec(command) ?? [];
      if (verb !== undefined && this.#env[name] === (value || undefined)) continue;
      this.record(command);
      if (verb === "export") this.#env[name] = value!;
      else if (verb === "unset") delete this.#env[name];
      else {
        const { code, stdout, stderr } = await this.try(command);
        output = stdout + stderr;
        if (code !== 0) throw commandFailed(command, output);
      }
    }
    return output;
  }

  /** Repeats a command that the cluster may refuse for a while. */
  async retry(command: string): Promise<string> {
    this.record(`until ${command}; do sleep 1; done`);
    for (const giveUpAt = performance.now() + WAIT_MS_MAX; ; await sleep(1_000)) {
      const { code, stdout, stderr } = await this.try(command);
      if (code === 0) return stdout + stderr;
      this.checkExits();
      if (performance.now() > giveUpAt) throw commandFailed(command, stdout + stderr);
    }
  }

  async sleep(seconds: number): Promise<void> {
    this.record(`sleep ${seconds}`);
    await sleep(seconds * 1_000);
  }

  checkExits(): void {
    if (!existsSync("exits")) return;
    const [host, status] = readFileSync("exits", "utf8").split(/\s/);
    const log = readFileSync(`${host}/log`, "utf8").trimEnd().split("\n").slice(-8).join("\n");
    throw new Violation("no member exits", `${host} exited with ${status}:\n${log}`);
  }

  async health(): Promise<Health> {
    const { stdout, stderr } = await this.try("holdfast health --timeout 15s -w json");
    if (!stdout.startsWith("{")) throw commandFailed("holdfast health", stdout + stderr);
    return JSON.parse(stdout) as Health;
  }

  async idOf(host: number): Promise<string> {
    const list = await this.retry("holdfast ctl member list");
    return new RegExp(`^(\\w+),.*//10\\.0\\.0\\.${host}:2380`, "m").exec(list)![1]!;
  }

  /** A connection as `name`, with the files that this client has now. */
  connect(host: number, name = "root"): Connection {
    return new Connection(host, { name, ca: this.caOf(name) });
  }

  caOf(name: string): Buffer | undefined {
    return this.clientTls === undefined ? undefined : readFileSync(`${name}/ca.pem`);
  }

  url(host: number, port: 2379 | 2380, isTls = this.tls !== undefined): string {
    return `${isTls ? "https" : "http"}://10.0.0.${host}:${port}`;
  }

  /** The flags that name a member and its cluster, for the server and for a restore. */
  identityOf(host: number): string {
    const cluster = this.hosts.map((each) => `h${each}=${this.url(each, 2380)}`);
    return (
      `--name=h${host} --initial-advertise-peer-urls=${this.url(host, 2380)} ` +
      `--initial-cluster=${cluster.join()} --initial-cluster-token=token-${this.token}`
    );
  }

  /** Puts a program on the PATH, and returns its name. */
  provide(program: Program): string {
    if (program === "etcd") return etcdBinaries().etcd;
    const name = program === "current" ? "holdfast" : `holdfast-${program}`;
    if (existsSync(`bin/${name}`)) return name;
    const command = holdfastCommand(program === "current" ? undefined : sourcesOf(program));
    const settings = `HOLDFAST_LAUNCHER=$0 MALLOC_ARENA_MAX=1 NODE_COMPILE_CACHE=${CACHE}/compiled`;
    const words = `${command.program} --max-semi-space-size=8 ${command.args.join(" ")}`;
    writeFileSync(`bin/${name}`, `#!/bin/sh\n${settings} exec ${words} "$@"\n`, { mode: 0o755 });
    return name;
  }

  /** Adds a machine to `hosts`, and starts nothing on it. */
  async addHost(): Promise<number> {
    this.#hostMax += 1;
    this.hosts.push(this.#hostMax);
    await this.sh(`host add h${this.#hostMax}`);
    return this.#hostMax;
  }

  /** Installs the site's program and writes the host's flags, for its next start. */
  async configure(host: number, more = ""): Promise<void> {
    if (has(this, "bucket") && this.bucket === undefined) {
      this.record("# A bucket and an HTTPS proxy start on 10.0.0.254.");
      this.bucket = await startBucket();
      await this.sh(...assignments(this.bucket.env).map((each) => `export ${each}`));
    }
    const env = has(this, "bucket") ? this.bucket!.memberEnv(has(this, "proxy")) : {};
    const [client, peer] = [this.url(host, 2379), this.url(host, 2380)];
    const words = [
      ...assignments(env),
      has(this, "fleet")
        ? `./program agent --host-id=h${host} --size=${this.members} --dead-after=3m`
        : "./program",
      this.identityOf(host),
      `--data-dir=disk/data --listen-client-urls=${client} --advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer} --listen-metrics-urls=http://10.0.0.${host}:2381`,
      "--heartbeat-interval=200 --election-timeout=2000 --bcrypt-cost=4",
      ...active(this).map((name) => FEATURES[name]!.flags?.(host, this)),
      more,
    ];
    await this.sh(
      `host install h${host} ${this.provide(this.program)}`,
      `host configure h${host} ${words.filter(Boolean).join(" ")}`,
    );
  }

  /** Starts the hosts together, and waits until they serve. */
  async start(hosts: readonly number[], more = ""): Promise<void> {
    for (const host of hosts) await this.configure(host, more);
    await this.sh(...hosts.map((host) => `host start h${host}`));
    for (const host of hosts) await this.ready(host);
  }

  async ready(host: number): Promise<void> {
    const url = `http://10.0.0.${host}:2381/readyz`;
    this.record(`until curl -fs ${url}; do sleep 1; done`);
    for (const giveUpAt = performance.now() + WAIT_MS_MAX; ; await sleep(200)) {
      const answer = await probe(url);
      if (answer?.status === 200) return;
      this.checkExits();
      if (performance.now() < giveUpAt) continue;
      throw new Violation("a member becomes ready", `h${host}: ${answer?.body ?? "no response"}`);
    }
  }

  /** Restarts one host at a time, with the site's present program and features. */
  async restartAll(more = ""): Promise<void> {
    for (const host of this.hosts) {
      await this.sh(`host stop h${host}`);
      await this.start([host], more);
    }
  }

  /** Points the operator's tools at the present hosts. */
  async setEndpoints(): Promise<void> {
    const endpoints = this.hosts.map((host) => this.url(host, 2379, this.clientTls !== undefined));
    await this.sh(`export ETCDCTL_ENDPOINTS=${endpoints.join()}`);
  }

  /** Writes a client's three files into its directory. Clients also trust the company's CA. */
  async issue(name: string, seconds?: number): Promise<string> {
    const validFor = seconds === undefined ? "" : ` --valid-for ${seconds}s`;
    const command =
      this.clientTls === "secret"
        ? `holdfast pki client ${name} --cluster-secret-file secret --out ${name}${validFor} && ` +
          `cat trusted.pem >>${name}/ca.pem`
        : `ca issue ${name} ${seconds ?? ""} && cat trusted.pem >${name}/ca.pem`;
    return await this.sh(command);
  }

  /** Gives the operator and the application new files for `clientTls`, and restarts the latter. */
  async setUpClients(): Promise<void> {
    await this.application.pause();
    const files = { CACERT: "ca", CERT: "cert", KEY: "key" };
    for (const [name, file] of Object.entries(files)) {
      const variable = `ETCDCTL_${name}`;
      await this.sh(this.clientTls ? `export ${variable}=root/${file}.pem` : `unset ${variable}`);
    }
    if (this.clientTls !== undefined) {
      for (const name of ["root", "app"]) await this.issue(name);
      await this.sh("chown -R nobody app");
    }
    await this.setEndpoints();
    await this.reconnectApplication({ isRestart: true });
  }

  async reconnectApplication({ isRestart = false } = {}): Promise<void> {
    this.record(`# The application ${isRestart ? "starts, and reads app/ca.pem" : "reconnects"}.`);
    await this.application.pause();
    if (isRestart) this.application.identity = { name: "app", ca: this.caOf("app") };
    this.application.resume(() => this.hosts);
  }
}

function assignments(env: Readonly<Record<string, string>>): string[] {
  return Object.entries(env).map(([name, value]) => `${name}=${value}`);
}

/** A path that stays the same lets Node.js reuse the release's compiled code. */
function sourcesOf(release: Release): string {
  const path = join(CACHE, RELEASES[release]);
  if (!existsSync(path)) {
    mkdirSync(CACHE, { recursive: true });
    const draft = `${path}-${randomUUID()}`;
    cpSync(checkOutRelease(release), draft, { recursive: true });
    // Another run may have been faster.
    if (existsSync(path)) rmSync(draft, { recursive: true });
    else renameSync(draft, path);
  }
  return path;
}

function commandFailed(command: string, output: string): Violation {
  const name = command.split(" ").filter((word) => /^[a-z][a-z-]*$/.test(word));
  return new Violation(`"${name.slice(0, 4).join(" ")}" succeeds`, `${command}\n${output}`);
}
