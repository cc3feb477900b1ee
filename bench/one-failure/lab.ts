/** A cluster in which each member has a network namespace and a file system of its own. */
import assert from "node:assert/strict";
import { join, resolve } from "node:path";
import {
  awaitLeader,
  initialCluster,
  memberFlags,
  startAll,
  type TestCluster,
  type TestMember,
} from "../../test/support/harness/cluster-interface.ts";
import { etcdBinaries } from "../../test/support/harness/etcd-binaries.ts";
import { FrozenDisk } from "../../test/support/harness/frozen-disk.ts";
import { NamespaceNetwork, type Place } from "../../test/support/harness/network.ts";
import { Pki } from "../../test/support/harness/pki.ts";
import {
  Background,
  type Kind,
  poll,
  probe,
  ROOT,
  run,
} from "../../test/support/harness/process.ts";

const METRICS_PORT = 22_381;
const BUILD = "dist/program/main.js";
const START_MS_MAX = 60_000;

export class LabMember implements TestMember {
  readonly name: string;
  readonly place: Place;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly network: NamespaceNetwork;
  readonly disk = FrozenDisk.make();
  /** The program and its flags, apart from those that say where this member is. */
  command: readonly string[] = [];
  isRunning = false;
  #process: Background | undefined;

  constructor(name: string, scheme: string, place: Place, network: NamespaceNetwork) {
    this.name = name;
    this.place = place;
    this.clientUrl = `${scheme}://${place.clientHost}:${place.clientPort}`;
    this.peerUrl = `${scheme}://${place.peerHost}:${place.peerPort}`;
    this.network = network;
  }

  get process(): Background {
    return this.#process ?? assert.fail(`${this.name} was never started`);
  }

  get metricsUrl(): string {
    return `http://${this.place.clientHost}:${METRICS_PORT}`;
  }

  /** Starts the member once its last process has exited, and continues the log of that process. */
  async launch(): Promise<void> {
    await this.#process?.exited;
    const [program, ...args] = [
      ...this.place.prefix,
      ...this.command,
      ...memberFlags(this, `${this.disk.path}/data`),
      `--listen-metrics-urls=${this.metricsUrl}`,
    ];
    const stderr = this.#process?.stderr ?? "";
    this.#process = Object.assign(new Background(program, args), { stderr });
    this.isRunning = true;
    void this.#process.exited.then(() => (this.isRunning = false));
  }

  ready(): Promise<void> {
    const isHealthy = async () => (await this.page("/health")).includes('"true"');
    return poll(`${this.clientUrl} is healthy`, isHealthy, START_MS_MAX);
  }

  async stop(): Promise<void> {
    await this.#process?.end("SIGTERM");
  }

  async kill(): Promise<void> {
    await this.#process?.end("SIGKILL");
  }

  /** A page of the metrics port. Empty if the member does not respond. */
  async page(path: string): Promise<string> {
    return (await probe(this.metricsUrl + path))?.body ?? "";
  }
}

/** A build runs through its launcher, whose thread pool matters while a disk hangs. */
function commandOf(kind: Kind): string[] {
  if (kind === "etcd") return [etcdBinaries("3.7").etcd];
  const main = resolve(process.env.HOLDFAST_UNDER_TEST ?? join(ROOT, BUILD));
  if (!main.endsWith(BUILD)) return [process.execPath, main];
  return [join(main.slice(0, -BUILD.length), "bin/holdfast")];
}

export class Lab implements TestCluster<LabMember> {
  readonly kind: Kind;
  readonly members: LabMember[] = [];
  /** What etcdctl and the Go client need to connect. */
  readonly clientFlags: string[] = [];
  /** What the clients and the operator saw, with the time. */
  readonly notes: string[] = [];
  pki: Pki | undefined;
  isDisposed = false;
  readonly #cleanUps: (() => unknown)[] = [];

  constructor(kind: Kind) {
    this.kind = kind;
  }

  after(cleanUp: () => unknown): void {
    this.#cleanUps.unshift(cleanUp);
  }

  note(text: string): void {
    this.notes.push(`${new Date().toISOString()} ${text}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.isDisposed = true;
    for (const cleanUp of this.#cleanUps) await cleanUp();
  }

  async start(size: number, hasTls: boolean, flags: readonly string[] = []): Promise<void> {
    const network = new NamespaceNetwork();
    this.after(() => network.dispose());
    const places = await Promise.all(Array.from({ length: size }, () => network.place()));
    const scheme = hasTls ? "https" : "http";
    const tls = hasTls ? this.#setUpTls(places) : [];
    for (const [at, place] of places.entries()) {
      const member = new LabMember(`m${at}`, scheme, place, network);
      this.after(() => member.disk.remove());
      this.after(() => member.kill());
      this.members.push(member);
    }
    const listed = `--initial-cluster=${initialCluster(this.members)}`;
    for (const member of this.members)
      member.command = [...commandOf(this.kind), ...flags, ...tls, listed];
    await startAll(this.members);
  }

  async healthy(): Promise<void> {
    for (const member of this.members) await member.ready();
  }

  /** Returns the servers' flags. Clients and peers must both show certificates. */
  #setUpTls(places: readonly Place[]): string[] {
    const pki = new Pki();
    this.pki = pki;
    const hosts = places.flatMap(({ clientHost, peerHost }) => [clientHost, peerHost]);
    const { certFile, keyFile } = pki.issue("lab", hosts);
    this.clientFlags.push(`--cacert=${pki.caFile}`, `--cert=${certFile}`, `--key=${keyFile}`);
    const files = [`cert-file=${certFile}`, `key-file=${keyFile}`, `trusted-ca-file=${pki.caFile}`];
    return [...files, "client-cert-auth"].flatMap((flag) => [`--${flag}`, `--peer-${flag}`]);
  }

  async enableAuth(): Promise<void> {
    await this.ctl(this.members[0]!, "user add root:root");
    await this.ctl(this.members[0]!, "auth enable");
    this.clientFlags.push("--user=root:root");
  }

  tryCtl({ clientUrl }: LabMember, command: string, input = "") {
    const args = [`--endpoints=${clientUrl}`, ...this.clientFlags, ...command.split(" ")];
    return run(etcdBinaries("3.7").etcdctl, args, { input });
  }

  async ctl(member: LabMember, command: string, input = ""): Promise<string> {
    const { code, stdout, stderr } = await this.tryCtl(member, command, input);
    assert.equal(code, 0, `etcdctl ${command}: ${stderr}`);
    return stdout;
  }

  async idOf(member: LabMember): Promise<string> {
    return /^etcd_server_id\{server_id="(\w+)"/m.exec(await member.page("/metrics"))![1]!;
  }

  leader(): Promise<LabMember> {
    return awaitLeader(this, async (member) => ({
      isLeader: /^etcd_server_is_leader 1/m.test(await member.page("/metrics")),
    }));
  }

  async followerOtherThan(member: LabMember): Promise<LabMember> {
    const leader = await this.leader();
    return this.members.find((other) => other !== member && other !== leader)!;
  }

  otherThan(member: LabMember): LabMember {
    return this.members.find((other) => other !== member)!;
  }
}
