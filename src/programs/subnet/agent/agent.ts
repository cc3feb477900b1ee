/**
 * The subnet agent, which leases a container subnet for this host and keeps routes to the other
 * hosts' subnets.
 *
 * It runs four independent loops: one talks to the store, one configures the kernel, one resolves
 * DNS names, and one probes the overlay network. A loop that hangs therefore does not delay the
 * others. Stopping the agent leaves the store and the kernel unchanged, so traffic keeps flowing.
 */
import { errorText } from "#base";
import {
  attempt,
  FormatError,
  leaseKey,
  type NetworkConfig,
  parseSubnetFile,
  StoreError,
  type Subnets,
} from "#subnet-store";
import { Prober } from "../probe/prober.ts";
import type { ProbeOutcome } from "../probe/verdict.ts";
import { Host, type HostOptions } from "./host.ts";
import { LeaseHolder } from "./lease-holder.ts";
import { Loop } from "./loop.ts";
import type { Ports } from "./ports.ts";
import { type Problems, summarize } from "./problems.ts";
import { PROBE_MS, SubnetRegistry } from "./registry.ts";
import { StateFile } from "./state-file.ts";
import { EMPTY_CACHE, type State } from "./state.ts";
import { StoreAddresses } from "./store-addresses.ts";

const KERNEL_TICK_MS = 500;

export interface SubnetAgentOptions extends HostOptions {
  readonly prefix: string;
  /** The path of the state file. Undefined in the standalone watchdog, which saves no state. */
  readonly stateFile: string | undefined;
  readonly graceSeconds: number;
  readonly renewMs: number;
}

export interface SubnetAgentEvents {
  /** Called once, when containers can first be started. */
  ready(): void;
  /** Called when the agent hits an error from which it cannot recover. */
  failed(error: unknown): void;
}

interface Parts {
  readonly ports: Ports;
  readonly problems: Problems;
  readonly options: SubnetAgentOptions;
  readonly events: SubnetAgentEvents;
  readonly host: Host;
  readonly stateFile: StateFile | undefined;
  readonly fromSubnetFile: Subnets | undefined;
}

export class SubnetAgent {
  readonly #parts: Parts;
  readonly #registry: SubnetRegistry;
  readonly #holder: LeaseHolder;
  readonly #storeLoop: Loop;
  readonly #kernelLoop: Loop;
  readonly #probeLoop: Loop;
  readonly #dnsLoop: Loop;
  readonly #prober: Prober;
  /** The network configuration and subnets that the host is currently set up for. */
  #active: { readonly config: NetworkConfig; readonly subnets: Subnets } | undefined;
  /**
   * The network configuration under which the agent got its lease. Like flanneld, the agent ignores
   * later changes until it restarts.
   */
  #pinnedConfig: NetworkConfig | undefined;
  #reconciling: Promise<void> | undefined;
  #isDiscovered = false;
  #isAnnounced = false;
  #isStopped = false;

