/** The hosts of one lifecycle test, their flags, and the operator's and the application's files. */
import {
  chmodSync,
  cpSync,
  globSync,
  existsSync,
  mkdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Prng } from "#base";
import type { Finding } from "#runbook";
import {
  awaitLeader,
  initialCluster,
  type TestCluster,
  type TestMember,
} from "../../support/harness/cluster-interface.ts";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { holdfastCommand, probe, ROOT } from "../../support/harness/process.ts";
import { checkOutRelease } from "../../support/harness/release.ts";
import { Application, Connection } from "./application.ts";
import { type Bucket, startBucket } from "./bucket.ts";
import type { DnsFault } from "./dns.ts";
import {
  BUCKET,
  FEATURES,
  flagsOf,
  has,
  parseFlags,
  type Program,
  type Setup,
} from "./features.ts";
import { command } from "./manual.ts";
import type { Event } from "./runs.ts";
import { commandFailed, Shell, Violation, WAIT_MS_MAX } from "./shell.ts";

const COMPILED = join(ROOT, ".cache", "lifecycle", "compiled");

export interface Health {
  readonly isHealthy: boolean;
  readonly leader?: string;
  readonly voters?: number;
  readonly failureTolerance?: number;
  readonly findings?: readonly Finding[];
  readonly members?: readonly { id: string; name: string; role: string; version?: string }[];
}

export type Role = "leader" | "follower" | "standby";

export class Site extends Shell implements Setup {
  program: Program;
  features: readonly string[];
  /** The N of each member's host hN, in ascending order. */
  hosts: number[] = [];
  /** The hosts without a member. The fleet may swap one with a voter at any time. */
  standbys: number[] = [];
  /** The hosts of the second site, in ascending order. */
  replicas: number[] = [];
  /** A fleet with replicas has these two. */
  zones = { voters: "east", replicas: "west" };
  /** The fleet took over members, which still have their flags. */
  isAdopted = false;
  /** `health` can reach only this host's client port. */
  tunnel: number | undefined;
  readonly dnsFaults = new Map<number, DnsFault>();
  /** How clients connect. It differs from the features during a change of TLS. */
  clientTls: string | undefined;
  /** The clients that must be refused. */
  revoked: string[] = [];
  /** Changes with each restore, as the manual asks. */
  token = 1;
  /** The number of writes that the last check found on all members and in the backups. */
  safeWrites = 0;
  /** The Raft log has had a flood of long keys, which the audit log quotes. */
  hasLongKeysInLog = false;
  bucket: Bucket | undefined;
  readonly application = new Application();
  #hostMax = 0;

  constructor(setup: Setup, emit: (event: Event) => void) {
    super(emit);
    this.program = setup.program;
    this.features = setup.features;
  }

  get members(): number {
    return this.hosts.length;
  }

  /** The voters, as every harness offers them. */
  get cluster(): TestCluster {
    const members = this.hosts.map((host) => this.member(host));
    let health: Promise<Health> | undefined;
    const ask = async ({ name }: TestMember) => {
      health ??= this.health().finally(() => (health = undefined));
      return { isLeader: (await health).leader === name };
    };
    return { members, leader: () => awaitLeader({ members }, ask) };
  }

  /** Each action is a shell command, so that a failed run can be printed as a script. */
  member(host: number): TestMember {
    const name = `h${host}`;
    const isRunning = (): boolean => this.isRunning(host);
    return {
      name,
      clientUrl: this.url(host, 2379),
      peerUrl: this.url(host, 2380),
      get isRunning() {
        return isRunning();
      },
      launch: () => this.sh(`host start ${name}`),
      ready: () => this.ready(host),
      stop: () => this.sh(`host stop ${name}`),
      kill: () => this.sh(`host kill ${name}`),
    };
  }

  get tls(): string | undefined {
    return this.features.find((name) => FEATURES[name]!.group === "tls");
  }

  /** The hosts that serve clients. */
  get servers(): number[] {
    return [...this.hosts, ...this.replicas];
  }

  get machines(): number[] {
    return [...this.standbys, ...this.servers];
  }

  /** The flags with which a tool finds and reads the backups. */
  get backups(): string {
    return `--from ${this.backupLocation} --identity key.txt`;
  }

  /** If each host has its own, that of the first. */
  get backupLocation(): string {
    if (has(this, "own-directories")) return `h${this.hosts[0]}/backup-disk/backups`;
    return has(this, "bucket") ? BUCKET : "share/backups";
  }

  /** The snapshots and archived WAL files in all locations. */
  async backupFiles(): Promise<string[]> {
    const inBucket = (await this.bucket?.keys()) ?? [];
    const all = [...inBucket, ...globSync("{share,h*/backup-disk}/backups/*/*")];
    return all.filter((name) => /_r\d+_/.test(name) && !/\/\.|\.(tmp|part)/.test(name));
  }

