/** Obtains this host's lease and keeps it: carries out the decisions of ownership.ts. */
import {
  describeSubnets,
  formatLease,
  isSameOwner,
  type Lease,
  LEASE_TTL_SECONDS,
  leaseKey,
  type Owner,
  type Subnets,
} from "../format/lease.ts";
import type { NetworkConfig } from "../format/network-config.ts";
import { subnetsOfContainers, subnetsOfDevices } from "../kernel/containers.ts";
import type { Condition } from "../store/store.ts";
import { GRACE_KEY } from "../store/table.ts";
import type { Host } from "./host.ts";
import { type Decision, decide } from "./ownership.ts";
import type { Ports } from "./ports.ts";
import type { Problems } from "./problems.ts";
import type { Registry } from "./registry.ts";
import type { Claim } from "./state.ts";

/**
 * A new host waits this long after reaching the store. A store restored from a snapshot can look
 * intact to it, and running hosts need this time to notice and start the grace period.
 */
const SETTLE_MS = 2_000;

export interface HolderOptions {
  readonly renewMs: number;
  readonly graceSeconds: number;
  /** Another program owns the lease. It is only put back when it is missing. */
  readonly isObserver: boolean;
}

export interface HolderParts {
  readonly ports: Ports;
  readonly problems: Problems;
  readonly registry: Registry;
  readonly host: Host;
  /** Stops configuring the host for the claim; resolves when nothing writes subnet.env anymore. */
  readonly withdraw: () => Promise<void>;
}

type Action<Name> = Extract<Decision, { action: Name }>;

export class LeaseHolder {
  claim: Claim | undefined;
  readonly #parts: HolderParts;
  readonly #options: HolderOptions;
  #preferred: Subnets | undefined;
  #published: Owner | undefined;
  /** Granted for a write that lost its race, and used for the next attempt. */
  #spare:
    | { readonly id: bigint; readonly listedMs: number; readonly grantedMs: number }
    | undefined;
  #renewal = { leaseId: 0n, dueMs: 0 };
  #isWaitLogged = false;

  constructor(parts: HolderParts, options: HolderOptions, claim: Claim | undefined) {
    this.#parts = parts;
    this.#options = options;
    this.claim = claim;
  }

  /** Settles which subnets to claim: those that containers use, else the remembered ones. */
  discover(config: NetworkConfig, fromSubnetFile: Subnets | undefined): void {
    const { host, ports } = this.#parts;
    const saved = this.claim;
    if (saved !== undefined && host.check.isInUse(host.state, saved)) return;
    const inUse = subnetsOfContainers(host.state, config, host.underlay.device);
    const expiresMs = (saved?.renewedMs ?? Infinity) + LEASE_TTL_SECONDS * 1000;
    if (
      inUse === undefined &&
      saved?.reservedIn === undefined &&
      expiresMs < ports.clock.wallMs()
    ) {
      // The lease has expired, so the subnet may be another host's by now.
      this.#preferred = saved;
      this.claim = undefined;
    } else this.claim = inUse ?? saved ?? subnetsOfDevices(host.state, config) ?? fromSubnetFile;
  }