  private constructor(parts: Parts, state: State | undefined) {
    const { ports, problems, options, events, host } = parts;
    this.#parts = parts;
    const onError = (error: unknown): void => events.failed(error);
    this.#storeLoop = new Loop(ports.timers, () => this.#storeStep(), onError);
    this.#kernelLoop = new Loop(ports.timers, () => this.#kernelStep(), onError);
    const { graceSeconds, renewMs } = options;
    const registry = new SubnetRegistry(
      ports,
      problems,
      state?.cache ?? EMPTY_CACHE,
      graceSeconds,
      () => this.#wake(),
    );
    this.#registry = registry;
    this.#prober = new Prober(ports, problems, registry);
    this.#probeLoop = new Loop(ports.timers, () => this.#probeStep(), onError);
    const addresses = new StoreAddresses(ports);
    const resolve = async (): Promise<number> => {
      const delayMs = await addresses.refresh();
      host.storeAddresses = addresses.all;
      return delayMs;
    };
    this.#dnsLoop = new Loop(ports.timers, resolve, onError);
    const knowsStore = (): boolean => addresses.isKnown(registry.listedMs);
    const withdraw = async (): Promise<void> => {
      this.#active = undefined;
      await this.#reconciling;
    };
    this.#holder = new LeaseHolder(
      { ports, problems, registry, host, knowsStore, withdraw },
      { graceSeconds, renewMs, isObserver: options.manages === undefined },
      state?.claim,
    );
    host.macs[4] = state?.mac;
    host.macs[6] = state?.macV6;
  }

  /** Resolves once the agent runs, even if the store is unreachable. */
  static async start(
    ports: Ports,
    problems: Problems,
    options: SubnetAgentOptions,
    events: SubnetAgentEvents,
  ): Promise<SubnetAgent> {
    const stateFile =
      options.stateFile === undefined
        ? undefined
        : new StateFile(ports, problems, options.stateFile);
    const state = await stateFile?.load(options.prefix);
    const host = await Host.open(ports, problems, options, state?.claim?.publicIp);
    const text = stateFile && (await ports.files.read(options.subnetFile));
    const parsed = text === undefined ? undefined : attempt(() => parseSubnetFile(text));
    if (parsed instanceof FormatError)
      ports.log.warn(`ignoring ${options.subnetFile}: ${parsed.message}`);
    const fromSubnetFile = parsed instanceof FormatError ? undefined : parsed;
    const agent = new SubnetAgent(
      { ports, problems, options, events, host, stateFile, fromSubnetFile },
      state,
    );
    agent.#dnsLoop.wake();
    agent.#wake();
    agent.#probeLoop.wake();
    return agent;
  }

  get isReady(): boolean {
    return this.#parts.host.isReady;
  }

  get isInGrace(): boolean {
    return this.#registry.table.isInGrace;
  }

  get leaseCount(): number {
    return this.#registry.table.leases.size;
  }

  get probeCounts(): Readonly<Record<ProbeOutcome, number>> {
    return this.#prober.counts;
  }

  /**
   * Stops the agent, and waits for its requests in progress. To abort those requests, the caller
   * should also close the store client.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#registry.disconnect();
    // Do not wait for a DNS lookup: it cannot be cancelled, and its result no longer matters.
    void this.#dnsLoop.stop();
    this.#prober.stop();
    await Promise.all([this.#storeLoop.stop(), this.#kernelLoop.stop(), this.#probeLoop.stop()]);
    // Stop the prober and disconnect from the store a second time, because a loop's last step may
    // have restarted them.
    this.#prober.stop();
    this.#registry.disconnect();
    await this.#save(true);
  }

  #wake(): void {
    this.#storeLoop.wake();
    this.#kernelLoop.wake();
  }

  async #storeStep(): Promise<number> {
    const { problems } = this.#parts;
    const registry = this.#registry;
    const holder = this.#holder;
    let isUsable = false;
    try {
      await registry.sync();
      const config = this.#prepare();
      if (config !== undefined && registry.isCurrent) {
        if (holder.claim !== undefined || !this.#isObserver) isUsable = await holder.step(config);
        if (isUsable) this.#pinnedConfig = config;
        await registry.restorePeers(holder.ownKey);
        await this.#prober.publish();
      }
      this.#reportConfig();
      problems.set("store-unavailable", undefined);
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      registry.disconnect();
      if (!problems.has("store-unavailable") && !this.#isStopped) {
        problems.set("store-unavailable", `${errorText(error)}; keeping the routes and retrying`);
      }
      // While the store is unreachable, the host keeps using the subnets in its saved state.
      isUsable = holder.isUsableOffline;
    }
    const config = this.#prepare();
    const { claim } = holder;
    await this.#save(false);
    if (isUsable && config !== undefined && claim !== undefined) this.#activate(config, claim);
    return PROBE_MS;
  }

  get #isObserver(): boolean {
    return this.#parts.options.manages === undefined;
  }

  /** Returns the network configuration and, once that is known, finds this host's subnets. */
  #prepare(): NetworkConfig | undefined {
    const { host, fromSubnetFile } = this.#parts;
    const config = this.#pinnedConfig ?? this.#registry.config;
    const holder = this.#holder;
    if (this.#isObserver) {
      const { subnets } = host.check;
      if (subnets && leaseKey(subnets) !== (holder.claim && leaseKey(holder.claim)))
        holder.claim = subnets;
    } else if (config !== undefined && !this.#isDiscovered) {
      this.#isDiscovered = true;
      holder.discover(config, fromSubnetFile);
    }
    return config;
  }

  #activate(config: NetworkConfig, subnets: Subnets): void {
    const active = this.#active;
    if (active?.config === config && leaseKey(active.subnets) === leaseKey(subnets)) return;
    this.#active = { config, subnets };
    this.#kernelLoop.wake();
  }

  #reportConfig(): void {
    const { problems, options } = this.#parts;
    const { config, configError } = this.#registry;
    const key = `${options.prefix}config`;
    let detail: string | undefined;
    if (configError !== undefined) {
      if (config === undefined && !this.#isObserver) throw new Error(`${key}: ${configError}`);
      detail = `ignoring ${key}: ${configError}`;
    } else if (config === undefined) {
      detail = `${key} does not exist; write it with "holdfast subnet init"`;
    } else if (config.text !== (this.#pinnedConfig ?? config).text) {
      detail = `${key} has changed; restart to apply it`;
    }
    problems.set("invalid-config", detail);
  }

  async #save(isFinal: boolean): Promise<void> {
    const { stateFile, options, host } = this.#parts;
    const { claim } = this.#holder;
    const registry = this.#registry;
    await stateFile?.update({ claim, cacheVersion: registry.version, isFinal }, () => {
      const { 4: mac, 6: macV6 } = host.macs;
      return { prefix: options.prefix, claim, mac, macV6, cache: registry.cache };
    });
  }

  #probeStep(): Promise<number> {
    const { host, problems } = this.#parts;
    // A host whose subnet belongs to another host must not write probe reports under that subnet.
    const local = problems.has("duplicate-owner") ? undefined : host.local;
    return this.#prober.round(local, new Map([...host.skipped, ...host.overlapping]));
  }

  async #kernelStep(): Promise<number> {
    const { ports, host, problems, events } = this.#parts;
    const before = host.underlay;
    const registry = this.#registry;
    this.#reconciling = host.reconcile(
      this.#active && {
        ...this.#active,
        leases: () => registry.leases,
        settledMs: () => registry.settledMs,
      },
    );
    await this.#reconciling;
    if (host.underlay.local !== before.local || host.underlay.localV6 !== before.localV6) {
      ports.store.reconnect();
      registry.disconnect();
      this.#storeLoop.wake();
    }
    const skipped = [...registry.table.malformed, ...host.skipped].map(
      ([key, why]) => `${JSON.stringify(key)} (${why})`,
    );
    problems.set(
      "malformed-lease",
      skipped.length === 0 ? undefined : `skipping ${summarize(skipped)}`,
    );
    if (host.isReady && !this.#isAnnounced) {
      this.#isAnnounced = true;
      events.ready();
    }
    return KERNEL_TICK_MS;
  }
}
