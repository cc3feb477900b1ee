/** A cluster in which each member has a network namespace and a file system of its own. */
import assert from "node:assert/strict";
import { join } from "node:path";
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
const START_MS_MAX = 60_000;

export interface LabMember extends Place {
  readonly url: string;
  readonly disk: FrozenDisk;
  readonly process: Background;
  readonly network: NamespaceNetwork;
}

export class Lab {
  readonly kind: Kind;
  readonly members: LabMember[] = [];
  /** What etcdctl and the Go client need to connect. */
  readonly clientFlags: string[] = [];
  readonly #cleanUps: (() => unknown)[] = [];

  constructor(kind: Kind) {
    this.kind = kind;
  }

  after(cleanUp: () => unknown): void {
    this.#cleanUps.unshift(cleanUp);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const cleanUp of this.#cleanUps) await cleanUp();
  }

  async start(size: number, hasTls: boolean): Promise<void> {
    const network = new NamespaceNetwork();
    this.after(() => network.dispose());
    const places = await Promise.all(Array.from({ length: size }, () => network.place()));
    const scheme = hasTls ? "https" : "http";
    const peerUrls = places.map(({ peerHost, peerPort }) => `${scheme}://${peerHost}:${peerPort}`);
    const tls = hasTls ? this.#setUpTls(places) : [];
    const server = this.kind === "etcd" ? etcdBinaries("3.7").etcd : join(ROOT, "bin/holdfast");
    for (const [at, place] of places.entries()) {
      const disk = FrozenDisk.make();
      this.after(() => disk.remove());
      const url = `${scheme}://${place.clientHost}:${place.clientPort}`;
      const [program, ...args] = [
        ...[...place.prefix, server, `--name=m${at}`, `--data-dir=${disk.path}/data`, ...tls],
        ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
        ...[`--listen-peer-urls=${peerUrls[at]}`, `--initial-advertise-peer-urls=${peerUrls[at]}`],
        `--listen-metrics-urls=http://${place.clientHost}:${METRICS_PORT}`,
        `--initial-cluster=${peerUrls.map((peerUrl, other) => `m${other}=${peerUrl}`).join()}`,
      ];
      const process = new Background(program, args);
      this.after(() => process.end("SIGKILL"));
      this.members.push({ ...place, url, disk, process, network });
    }
    for (const member of this.members) {
      const isHealthy = async () => (await pageOf(member, "/health")).includes('"true"');
      await poll(`${member.url} is healthy`, isHealthy, START_MS_MAX);
    }
  }

  /** Returns the servers' flags. Clients and peers must both show certificates. */
  #setUpTls(places: readonly Place[]): string[] {
    const pki = new Pki();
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

  otherThan(member: LabMember): LabMember {
    return this.members.find((other) => other !== member)!;
  }
}

async function pageOf({ clientHost }: Place, path: string): Promise<string> {
  return (await probe(`http://${clientHost}:${METRICS_PORT}${path}`))?.body ?? "";
}
