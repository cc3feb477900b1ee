/** One host of a simulated fleet: the shipped member, with or without the shipped agent. */
import {
  Agent,
  type AgentSettings,
  type FleetCommand,
  type HostedMember,
  NothingToResume,
  type Start,
} from "#fleet";
import { Prng } from "#base";
import type { Disk, LogFields, Logger } from "#io";
import type { HostFacts } from "#recovery";
import type { Finding } from "#runbook";
import { type FactsTransport, MemberRemoved, type PeerDirectory } from "#supervisor";
import type { DisasterHost } from "../../../src/programs/server/recovery/serve-disaster.ts";
import { JoinAddresses } from "../../../src/programs/server/agent/join-addresses.ts";
import { SimulatedProcess } from "#fakes";
import type { SimulatedCluster } from "../cluster/harness.ts";
import { type ClusterNode, DATA, type NodeImage } from "../cluster/node.ts";
import { PlainProcess } from "./sim-plain.ts";

export interface World {
  readonly cluster: SimulatedCluster;
  readonly hosts: readonly SimulatedHost[];
  readonly settings: Pick<AgentSettings, "size" | "bootstrapExpect" | "deadAfterMs"> &
    Partial<Pick<AgentSettings, "voterZones">>;
  /** The peer URLs in the fleet's SRV records; undefined while DNS is down. */
  srvRecords(from: string): readonly string[] | undefined;
  /** Called with each decision that a leader logs. */
  decided?(text: string): void;
  /** Called when a member without an agent exits as removed. Returns whether that is expected. */
  removed?(host: SimulatedHost): boolean;
  canReach(from: string, to: string): boolean;
  breach(text: string): void;
}

const LATENCY_MS_MAX = 20;
const DISK_MS_MAX = 30;
/** How often a member dials the addresses in its member list. */
const DIAL_MS = 100;
const DNS_PERIOD_MS = 5_000;
const DNS_LATE_MS_MAX = 8_000;

/** Delays each disk call, so that a crash can come between any two calls. */
function delayed(disk: Disk, wait: () => Promise<void>): Disk {
  return new Proxy(disk, {
    get: (target, name) => {
      if (!(name in target)) return undefined;
      return async (...parts: unknown[]): Promise<unknown> => {
        await wait();
        return Reflect.apply(Reflect.get(target, name), target, parts);
      };
    },
  });
}

export class SimulatedHost {
  readonly name: string;
  readonly zone: string;
  /** A change of the host ID takes effect at the next start. */
  hostId: string;
  node: ClusterNode;
  /** A change takes effect at the next start. */
  hasAgent = true;
  /** The longest disk call of the agent or supervisor. A change takes effect at once. */
  diskMsMax = DISK_MS_MAX;
  agent: Agent | undefined;
  plain: PlainProcess | undefined;
  restarts = 0;
  readonly #world: World;
  #process: SimulatedProcess;
  #moves = 0;

  constructor(world: World, name: string, zone: string, node = world.cluster.addHost(name)) {
    this.name = name;
    this.zone = zone;
    this.hostId = `id-${name}`;
    this.#world = world;
    this.node = node;
    this.#process = new SimulatedProcess(world.cluster.time);
  }

  get isUp(): boolean {
    return (this.agent ?? this.plain) !== undefined;
  }

  /** What `holdfast disaster` reaches on this host. */
  get control(): DisasterHost | undefined {
    return this.agent ?? this.plain?.control;
  }

  facts(): HostFacts | undefined {
    return this.#directory?.local?.report();
  }

  findings(): Finding[] {
    return this.agent?.findings() ?? this.plain?.findings() ?? [];
  }

