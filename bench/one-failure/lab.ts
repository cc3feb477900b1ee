/** A cluster in which each member has a network namespace and a file system of its own. */
import assert from "node:assert/strict";
import { join, resolve } from "node:path";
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

export interface LabMember extends Place {
  readonly url: string;
  readonly disk: FrozenDisk;
  readonly command: readonly string[];
  process: Background;
  readonly network: NamespaceNetwork;
}

/** A build runs through its launcher, whose thread pool matters while a disk hangs. */
function commandOf(kind: Kind): string[] {
  if (kind === "etcd") return [etcdBinaries("3.7").etcd];
  const main = resolve(process.env.HOLDFAST_UNDER_TEST ?? join(ROOT, BUILD));
  if (!main.endsWith(BUILD)) return [process.execPath, main];
  return [join(main.slice(0, -BUILD.length), "bin/holdfast")];
}

export class Lab {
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
    const peerUrls = places.map(({ peerHost, peerPort }) => `${scheme}://${peerHost}:${peerPort}`);
    const tls = hasTls ? this.#setUpTls(places) : [];
    const server = [...commandOf(this.kind), ...flags];
    for (const [at, place] of places.entries()) {
      const disk = FrozenDisk.make();
      this.after(() => disk.remove());
      const url = `${scheme}://${place.clientHost}:${place.clientPort}`;
      const command = [
        ...[...place.prefix, ...server, `--name=m${at}`, `--data-dir=${disk.path}/data`, ...tls],
        ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
        ...[`--listen-peer-urls=${peerUrls[at]}`, `--initial-advertise-peer-urls=${peerUrls[at]}`],
        `--listen-metrics-urls=${metricsUrlOf(place)}`,
        `--initial-cluster=${peerUrls.map((peerUrl, other) => `m${other}=${peerUrl}`).join()}`,
      ];
      const member = { ...place, url, disk, command, process: launch(command), network };
      this.after(() => member.process.end("SIGKILL"));
      this.members.push(member);
    }
    await this.healthy();
  }

  /** Starts the member again once it has exited, and continues its log. */
  async restart(member: LabMember): Promise<void> {
    await member.process.exited;
    const { stderr } = member.process;
    member.process = launch(member.command);
    member.process.stderr = stderr;
  }

  async healthy(): Promise<void> {
    for (const member of this.members) {
      const isHealthy = async () => (await pageOf(member, "/health")).includes('"true"');
      await poll(`${member.url} is healthy`, isHealthy, START_MS_MAX);
    }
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

  tryCtl({ url }: LabMember, command: string, input = "") {
    const args = [`--endpoints=${url}`, ...this.clientFlags, ...command.split(" ")];
    return run(etcdBinaries("3.7").etcdctl, args, { input });
  }

  async ctl(member: LabMember, command: string, input = ""): Promise<string> {
    const { code, stdout, stderr } = await this.tryCtl(member, command, input);
    assert.equal(code, 0, `etcdctl ${command}: ${stderr}`);
    return stdout;
  }

  async idOf(member: LabMember): Promise<string> {
    return /^etcd_server_id\{server_id="(\w+)"/m.exec(await pageOf(member, "/metrics"))![1]!;
  }

  async leader(): Promise<LabMember> {
    let at = -1;
    await poll("a leader", async () => {
      const pages = await Promise.all(this.members.map((one) => pageOf(one, "/metrics")));
      at = pages.findIndex((page) => /^etcd_server_is_leader 1/m.test(page));
      return at >= 0;
    });
    return this.members[at]!;
  }

  async followerOtherThan(member: LabMember): Promise<LabMember> {
    const leader = await this.leader();
    return this.members.find((other) => other !== member && other !== leader)!;
  }

  otherThan(member: LabMember): LabMember {
    return this.members.find((other) => other !== member)!;
  }
}

function launch([program, ...args]: readonly string[]): Background {
  return new Background(program!, args);
}

export function metricsUrlOf({ clientHost }: Place): string {
  return `http://${clientHost}:${METRICS_PORT}`;
}

export async function pageOf(place: Place, path: string): Promise<string> {
  return (await probe(metricsUrlOf(place) + path))?.body ?? "";
}
