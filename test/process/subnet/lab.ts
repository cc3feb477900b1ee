/**
 * A container network made of network namespaces: a switch that also runs the store, hosts, and
 * containers attached by the CNI plugins. Nothing is created in the machine's own namespace.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type Client, connect } from "#client";
import { type LeaseReport, type NetworkReport, readNetwork } from "#subnet-store";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import {
  atExit,
  Background,
  type CommandResult,
  holdfastCommand,
  type Kind,
  poll,
  run,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const CNI_PATH = "/usr/lib/cni";
export const STORE_ADDRESS = "192.168.0.254";
export const ENDPOINT = `http://${STORE_ADDRESS}:2379`;
const PEER_URL = "http://127.0.0.1:2380";

/** Why the lab cannot be built here, or false. */
export function labMissing(): string | false {
  if (!existsSync(`${CNI_PATH}/bridge`)) return "install containernetworking-plugins";
  const absent = ["ping", "nft", "iptables"].find((tool) => spawnSync(tool, ["-V"]).error);
  if (absent !== undefined) return `${absent} is not installed`;
  const probe = ["--net", "ip", "link", "add", "name", "probe", "type", "vxlan", "id", "1"];
  return (
    namespacesMissing() || (spawnSync("unshare", probe).status !== 0 && "the kernel has no VXLAN")
  );
}

let namespaceCount = 0;

export class Namespace {
  readonly name = `hfs${process.pid}-${(namespaceCount += 1)}`;
  readonly #processes: Background[] = [];

  constructor() {
    assert.equal(spawnSync("ip", ["netns", "add", this.name]).status, 0);
    atExit(() => spawnSync("ip", ["netns", "del", this.name]));
    this.sh("ip link set lo up");
  }

