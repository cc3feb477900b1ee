/** Hosts that run the shipped agent against a simulated store, kernel, disk and clock. */
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { Prng } from "#base";
import type { Clock, Logger, Timers } from "#io";
import {
  SubnetAgent,
  type SubnetAgentOptions,
} from "../../../../src/programs/subnet/agent/agent.ts";
import type { Datagrams, Ports } from "../../../../src/programs/subnet/agent/ports.ts";
import { Problems } from "../../../../src/programs/subnet/agent/problems.ts";
import { type Cidr, type SubnetLease, parseSubnetFile, SubnetTable } from "#subnet-store";
import { ManualTime } from "#fakes";
import { cidr, SimulatedKernel } from "./kernel.ts";
import { type Link, SimulatedStore } from "./store.ts";

export const SUBNET_FILE = "/run/flannel/subnet.env";
export const STATE_FILE = "/var/lib/holdfast-subnet/state.json";
export const HOUR_MS = 3_600_000;

/** One run of an agent. */
interface Process extends Link {
  isAlive: boolean;
  /** The agent's UDP sockets, by address and port. */
  readonly sockets: Map<string, Parameters<Datagrams["bind"]>[2]>;
}

export class SimulatedHost {
  readonly kernel: SimulatedKernel;
  readonly files = new Map<string, string>();
  isOn = true;
  /** A firewall that drops the overlay's packets in one direction. */
  drops: "in" | "out" | undefined;
  /** Datagrams leave with the interface's address, as under Docker's masquerade rule. */
  isMasquerading = false;
  /** Larger datagrams to or from this host vanish. */
  datagramBytesMax = Infinity;
  /** Until this time the store's DNS name does not resolve, so the store cannot be reached. */
  dnsReadyMs = 0;
  problems!: Problems;
  process: Process | undefined;
  /** The error with which the agent exited, if any. */
  failure: unknown;
  /** The subnet that this host's containers have their addresses from. */
  inUse: Cidr | undefined;
  readonly #world: World;

  constructor(world: World, address: string) {
    this.#world = world;
    const serial = world.hosts.length.toString(16).padStart(4, "0");
    this.kernel = new SimulatedKernel(address, `02:00:00:00${serial.replace(/../g, ":$&")}`);
  }

  get address(): string {
    return this.kernel.address;
  }

  set address(address: string) {
    this.kernel.renumber(address);
    if (this.process?.isOpen) this.process.isStale = true;
  }

  /** A new machine with a copy of this one's disk. */
  clone(): SimulatedHost {
    const clone = this.#world.addHost();
    for (const [path, text] of this.files) if (path !== SUBNET_FILE) clone.files.set(path, text);
    return clone;
  }

  /** What subnet.env says. */
  get subnet(): Cidr | undefined {
    const text = this.files.get(SUBNET_FILE);
    return text === undefined ? undefined : parseSubnetFile(text).v4;
  }

  get lease(): SubnetLease | undefined {
    return this.#world.leases.find(({ publicIp }) => publicIp === this.address);
  }

  start(options: Partial<SubnetAgentOptions> = {}): this {
    this.kill();
    const { time, random, graceSeconds } = this.#world;
    const process: Process = {
      isAlive: true,
      sockets: new Map(),
      isCut: this.dnsReadyMs > time.monotonicMs(),
      isDeaf: false,
      later: (action) => void time.after(1 + random.below(20), () => process.isAlive && action()),
    };
    this.process = process;
    this.isOn = true;
    if (process.isCut)
      time.after(this.dnsReadyMs - time.monotonicMs(), () => (process.isCut = false));
    const ports = this.#ports(process);
    this.problems = new Problems(ports.clock, ports.log);
    const failed = (error: unknown): void => {
      this.failure = error;
      process.isAlive = false;
    };
    const all: SubnetAgentOptions = {
      prefix: "/coreos.com/network/",
      stateFile: STATE_FILE,
      subnetFile: SUBNET_FILE,
      bridge: "cni0",
      metadataFile: undefined,
      underlay: { interfaces: ["eth0"], patterns: [] },
      graceSeconds,
      renewMs: HOUR_MS,
      auditMs: 5_000,
      manages: {
        masquerade: "off",
        acceptForwarding: true,
        hasBlackhole: false,
        firewallMs: 5_000,
        probePort: 10_007,
      },
      ...options,
    };
    SubnetAgent.start(ports, this.problems, all, { ready: () => undefined, failed }).catch(failed);
    return this;
  }