  /** A host's data directory for a tool, and its WAL directory as a flag. */
  directories(host: number): string {
    return `h${host}/disk/data${has(this, "wal-disk") ? ` --wal-dir h${host}/wal-disk/wal` : ""}`;
  }

  log(host: number): string {
    return readFileSync(`h${host}/log`, "utf8");
  }

  isRunning(host: number): boolean {
    return existsSync(`h${host}/running`);
  }

  async health(): Promise<Health> {
    const asked = this.tunnel === undefined ? this.machines : [this.tunnel];
    const place = this.tunnel === undefined ? "" : "host run laptop";
    const command = `${this.endpoints(asked)} ${place} holdfast health --timeout 15s -w json`;
    const { stdout, stderr } = await this.try(command);
    if (!stdout.startsWith("{")) throw commandFailed("holdfast health", stdout + stderr);
    return JSON.parse(stdout) as Health;
  }

  /** Notes which hosts vote, once the fleet has as many voters as it should. */
  async followRoles(health: Health): Promise<void> {
    const isReplica = (name: string) => this.replicas.some((host) => name === `h${host}`);
    const members = health.members?.filter(({ name }) => !isReplica(name)) ?? [];
    const all = [...this.standbys, ...this.hosts].sort((a, b) => a - b);
    const voters = all.filter((host) => members.some(({ name }) => name === `h${host}`));
    if (voters.length !== this.members || members.length !== this.members) return;
    [this.hosts, this.standbys] = [voters, all.filter((host) => !voters.includes(host))];
    await this.setEndpoints();
  }

  async hostIn(role: Role, random: Prng): Promise<number> {
    if (role === "standby") return random.pick(this.standbys);
    const { leader } = await this.health();
    const fitting = this.hosts.filter((host) => (leader === `h${host}`) === (role === "leader"));
    // An election is in progress if there is none.
    return random.pick(fitting.length > 0 ? fitting : this.hosts);
  }

  async idOf(host: number): Promise<string> {
    const list = await this.until("holdfast ctl member list");
    return new RegExp(`^(\\w+),.*//${this.address(host)}:2380`, "m").exec(list)![1]!;
  }

  /** A connection as `name`, with the files that this client has now. */
  connect(host: number, name = "root"): Connection {
    return new Connection(host, { name, ca: this.caOf(name) });
  }

  caOf(name: string): Buffer | undefined {
    return this.clientTls === undefined ? undefined : readFileSync(`${name}/ca.pem`);
  }

  /** How its peers know a host. */
  address(host: number): string {
    return has(this, "names") ? `h${host}.test` : `10.0.0.${host}`;
  }

  url(host: number, port: 2379 | 2380, isTls = this.tls !== undefined): string {
    const address = port === 2380 ? this.address(host) : `10.0.0.${host}`;
    return `${isTls ? "https" : "http"}://${address}:${port}`;
  }

  /** The variable that points the operator's tools at these hosts. */
  endpoints(hosts: readonly number[]): string {
    const urls = hosts.map((host) => this.url(host, 2379, this.clientTls !== undefined));
    return `ETCDCTL_ENDPOINTS=${urls.join()}`;
  }

  /** The command that cuts these hosts off from the others. */
  splitting(hosts: readonly number[]): string {
    const sides = [hosts, this.machines.filter((host) => !hosts.includes(host))];
    return `host split ${sides.map((side) => side.map((host) => `h${host}`).join()).join(" ")}`;
  }

  get initialCluster(): string {
    const listed = has(this, "fleet") ? this.hosts : this.servers;
    return initialCluster(listed.map((each) => this.member(each)));
  }