  /** Resolves to whether the host should be configured for the claim. */
  async step(config: NetworkConfig): Promise<boolean> {
    const { ports, problems, registry, host } = this.#parts;
    const { claim } = this;
    const self = host.identify(config);
    const settleMs = this.#options.graceSeconds > 0 ? SETTLE_MS : 0;
    const decision = decide({
      config,
      table: registry.table,
      self,
      claim,
      preferred: this.#preferred,
      isInUse:
        claim !== undefined && (this.#options.isObserver || host.check.isInUse(host.state, claim)),
      isPublished: this.#published !== undefined && isSameOwner(this.#published, self),
      mayAllocate: !registry.isRecovering && this.#now >= registry.listedMs + settleMs,
      random: claim === undefined || config.v6 ? ports.entropy.bytes(8).readBigUInt64BE() : 0n,
    });
    if (decision.action !== "yield") problems.set("duplicate-owner", undefined);
    const exhausted = `out of subnets in ${config.v4.network.text}; release one or enlarge the network`;
    problems.set("out-of-subnets", decision.action === "exhausted" ? exhausted : undefined);
    switch (decision.action) {
      case "keep":
        return await this.#keep(decision.lease, self);
      case "publish":
        if (this.#options.isObserver && decision.own) return await this.#keep(decision.own, self);
        await this.#publish(decision, self);
        return false;
      case "yield":
        return await this.#yield(decision);
      case "wait":
        if (registry.isRecovering && !this.#isWaitLogged) {
          this.#isWaitLogged = true;
          ports.log.info(
            "waiting for the grace period to end, so that existing hosts can reclaim their subnets",
          );
        }
        return false;
      case "exhausted":
        return false;
    }
  }

  get #now(): number {
    return this.#parts.ports.clock.monotonicMs();
  }

  async #keep(lease: Lease, self: Owner): Promise<true> {
    const { ports, problems, registry } = this.#parts;
    const { v4, v6, publicIp, sinceMs, leaseId } = lease;
    problems.set("lease-missing", undefined);
    const reservedIn = leaseId === 0n ? registry.epochId : undefined;
    const before = this.claim;
    const isSameKey = before !== undefined && leaseKey(before) === lease.key;
    if (
      !isSameKey ||
      before.sinceMs !== sinceMs ||
      before.reservedIn !== reservedIn ||
      before.publicIp !== publicIp
    ) {
      this.claim = { v4, v6, publicIp, sinceMs, reservedIn, renewedMs: before?.renewedMs };
    }
    if (this.#options.isObserver) return true;
    if (!isSameKey || this.#published === undefined) {
      ports.log.info("holding the lease", {
        subnet: describeSubnets(lease),
        reserved: leaseId === 0n,
      });
    }
    this.#published = self;
    const isDue = leaseId !== this.#renewal.leaseId || this.#now >= this.#renewal.dueMs;
    if (leaseId !== 0n && isDue && (await ports.store.renew(leaseId))) {
      this.#renewal = { leaseId, dueMs: this.#now + this.#options.renewMs };
      this.claim = { v4, v6, publicIp, sinceMs, renewedMs: ports.clock.wallMs() };
    }
    return true;
  }

  async #publish(decision: Action<"publish">, self: Owner): Promise<void> {
    const { ports, problems, registry } = this.#parts;
    const { subnets, isNew, own, replaces, retires } = decision;
    const { claim } = this;
    const key = leaseKey(subnets);
    if (own === undefined && claim?.publicIp !== undefined) {
      problems.set(
        "lease-missing",
        `the store has no lease for ${describeSubnets(subnets)}; publishing it again`,
      );
    }
    // A reservation that vanished within its epoch was released on purpose.
    const isReserved = own
      ? own.leaseId === 0n
      : claim?.reservedIn !== undefined && claim.reservedIn !== registry.epochId;
    const isUnchanged = own ? isSameOwner(own, self) : claim?.publicIp === self.publicIp;
    const earlierMs = isUnchanged ? (own?.sinceMs ?? claim?.sinceMs) : undefined;
    const sinceMs =
      earlierMs ?? Math.max(Math.floor(ports.clock.wallMs()), (replaces?.sinceMs ?? 0) + 1);
    // An unreadable record under the key of a claim has no owner to protect.
    const conditions: Condition[] = [{ key, modRevision: registry.table.revisionOf(key) }];
    if (isNew) conditions.push({ key: GRACE_KEY, modRevision: 0 });
    if (retires) conditions.push({ key: retires.key, modRevision: retires.modRevision });
    const leaseId = isReserved ? 0n : await this.#grant();
    const puts = [{ key, value: formatLease(self, sinceMs), leaseId }];
    const spare = this.#spare;
    this.#spare = undefined;
    const isWritten = await registry.commit([
      { conditions, puts, deletes: retires ? [retires.key] : [] },
    ]);
    if (isWritten && isNew) this.claim = { ...subnets, sinceMs };
    if (!isWritten) this.#spare = spare;
  }

  async #grant(): Promise<bigint> {
    const { listedMs } = this.#parts.registry;
    if (
      this.#spare?.listedMs !== listedMs ||
      this.#now > this.#spare.grantedMs + this.#options.renewMs
    ) {
      const id = await this.#parts.ports.store.grant(LEASE_TTL_SECONDS);
      this.#spare = { id, listedMs, grantedMs: this.#now };
    }
    return this.#spare.id;
  }

  /** Gives the subnets up, unless that would strand containers. */
  async #yield({ rival, own }: Action<"yield">): Promise<boolean> {
    const { ports, problems, registry, host, withdraw } = this.#parts;
    const subnets = this.claim ?? own;
    if (subnets === undefined) return false;
    const named = describeSubnets(subnets);
    if (rival !== undefined) {
      problems.set("lease-missing", undefined);
      problems.set(
        "duplicate-owner",
        `this host uses ${named}, but the store gives ${describeSubnets(rival)} to ${rival.publicIp}; remove this host's containers, or release the other lease`,
      );
    }
    if (this.#options.isObserver || host.check.isInUse(host.state, subnets)) return true;
    await withdraw();
    if (!(await host.vacate(subnets))) return true;
    const reason = rival ? "another host has it" : "the configuration excludes it";
    ports.log.warn(`giving up ${named}, which no container uses: ${reason}`);
    this.claim = undefined;
    this.#published = undefined;
    if (own !== undefined) {
      const { key, modRevision } = own;
      await registry.commit([{ conditions: [{ key, modRevision }], deletes: [key] }]);
    }
    return false;
  }
}