  /** kill -9: whatever the agent was waiting for never completes. */
  kill(): void {
    if (this.process) this.process.isAlive = false;
    this.process = undefined;
  }

  powerOff(): void {
    this.kill();
    this.#world.forget(this);
    this.isOn = false;
    this.kernel.reboot();
    this.files.delete(SUBNET_FILE);
  }

  startContainer(): void {
    assert.ok(this.subnet, `${this.address} has no subnet.env`);
    this.inUse = this.subnet;
    this.kernel.attachContainer(this.subnet);
  }

  stopContainers(): void {
    this.#world.forget(this);
    this.kernel.detachContainers();
  }

  reaches(peer: SimulatedHost): boolean {
    return peer.subnet !== undefined && this.kernel.delivers(peer.subnet, peer.kernel);
  }

  #datagrams(process: Process): Datagrams {
    const { hosts } = this.#world;
    return {
      bind: (address, port, receive) => {
        process.sockets.set(`${address}:${port}`, receive);
        const send = (data: Buffer, to: string, toPort: number): void => {
          const translator = hosts.find((one) => one.isMasquerading && one.address === to);
          const peer =
            translator ?? hosts.find((one) => this.kernel.delivers(cidr(`${to}/24`), one.kernel));
          if (peer === undefined || this.drops === "out" || peer.drops === "in") return;
          if (data.length > Math.min(this.datagramBytesMax, peer.datagramBytesMax)) return;
          const target = peer.process;
          // Connection tracking translates a reply back, and leaves its source alone.
          const from = this.isMasquerading && !translator ? this.address : address;
          const [translated] = translator?.process?.sockets.keys() ?? [];
          target?.later(() =>
            target.sockets.get(translated ?? `${to}:${toPort}`)?.(data, from, port),
          );
        };
        const close = (): void => void process.sockets.delete(`${address}:${port}`);
        return Promise.resolve({ send, close });
      },
      isHostUp: (address) =>
        Promise.resolve(hosts.some((one) => one.isOn && one.address === address)),
    };
  }

  #ports(process: Process): Ports {
    const world = this.#world;
    const { time, random } = world;
    const slowly = <T>(action: () => T): Promise<T> =>
      new Promise<void>((resolve) => process.later(resolve)).then(action);
    const timers: Timers = {
      after: (delayMs, run) => time.after(delayMs, () => process.isAlive && run()),
      every: (periodMs, run) => time.every(periodMs, () => process.isAlive && run()),
      soon: (run) => time.soon(run),
    };
    const write = (message: string): void => world.note(`${this.address}: ${message}`);
    const log: Logger = {
      debug: write,
      info: write,
      warn: write,
      error: write,
      isEnabled: () => true,
      child: () => log,
    };
    return {
      clock: world.clock,
      timers,
      log,
      entropy: random,
      store: world.store.connect(process),
      datagrams: this.#datagrams(process),
      resolver: {
        storeHosts: ["store"],
        lookUp: () =>
          slowly(() => {
            if (time.monotonicMs() < this.dnsReadyMs) throw new Error("EAI_AGAIN");
            return [world.storeAddress];
          }),
      },
      files: {
        read: (path) => Promise.resolve(this.files.get(path)),
        write: (path, text) => slowly(() => void this.files.set(path, text)),
        remove: (path) => slowly(() => void this.files.delete(path)),
      },
      kernel: {
        read: () => slowly(() => this.kernel.read()),
        apply: (changes) =>
          slowly(() => {
            for (const change of changes) {
              this.kernel.apply(change);
              world.changed(this, change.action === "remove");
            }
          }),
        routeTowards: () => Promise.resolve(undefined),
        ensureFirewall: () => Promise.resolve(false),
      },
    };
  }
}

export class World {
  readonly time = new ManualTime();
  readonly random: Prng;
  readonly store: SimulatedStore;
  readonly hosts: SimulatedHost[] = [];
  readonly clock: Clock;
  /** Lost packets and routes removed at the wrong time. */
  readonly violations: string[] = [];
  readonly log: string[] = [];
  graceSeconds = 25;
  storeAddress = "192.168.255.1";
  /** Hosts whose containers exchange packets all the time. */
  readonly #talking = new Set<SimulatedHost>();
  #skippedMs = 0;