  /** The flags that name a host and its cluster. */
  #identityOf(host: number): string {
    const own = `--name=h${host} --initial-advertise-peer-urls=${this.url(host, 2380)}`;
    const token = `--initial-cluster-token=token-${this.token}`;
    const listed = `--initial-cluster=${this.initialCluster} ${token}`;
    if (!has(this, "fleet")) return `${own} ${listed}`;
    const joined = `--join=${this.machines.map((each) => this.address(each)).join()}`;
    return `${own} --size=${this.members} ${this.isAdopted ? listed : joined}`;
  }

  #roleOf(host: number): string {
    if (!has(this, "replicas")) return "";
    const isReplica = this.replicas.includes(host);
    if (!has(this, "fleet")) return isReplica ? "--replica" : "";
    const { voters, replicas } = this.zones;
    return `--zone=${isReplica ? replicas : voters} --voter-zones=${voters}`;
  }

  /** Puts a program on the PATH, and returns its name. */
  provide(program: Program): string {
    const name = { etcd: "etcd", current: "holdfast" }[program as string] ?? `holdfast-${program}`;
    if (existsSync(`bin/${name}`)) return name;
    if (program === "etcd") {
      cpSync(etcdBinaries().etcd, "bin/etcd");
      return name;
    }
    const command = holdfastCommand(program === "current" ? undefined : checkOutRelease(program));
    // As bin/holdfast sets them.
    const tuning = "HOLDFAST_LAUNCHER=$0 MALLOC_ARENA_MAX=1 UV_THREADPOOL_SIZE=16";
    const settings = `${tuning} NODE_COMPILE_CACHE=${COMPILED}`;
    mkdirSync(COMPILED, { recursive: true });
    chmodSync(COMPILED, 0o1777);
    const words = `${command.program} --max-semi-space-size=8 ${command.args.join(" ")}`;
    writeFileSync(`bin/${name}`, `#!/bin/sh\n${settings} exec ${words} "$@"\n`, { mode: 0o755 });
    return name;
  }

  /** Adds a machine that has no role, and starts nothing on it. */
  async addMachine(): Promise<number> {
    this.#hostMax += 1;
    await this.sh(`host add h${this.#hostMax}`);
    return this.#hostMax;
  }

  async addHost(to = this.hosts): Promise<number> {
    to.push(await this.addMachine());
    return this.#hostMax;
  }

  /** A host's command. `changes` replace flags, and an empty one, as `--zone=`, removes it. */
  async commandOf(host: number, changes = ""): Promise<string> {
    if (has(this, "bucket") && this.bucket === undefined) {
      this.record("# A bucket and an HTTPS proxy start on 10.0.0.254.");
      this.bucket = await startBucket();
      await this.sh(...assignments(this.bucket.env).map((each) => `export ${each}`));
    }
    const env = has(this, "bucket") ? this.bucket!.memberEnv(has(this, "proxy")) : {};
    const all = [
      ...parseFlags(this.#identityOf(host)),
      ...flagsOf(this, host),
      ...parseFlags(this.#roleOf(host)),
      ...parseFlags(changes),
    ];
    const flags = [...new Map(all)].flatMap(([name, value]) => (value ? `--${name}=${value}` : []));
    const program = has(this, "fleet") ? "./program agent" : "./program";
    return [...assignments(env), program, ...flags].join(" ");
  }

  /** Installs the site's program and writes the host's flags, for its next start. */
  async configure(host: number, changes = ""): Promise<void> {
    await this.sh(
      `host install h${host} ${this.provide(this.program)}`,
      `host configure h${host} ${await this.commandOf(host, changes)}`,
    );
  }

  /** Starts the hosts together, and waits until they serve. */
  async start(hosts: readonly number[], changes = ""): Promise<void> {
    for (const host of hosts) await this.configure(host, changes);
    const members = hosts.map((host) => this.member(host));
    for (const member of members) await member.launch();
    for (const member of members) await member.ready();
  }

  /** A standby is never ready, so it only has to be alive. */
  #probeUrl(host: number): string {
    return `http://10.0.0.${host}:2381/${this.standbys.includes(host) ? "livez" : "readyz"}`;
  }

  async isReady(host: number): Promise<boolean> {
    return (await probe(this.#probeUrl(host)))?.status === 200;
  }

  async ready(host: number): Promise<void> {
    this.record(`until curl -fs ${this.#probeUrl(host)}; do sleep 1; done`);
    const giveUpAt = performance.now() + WAIT_MS_MAX;
    for (let probes = 1; !(await this.isReady(host)); probes += 1) {
      this.checkExits();
      if (this.standbys.length > 0 && probes % 50 === 0)
        await this.followRoles(await this.health());
      if (performance.now() > giveUpAt) {
        const { body = "no response" } = (await probe(this.#probeUrl(host))) ?? {};
        throw new Violation("a member becomes ready", `h${host}: ${body}`);
      }
      await sleep(200);
    }
  }

  async restart(host: number, changes = ""): Promise<void> {
    await this.member(host).stop();
    await this.start([host], changes);
  }

  /** Restarts one host at a time, with the site's present program and features. */
  async restartAll(changes = ""): Promise<void> {
    for (const host of this.machines) await this.restart(host, changes);
  }

  /** Points the operator's tools at the present voters. */
  async setEndpoints(): Promise<void> {
    await this.sh(`export ${this.endpoints(this.hosts)}`);
  }

  /** Writes a client's three files into its directory. Clients also trust the company's CA. */
  async issue(name: string, seconds?: number): Promise<string> {
    const validFor = seconds === undefined ? "" : ` --valid-for ${seconds}s`;
    if (this.clientTls !== "secret") {
      return await this.sh(`ca issue ${name} ${seconds ?? ""} && cat trusted.pem >${name}/ca.pem`);
    }
    const own = { "client app": `client ${name}`, "cluster.secret": "secret", "app-tls": name };
    const issue = command("tls.md: Clients", "pki client", own);
    return await this.sh(`${issue}${validFor} && cat trusted.pem >>${name}/ca.pem`);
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
    this.application.resume(() => [...this.replicas, ...this.hosts]);
  }
}

function assignments(env: Readonly<Record<string, string>>): string[] {
  return Object.entries(env).map(([name, value]) => `${name}=${value}`);
}