  get #directory(): PeerDirectory | undefined {
    return (this.agent ?? this.plain)?.directory;
  }

  start(): void {
    if (this.isUp) return;
    const world = this.#world;
    const { cluster } = world;
    const process = new SimulatedProcess(cluster.time);
    const entropy = new Prng(cluster.prng.uint32());
    const disk = delayed(this.node.disk.session(), () =>
      process.sleep(entropy.below(this.diskMsMax)),
    );
    const fail = (error: Error): void => {
      if (process.hasEnded || (error instanceof MemberRemoved && world.removed?.(this))) return;
      world.breach(`${this.name} failed: ${error.stack}`);
    };
    this.#process = process;
    process.every(DIAL_MS, () => this.#dial());
    const facts: FactsTransport = (url, request) =>
      this.#reach(url, (other) => {
        const facts = other.#directory?.answer(request);
        return facts && { facts, run: other.#directory?.run };
      });
    if (!this.hasAgent) {
      const { electionTimeoutMs } = cluster.settings;
      const listedUrls = world.hosts.flatMap(({ node }) => node.peerUrls);
      const parts = { node: this.node, process, disk, entropy, facts, logger: this.#logger() };
      this.plain = new PlainProcess({ ...parts, listedUrls, electionTimeoutMs, fail });
      return;
    }
    const join = this.#joinAddresses(process, entropy);
    const agent = new Agent({
      settings: {
        voterZones: [],
        ...world.settings,
        hostId: this.hostId,
        usesMachineId: false,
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
        readStoredWrites: () => this.node.readStoredWrites(disk),
        standBy: async () => undefined,
        findBackups: () => ({ backups: "none" }),
        restart: () => void this.#restart(agent, process).catch(fail),
        fail,
      },
      transport: {
        facts,
        choose: (url, choice) => this.#call(url, (other) => other.choose(choice)),
        status: (url, asksLeader) =>
          this.#call(url, (other) => (asksLeader ? other.status() : other.overview().status())),
        command: (url, command: FleetCommand) =>
          this.#call(url, (other) => other.command(command, false)),
      },
      listings: () => join.listings,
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
      await join.refresh();
      process.every(DNS_PERIOD_MS, () => void join.refresh());
    };
    void prepare()
      .then(() => agent.start())
      .catch(fail);
  }

  /** Raft's requests show a host who calls it, even if they come from another cluster. */
  #dial(): void {
    const { member, peerUrls } = this.node;
    if (member === undefined) return;
    const urls = member.members().flatMap((row) => row.peerUrls);
    const caller = { id: member.id, peerUrls, incarnation: member.incarnation };
    for (const other of this.#world.hosts) {
      const isDialed = other !== this && urls.includes(other.node.peerUrls[0]);
      if (isDialed && this.#world.canReach(this.name, other.name))
        other.#directory?.calledBy(caller);
    }
  }

  /** In one start of four, DNS fails for the first seconds. */
  #joinAddresses(process: SimulatedProcess, prng: Prng): JoinAddresses {
    const readyMs = process.monotonicMs() + (prng.below(4) === 0 ? prng.below(DNS_LATE_MS_MAX) : 0);
    const services = async (): Promise<{ name: string; port: number }[]> => {
      await process.sleep(prng.below(prng.below(10) === 0 ? 2_000 : LATENCY_MS_MAX));
      const urls = process.monotonicMs() < readyMs ? undefined : this.#world.srvRecords(this.name);
      if (urls === undefined) throw new Error("the name server does not respond");
      return urls
        .map((url) => new URL(url))
        .map((url) => ({ name: url.hostname, port: Number(url.port) }));
    };
    return new JoinAddresses({
      entries: [{ kind: "srv", scheme: "http", host: "fleet" }],
      isLocalFleet: false,
      dns: {
        services,
        addresses: () => Promise.reject(new Error("only SRV records are simulated")),
      },
      logger: this.#logger(),
    });
  }

  /** The machine loses its power. */
  crash(): void {
    this.#process.end();
    this.agent = undefined;
    this.plain = undefined;
    this.node.crash();
  }

  /** Gives the stopped host a new disk. */
  wipe(): void {
    const { peerUrls } = this.node;
    this.#world.cluster.forget(this.node);
    this.node = this.#world.cluster.addHost(this.name);
    this.node.peerUrls = peerUrls;
  }

  /** Stops the host, and gives it an earlier image of its disk. */
  rollBack(image: NodeImage): void {
    this.crash();
    this.node.putBack(image);
  }

  /** Gives the stopped host another address. */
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
    const members = [{ name: this.name, peerUrls: node.peerUrls }];
    node.wasRemoved = false;
    // The agent, not the flags, decides how an empty host starts.
    node.wasWiped = false;
    node.startMode = async () => {
      if (start.kind === "resume") throw new NothingToResume();
      return start.kind === "join" ? start : { kind: "bootstrap", members };
    };
    const { promise: ended, resolve } = Promise.withResolvers<"removed" | "replaced">();
    const member = await node.start({ agent: { onReplaced: () => resolve("replaced") } });
    const memberProcess = node.process;
    memberProcess.onEnd(() => {
      if (!process.hasEnded) resolve(node.wasRemoved ? "removed" : "replaced");
    });
    const close = async (): Promise<void> => {
      if (memberProcess.hasEnded) return;
      await node.stop().catch((error: unknown) => {
        if (!memberProcess.hasEnded) throw error;
      });
    };
    return { member, ended, close };
  }

  #call<T>(url: string, handle: (agent: Agent) => T | Promise<T>): Promise<T> {
    return this.#reach(url, ({ agent }) =>
      agent ? handle(agent) : Promise.reject(new Error("no agent runs there")),
    );
  }

  /** A request and its response are each delayed. Reports are immutable, so they are not copied. */
  async #reach<T>(url: string, handle: (host: SimulatedHost) => T | Promise<T>): Promise<T> {
    const world = this.#world;
    const process = this.#process;
    const roundTripMs = world.cluster.network.roundTripMs?.(this.name, new URL(url).hostname) ?? 0;
    const latency = (): Promise<void> =>
      process.sleep(roundTripMs / 2 + 1 + world.cluster.prng.below(LATENCY_MS_MAX));
    const timeOut = async (): Promise<never> => {
      await process.sleep(world.cluster.settings.electionTimeoutMs);
      throw new Error("timed out");
    };
    await latency();
    const target = world.hosts.find(({ node }) => node.peerUrls.includes(url));
    if (target?.isUp !== true || !world.canReach(this.name, target.name)) return timeOut();
    const response = await handle(target);
    await latency();
    return world.canReach(target.name, this.name) ? response : timeOut();
  }

  #logger(): Logger {
    const write = (message: string, fields?: LogFields): void => {
      this.#world.cluster.note(`${this.name} agent: ${message} ${JSON.stringify(fields ?? {})}`);
      if (message.includes('run "holdfast disaster"'))
        this.#world.cluster.invariants.forkReports.push(`${this.name}: ${message}`);
      if (message === "fleet decision") this.#world.decided?.(String(fields?.["decision"]));
    };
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