  constructor(seed: number, config?: object) {
    this.random = new Prng(seed);
    this.store = new SimulatedStore(this.time, seed % 2 === 0);
    const now = (): number => this.time.monotonicMs() + this.#skippedMs;
    this.clock = { wallMs: now, monotonicMs: now };
    if (config !== undefined) this.store.put("config", JSON.stringify(config));
  }

  get table(): SubnetTable {
    const { revision, entries } = this.store.data;
    return new SubnetTable({ revision, entries: [...entries.values()] });
  }

  get leases(): SubnetLease[] {
    return [...this.table.leases.values()];
  }

  note(text: string): void {
    this.log.push(`${this.time.monotonicMs() % 1_000_000} ${text}`);
  }

  addHost(): SimulatedHost {
    const number = this.hosts.length + 1;
    const host = new SimulatedHost(this, `192.168.${number >> 8}.${number & 255}`);
    this.hosts.push(host);
    return host;
  }

  /** Starts `count` hosts with no startup grace period, and waits until packets flow. */
  async found(count: number): Promise<SimulatedHost[]> {
    if (this.table.epoch === undefined) {
      const { incarnation } = this.store;
      this.store.put("_meta/epoch", JSON.stringify({ id: "first", generation: 0, incarnation }));
    }
    const hosts = Array.from({ length: count }, () => this.addHost().start());
    await this.join(hosts);
    return hosts;
  }

  /** Waits until the hosts are connected to all others. From then on no packet may be lost. */
  async join(hosts: readonly SimulatedHost[], withinMs = 35_000): Promise<void> {
    const all = [...new Set([...this.#talking, ...hosts])];
    const isMeshed = (): boolean => all.every((a) => all.every((b) => a === b || a.reaches(b)));
    await this.until(
      "all hosts reach each other",
      withinMs,
      () => hosts.every((host) => host.subnet) && isMeshed(),
    );
    for (const host of hosts) {
      if (host.inUse === undefined) host.startContainer();
      this.#talking.add(host);
    }
  }

  /** The host may lose packets until it joins again. */
  excuse(host: SimulatedHost): void {
    this.#talking.delete(host);
  }

  forget(host: SimulatedHost): void {
    this.excuse(host);
    host.inUse = undefined;
  }

  /** Called after every single change to a host's kernel. */
  changed(host: SimulatedHost, isRemoval: boolean): void {
    if (isRemoval && this.store.data.entries.has("_meta/grace")) {
      this.violations.push(`${host.address} removed an entry during the grace period`);
    }
    if (!this.#talking.has(host)) return;
    for (const peer of this.#talking) {
      if (peer === host || host.inUse === undefined || peer.inUse === undefined) continue;
      if (
        host.kernel.delivers(peer.inUse, peer.kernel) &&
        peer.kernel.delivers(host.inUse, host.kernel)
      )
        continue;
      this.violations.push(`packets between ${host.address} and ${peer.address} are lost`);
    }
  }

  /** Jumps ahead in time for the hosts and the store, without running the timers in between. */
  skip(ms: number): void {
    this.#skippedMs += ms;
    this.store.expire(ms);
  }

  async run(ms: number): Promise<void> {
    const endMs = this.time.monotonicMs() + ms;
    for (;;) {
      await setImmediate();
      const nowMs = this.time.monotonicMs();
      if (nowMs >= endMs) return;
      this.time.advance(Math.min(this.time.nextDueMs ?? endMs, endMs) - nowMs);
    }
  }

  /** Runs for a random time of up to `ms`, often for almost none. */
  pause(ms: number): Promise<void> {
    return this.run(this.random.below(this.random.chance(0.3) ? 50 : ms));
  }

  async until(what: string, withinMs: number, isDone: () => unknown): Promise<void> {
    for (let spentMs = 0; !isDone(); spentMs += 100) {
      if (spentMs >= withinMs) assert.fail(this.explain(`not within ${withinMs} ms: ${what}`));
      await this.run(100);
    }
  }

  explain(message: string): string {
    const failures = this.hosts.flatMap(({ failure }) =>
      failure instanceof Error ? [failure.stack] : [],
    );
    return [message, ...failures, ...this.log.slice(-60)].join("\n");
  }
}
