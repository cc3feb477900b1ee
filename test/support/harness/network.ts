/**
 * Networks for test clusters: all members on loopback, or each in its own network namespace with
 * one link for clients and one to a bridge for peers. Cutting the peer link silently drops its
 * packets, while clients can still reach the member.
 */
import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { freePort } from "./ports.ts";
import { atExit } from "./process.ts";

export interface Place {
  /** Where clients reach the member. */
  readonly clientHost: string;
  readonly clientPort: number;
  /** The address at which peers reach the member. */
  readonly peerHost: string;
  readonly peerPort: number;
  /** The port on which the member listens for peers, if a proxy has `peerPort`. */
  readonly listenPeerPort?: number;
  /** The command prefix that runs a program in the member's network namespace. */
  readonly prefix: readonly string[];
}

export interface Network {
  /** Allocates the addresses of one more member. */
  place(): Promise<Place>;
  dispose(): void;
}

export class LoopbackNetwork implements Network {
  async place(): Promise<Place> {
    const clientPort = await freePort();
    const peerPort = await freePort();
    const host = "127.0.0.1";
    return { clientHost: host, clientPort, peerHost: host, peerPort, prefix: [] };
  }

  dispose(): void {}
}

/** Reuses the addresses of a stopped cluster's members, in order, and then allocates new ones. */
export class SamePlaces implements Network {
  readonly #places: Place[];
  readonly #rest = new LoopbackNetwork();

  constructor(places: readonly Place[]) {
    this.#places = [...places];
  }

  async place(): Promise<Place> {
    return this.#places.shift() ?? (await this.#rest.place());
  }

  dispose(): void {}
}

const CLIENT_PORT = 22_379;
const PEER_PORT = 22_380;
const PEER_NET = 250;

function ip(...args: string[]): string {
  const result = spawnSync("ip", args, { encoding: "utf8" });
  if (result.status === 0) return result.stdout;
  throw new Error(`ip ${args.join(" ")}: ${result.stderr || result.error?.message}`);
}

/** Why network namespaces cannot be made here, or false. */
export function namespacesMissing(): string | false {
  if (process.getuid?.() !== 0) return "network namespaces need root";
  const name = `hfprobe${process.pid}`;
  const made = spawnSync("ip", ["netns", "add", name]);
  if (made.status !== 0) return "ip netns is not possible here";
  const bridge = spawnSync("ip", ["-n", name, "link", "add", "br0", "type", "bridge"]);
  spawnSync("ip", ["netns", "del", name]);
  return bridge.status === 0 ? false : "the kernel has no bridge";
}

/** The N of 10.N.0.0/16. */
const NETS = { first: 64, count: 186 };

/** Claims the first free 10.N.0.0/16 from `start` on, by creating a namespace named after N. */
function claimNet(start: number): number {
  let refusal = "";
  for (let step = 0; step < NETS.count; step += 1) {
    const net = NETS.first + ((start + step) % NETS.count);
    const made = spawnSync("ip", ["netns", "add", switchOf(net)], { encoding: "utf8" });
    if (made.status === 0) return net;
    refusal = made.stderr;
  }
  throw new Error(`no net is free; \`ip netns\` shows what killed runs have left: ${refusal}`);
}

function switchOf(net: number): string {
  return `hfnet${net}`;
}

/** Needs root. Names and addresses are unique to each instance, so runs may overlap. */
export class NamespaceNetwork implements Network {
  static #made = 0;
  readonly #tag = `hf${process.pid.toString(36)}${letter(NamespaceNetwork.#made++)}`;
  readonly #net: number;
  readonly #switch: string;
  #count = 0;
  #isDisposed = false;

  /** The address range is random, so that an earlier network's clients rarely reach this one. */
  constructor(start = randomInt(NETS.count)) {
    this.#net = claimNet(start);
    this.#switch = switchOf(this.#net);
    atExit(() => this.dispose());
    ip("-n", this.#switch, "link", "add", "br0", "type", "bridge");
    ip("-n", this.#switch, "link", "set", "br0", "up");
  }

  async place(): Promise<Place> {
    this.#count += 1;
    const number = this.#count;
    const space = this.#space(number);
    const clientHost = `10.${this.#net}.${number}.2`;
    const peerHost = `10.${this.#net}.${PEER_NET}.${number}`;
    ip("netns", "add", space);
    ip("-n", space, "link", "set", "lo", "up");
    const cable = `${this.#tag}c${number}`;
    ip("link", "add", cable, "type", "veth", "peer", "name", "clients", "netns", space);
    ip("addr", "add", `10.${this.#net}.${number}.1/30`, "dev", cable);
    ip("link", "set", cable, "up");
    ip("-n", space, "addr", "add", `${clientHost}/30`, "dev", "clients");
    ip("-n", space, "link", "set", "clients", "up");
    const plug = this.#plug(number);
    ip("-n", this.#switch, "link", "add", plug, "type", "veth", "peer", "name", "peers");
    ip("-n", this.#switch, "link", "set", "peers", "netns", space);
    ip("-n", this.#switch, "link", "set", plug, "up");
    ip("-n", space, "addr", "add", `${peerHost}/24`, "dev", "peers");
    ip("-n", space, "link", "set", "peers", "up");
    this.heal(peerHost);
    const prefix = ["ip", "netns", "exec", space];
    return { clientHost, clientPort: CLIENT_PORT, peerHost, peerPort: PEER_PORT, prefix };
  }

  /** Detaches the member's peer link from the bridge. Packets are dropped in both directions. */
  cut(peerHost: string): void {
    ip("-n", this.#switch, "link", "set", this.#plug(numberOf(peerHost)), "nomaster");
  }

  /** Limits what the member's peers can send it, to a rate such as "2mbit". */
  throttle(peerHost: string, rate: string): void {
    const queue = `root tbf rate ${rate} burst 10k latency 50ms`.split(" ");
    const plug = this.#plug(numberOf(peerHost));
    ip("netns", "exec", this.#switch, "tc", "qdisc", "add", "dev", plug, ...queue);
  }

  heal(peerHost: string): void {
    ip("-n", this.#switch, "link", "set", this.#plug(numberOf(peerHost)), "master", "br0");
  }

  dispose(): void {
    if (this.#isDisposed) return;
    this.#isDisposed = true;
    // A namespace's links disappear only after its last process has exited, so delete them now.
    for (let number = 1; number <= this.#count; number += 1) {
      spawnSync("ip", ["link", "del", `${this.#tag}c${number}`]);
    }
    const spaces = Array.from({ length: this.#count }, (_, index) => this.#space(index + 1));
    for (const name of [...spaces, this.#switch]) spawnSync("ip", ["netns", "del", name]);
  }

  #space(number: number): string {
    return `${this.#tag}m${number}`;
  }

  #plug(number: number): string {
    return `plug${number}`;
  }
}

/** Encodes an index as one letter, because interface names are limited in length. */
function letter(index: number): string {
  return String.fromCharCode(97 + (index % 26));
}

function numberOf(peerHost: string): number {
  return Number(peerHost.split(".")[3]);
}
