/** One host of a simulated fleet: the shipped agent and member on a simulated disk and network. */
import {
  Agent,
  type AgentSettings,
  type FleetCommand,
  type HostedMember,
  NothingToResume,
  type Start,
} from "../../src/agent/index.ts";
import { Prng } from "../../src/base/index.ts";
import type { Disk, LogFields, Logger } from "../../src/io/index.ts";
import { SimulatedProcess } from "../../src/testing/index.ts";
import type { Cluster } from "../cluster/harness.ts";
import type { ClusterNode } from "../cluster/node.ts";

export interface World {
  readonly cluster: Cluster;
  readonly hosts: readonly SimulatedHost[];
  readonly settings: Pick<AgentSettings, "size" | "bootstrapExpect" | "deadAfterMs">;
  readonly joinUrls: readonly string[];
  canReach(from: string, to: string): boolean;
  breach(text: string): void;
}

const DATA = "/data/member.etcd";
const LATENCY_MS_MAX = 20;
const DISK_MS_MAX = 30;

/** Each call waits first, so that a crash can come between any two of them. */
function delayed(disk: Disk, wait: () => Promise<void>): Disk {
  return new Proxy(disk, {
    get:
      (target, name) =>
      async (...parts: unknown[]): Promise<unknown> => {
        await wait();
        return Reflect.apply(Reflect.get(target, name), target, parts);
      },
  });
}

export class SimulatedHost {
  readonly name: string;
  readonly zone: string;
  node: ClusterNode;
  agent: Agent | undefined;
  restarts = 0;
  readonly #world: World;
  #process: SimulatedProcess;
  #moves = 0;

  constructor(world: World, name: string, zone: string) {
    this.name = name;
    this.zone = zone;
    this.#world = world;
    this.node = world.cluster.addHost(name);
    this.#process = new SimulatedProcess(world.cluster.time);
  }

  get isUp(): boolean {
    return this.agent !== undefined;
  }

  start(): void {
    if (this.isUp) return;
    const world = this.#world;
    const { cluster } = world;
    const process = new SimulatedProcess(cluster.time);
    const entropy = new Prng(cluster.prng.uint32());
    const disk = delayed(this.node.disk.session(), () => process.sleep(entropy.below(DISK_MS_MAX)));
    const fail = (error: Error): void => {
      if (!process.hasEnded) world.breach(`${this.name} failed: ${error.stack}`);
    };
    this.#process = process;
    const agent = new Agent({
      settings: {
        ...world.settings,
        hostId: `id-${this.name}`,
        name: this.name,
        zone: this.zone,
        version: "1",
        peerUrls: this.node.peerUrls,
        dataDirectory: DATA,
        walDirectory: undefined,
        electionTimeoutMs: cluster.settings.electionTimeoutMs,
      },
      host: {
        startMember: (start) => this.#startMember(start, process),
        standBy: async () => undefined,
        findBackups: async () => "none",
        restart: () => void this.#restart(agent, process).catch(fail),
        fail,
      },
      transport: {
        report: (url) => this.#call(url, (other) => other.report(this.node.peerUrls[0])),
        status: (url) => this.#call(url, (other) => other.localStatus()),
        command: (url, command: FleetCommand) =>
          this.#call(url, (other) => other.command(command, false)),
      },
      listings: () => world.joinUrls.map((url) => ({ name: url, urls: [url], hosts: 1 })),
      disk,
      clock: process,
      timers: process,
      entropy: { bytes: (count) => entropy.bytes(count) },
      logger: this.#logger(),
    });
    this.agent = agent;
    const prepare = async (): Promise<void> => {
      await disk.makeDirectory(DATA);
      for (const directory of ["/data", "/"]) await disk.syncDirectory(directory);
    };
    void prepare()
      .then(() => agent.start())
      .catch(fail);
  }

  /** The machine loses its power. */
  crash(): void {
    this.#process.end();
    this.agent = undefined;
    this.node.crash();
  }

  /** It is down, and gets a new disk. */
  wipe(): void {
    const { peerUrls } = this.node;
    this.#world.cluster.forget(this.node);
    this.node = this.#world.cluster.addHost(this.name);
    this.node.peerUrls = peerUrls;
  }

  /** It is down, and gets another address. */
  move(): void {
    this.#moves += 1;
    this.node.peerUrls = [`http://${this.name}:${2380 + this.#moves}`];
  }

  async #restart(agent: Agent, process: SimulatedProcess): Promise<void> {
    await agent.close();
    if (process.hasEnded) return;
    process.end();
    this.agent = undefined;
    this.restarts += 1;
    this.start();
  }

  async #startMember(start: Start, process: SimulatedProcess): Promise<HostedMember> {
    const { node } = this;
    // Code of a process that has ended may still be resumed by a promise.
    if (process.hasEnded) return new Promise(() => undefined);
    const founders = [{ name: this.name, peerUrls: node.peerUrls }];
    node.wasRemoved = false;
    node.beginning = async () => {
      if (start.kind === "resume") throw new NothingToResume();
      return start.kind === "join" ? start : { kind: "found", founders };
    };
    const member = await node.start();
    const life = node.process;
    const ended = new Promise<"removed" | "replaced">((resolve) => {
      life.onEnd(() => {
        if (!process.hasEnded) resolve(node.wasRemoved ? "removed" : "replaced");
      });
    });
    const close = async (): Promise<void> => {
      if (life.hasEnded) return;
      await node.stop().catch((error: unknown) => {
        if (!life.hasEnded) throw error;
      });
    };
    return { member, ended, close };
  }

  /** A request and its response are each delayed. Reports are immutable, so they are not copied. */
  async #call<T>(url: string, handle: (agent: Agent) => T | Promise<T>): Promise<T> {
    const world = this.#world;
    const process = this.#process;
    const latency = (): Promise<void> =>
      process.sleep(1 + world.cluster.prng.below(LATENCY_MS_MAX));
    const timeOut = async (): Promise<never> => {
      await process.sleep(world.cluster.settings.electionTimeoutMs);
      throw new Error("timed out");
    };
    await latency();
    const target = world.hosts.find(({ node }) => node.peerUrls.includes(url));
    if (target?.agent === undefined || !world.canReach(this.name, target.name)) return timeOut();
    const response = await handle(target.agent);
    await latency();
    return world.canReach(target.name, this.name) ? response : timeOut();
  }

  #logger(): Logger {
    const write = (message: string, fields?: LogFields): void =>
      this.#world.cluster.note(`${this.name} agent: ${message} ${JSON.stringify(fields ?? {})}`);
    const logger: Logger = {
      debug: () => undefined,
      info: write,
      warn: write,
      error: write,
      isEnabled: (level) => level !== "debug",
      child: () => logger,
    };
    return logger;
  }
}