  /** Runs shell commands in the namespace; throws if one fails. */
  sh(script: string): string {
    const result = spawnSync("ip", this.#args(["sh", "-ec", script]), { encoding: "utf8" });
    assert.equal(result.status, 0, `${script}: ${result.stderr}`);
    return result.stdout;
  }

  run(words: readonly string[], options: Parameters<typeof run>[2] = {}): Promise<CommandResult> {
    return run("ip", this.#args(words), options);
  }

  spawn(words: readonly string[], env: Record<string, string> = {}): Background {
    const child = new Background("ip", this.#args(words), env);
    this.#processes.push(child);
    return child;
  }

  /** The status line's code and the body; "" if nothing listens on that loopback port. */
  async http(port: number, path: string): Promise<string> {
    const script = `exec 3<>/dev/tcp/127.0.0.1/${port} && printf 'GET ${path} HTTP/1.0\\r\\n\\r\\n' >&3 && cat <&3`;
    const { stdout } = await this.run(["bash", "-c", script]);
    return stdout.replace(/^HTTP\/1\.\d (\d+)[^]*?\r\n\r\n/, "$1 ");
  }

  async reaches(address: string, ...options: string[]): Promise<boolean> {
    return (await this.run(["ping", "-n", "-c1", "-W0.3", ...options, address])).code === 0;
  }

  async close(): Promise<void> {
    await Promise.all(this.#processes.map((child) => child.end("SIGKILL")));
    spawnSync("ip", ["netns", "del", this.name]);
  }

  #args(words: readonly string[]): string[] {
    return ["netns", "exec", this.name, ...words];
  }
}

export function holdfast(...words: string[]): string[] {
  const { program, args } = holdfastCommand();
  return [program, ...args, ...words];
}

export interface Container {
  readonly space: Namespace;
  /** The container's IP addresses, IPv4 first. */
  readonly addresses: readonly string[];
  readonly address: string;
}

export class LabHost {
  readonly space: Namespace;
  readonly address: string;
  readonly directory: string;
  readonly subnetFile: string;
  agent: Background | undefined;
  container: Container | undefined;
  readonly #lab: Lab;

  constructor(lab: Lab, number: number) {
    this.#lab = lab;
    this.space = lab.addNamespace();
    this.address = `192.168.0.${number}`;
    this.directory = join(lab.directory, `host${number}`);
    this.subnetFile = join(this.directory, "run", "subnet.env");
    mkdirSync(this.directory);
    lab.switch.sh(`ip link add name port${number} type veth peer name eth0 netns ${this.space.name}
      ip link set port${number} master br0 up`);
    this.space.sh(`ip address add ${this.address}/24 dev eth0
      echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad
      echo 0 > /proc/sys/net/ipv6/conf/eth0/accept_dad
      ip address add fd00::${number}/64 dev eth0 nodad
      ip link set eth0 up
      ip route add default via ${STORE_ADDRESS}`);
  }

  /** The variables of subnet.env, without FLANNEL_. */
  get env(): Record<string, string | undefined> {
    const text = existsSync(this.subnetFile) ? readFileSync(this.subnetFile, "utf8") : "";
    return Object.fromEntries(
      [...text.matchAll(/^FLANNEL_(\w+)=(.*)$/gm)].map((match) => match.slice(1)),
    );
  }

  /** The host's subnet, such as "10.255.1.0/24". */
  get subnet(): string | undefined {
    return this.env.SUBNET?.replace(".1/", ".0/");
  }

  get flanneldFlags(): string[] {
    return [`-etcd-endpoints=${ENDPOINT}`, "-subnet-file", this.subnetFile];
  }

  start(...flags: string[]): this {
    const own = ["--state-dir", join(this.directory, "state"), ...this.#lab.agentFlags, ...flags];
    this.agent = this.space.spawn(holdfast("subnet", "agent", ...this.flanneldFlags, ...own));
    return this;
  }

  logged(text: string): Promise<void> {
    return this.#lab.until(`${this.address} logs ${text}`, () => this.agent?.stderr.includes(text));
  }

  ready(): Promise<void> {
    return this.logged('"msg":"ready"');
  }

  /** Does what flannel's CNI plugin does: hands subnet.env to the bridge and host-local plugins. */
  async addContainer(): Promise<Container> {
    const { NETWORK, SUBNET, IPV6_NETWORK, IPV6_SUBNET, MTU } = this.env;
    const subnets = [this.subnet, IPV6_SUBNET?.replace("::1/", "::/")].filter(Boolean);
    assert.ok(SUBNET, `${this.address} has no subnet.env`);
    const ipam = {
      type: "host-local",
      dataDir: join(this.directory, "ipam"),
      ranges: subnets.map((subnet) => [{ subnet }]),
      routes: [NETWORK, IPV6_NETWORK, "0.0.0.0/0"].filter(Boolean).map((dst) => ({ dst })),
    };
    const config = {
      cniVersion: "1.0.0",
      name: "flannel",
      type: "bridge",
      isGateway: true,
      mtu: Number(MTU),
      ipam,
    };
    const space = this.#lab.addNamespace();
    const env = {
      CNI_COMMAND: "ADD",
      CNI_CONTAINERID: space.name,
      CNI_NETNS: `/run/netns/${space.name}`,
      CNI_IFNAME: "eth0",
      CNI_PATH,
    };
    const result = await this.space.run([`${CNI_PATH}/bridge`], {
      input: JSON.stringify(config),
      env,
    });
    assert.equal(result.code, 0, result.stdout + result.stderr);
    const { ips } = JSON.parse(result.stdout) as { ips: { address: string }[] };
    const addresses = ips.map(({ address }) => address.replace(/\/.*/, ""));
    this.container = { space, addresses, address: addresses[0] ?? "" };
    return this.container;
  }
}

/** An echo request every 50 ms, for as long as the lab exists. */
export class Traffic {
  readonly #ping: Background;

  constructor(from: Container, to: string) {
    this.#ping = from.space.spawn(["ping", "-n", "-i0.05", to]);
  }

  get #replies(): number[] {
    return [...this.#ping.stdout.matchAll(/bytes from .*icmp_seq=(\d+)/g)].map(([, seq]) =>
      Number(seq),
    );
  }

  /** Waits for more replies, and asserts that every earlier request was answered. */
  async assertLossless(): Promise<number> {
    const last = Math.max(0, ...this.#replies) + 2;
    await poll("traffic flows", () => Math.max(...this.#replies) >= last + 2);
    const answered = new Set(this.#replies);
    const lost = Array.from({ length: last }, (_, index) => index + 1).filter(
      (seq) => !answered.has(seq),
    );
    assert.deepEqual(lost, [], "sequence numbers of lost packets");
    return last;
  }
}

export class Lab {
  readonly directory = temporaryDirectory("subnet");
  readonly switch: Namespace;
  readonly hosts: LabHost[] = [];
  readonly agentFlags: readonly string[];
  readonly #kind: Kind;
  readonly #spaces: Namespace[] = [];
  readonly #data = join(this.directory, "data");
  readonly #traffic: Traffic[] = [];
  #store: Background | undefined;
  #client: Client | undefined;

  constructor(kind: Kind, agentFlags: readonly string[]) {
    this.#kind = kind;
    this.agentFlags = agentFlags;
    this.switch = this.addNamespace();
    this.switch.sh(`ip link add name br0 address 02:00:00:00:00:fe type bridge
      ip address add ${STORE_ADDRESS}/24 dev br0
      ip link set br0 up`);
  }

  /** Reaches the store through a Unix socket. */
  get client(): Client {
    assert.ok(this.#client, "the store is down");
    return this.#client;
  }

  addNamespace(): Namespace {
    const space = new Namespace();
    this.#spaces.push(space);
    return space;
  }

  addHost(): LabHost {
    const host = new LabHost(this, this.hosts.length + 1);
    this.hosts.push(host);
    return host;
  }

  async startStore(): Promise<void> {
    const program = this.#kind === "etcd" ? [etcdBinaries("3.4").etcd] : holdfast();
    // etcd wants a host and a port in this URL, and names the socket's file after them.
    const urls = [
      "--listen-client-urls",
      `${ENDPOINT},unix://store:0`,
      "--advertise-client-urls",
      ENDPOINT,
    ];
    const flags = [...urls, "--listen-peer-urls", PEER_URL, ...this.#identity];
    this.#store = this.switch.spawn(["env", "-C", this.directory, ...program, ...flags]);
    const socket = join(this.directory, "store:0");
    await this.until("the store listens", () => existsSync(socket));
    this.#client = connect({ endpoints: [`unix://${socket}`], timeoutMs: 30_000 });
    await this.#client.kv.get("started");
  }

  get #identity(): string[] {
    const peers = [
      "--initial-advertise-peer-urls",
      PEER_URL,
      "--initial-cluster",
      `default=${PEER_URL}`,
    ];
    return ["--name", "default", "--data-dir", this.#data, ...peers];
  }

  async wipeStore(): Promise<void> {
    this.#client?.close();
    this.#client = undefined;
    await this.#store?.end("SIGKILL");
    for (const path of [this.#data, join(this.directory, "store:0")])
      rmSync(path, { recursive: true, force: true });
  }

  async saveSnapshot(): Promise<void> {
    const program = this.#kind === "etcd" ? [etcdBinaries("3.4").etcdctl] : holdfast("ctl");
    await this.#succeed([
      ...program,
      "--endpoints",
      ENDPOINT,
      "snapshot",
      "save",
      join(this.directory, "snapshot.db"),
    ]);
  }

  async restoreSnapshot(): Promise<void> {
    const program = this.#kind === "etcd" ? [etcdBinaries("3.4").etcdutl] : holdfast("utl");
    await this.#succeed([
      ...program,
      "snapshot",
      "restore",
      // The agents must cope with revisions that go back.
      ...(this.#kind === "etcd" ? [] : ["--bump-revision=0"]),
      join(this.directory, "snapshot.db"),
      ...this.#identity,
    ]);
  }

  async #succeed(words: readonly string[]): Promise<void> {
    const result = await this.switch.run(words);
    assert.equal(result.code, 0, result.stderr);
  }

  async configure(config: object, prefix = "/coreos.com/network"): Promise<void> {
    await this.client.kv.put(`${prefix}/config`, JSON.stringify(config));
  }

  network(): Promise<NetworkReport> {
    return readNetwork(this.client);
  }

  async leaseOf(host: LabHost): Promise<LeaseReport | undefined> {
    return (await this.network()).leases.find(({ publicIP }) => publicIP === host.address);
  }

  /** Waits until the containers reach each other, then keeps packets flowing between them. */
  async connect(a: LabHost, b: LabHost): Promise<void> {
    const [from, to] = [
      a.container ?? (await a.addContainer()),
      b.container ?? (await b.addContainer()),
    ];
    for (const address of to.addresses) {
      await this.until(`${from.address} reaches ${address}`, () => from.space.reaches(address));
      this.#traffic.push(new Traffic(from, address));
    }
  }

  /** Resolves to the number of packets that were answered. */
  async assertLossless(): Promise<number> {
    const counts = await Promise.all(this.#traffic.map((traffic) => traffic.assertLossless()));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  /** A failure shows the agents' logs. */
  async until(what: string, isDone: () => unknown): Promise<void> {
    const probe = async (): Promise<boolean> => {
      if (await isDone()) return true;
      await new Promise((resolve) => setTimeout(resolve, 40));
      return false;
    };
    await poll(what, probe, 60_000).catch((cause: unknown) => {
      const logs = this.hosts.map(
        ({ address, agent }) => `--- ${address}\n${agent?.stderr.slice(-2_000)}`,
      );
      throw new Error([what, ...logs, `--- store\n${this.#store?.stderr.slice(-500)}`].join("\n"), {
        cause,
      });
    });
  }

  async close(): Promise<void> {
    this.#client?.close();
    await Promise.all(this.#spaces.map((space) => space.close()));
  }
}
