/**
 * Acquires and renews this host's subnet lease. ownership.ts decides what to do, and this file
 * makes the changes in the store.
 */
import {
  type Condition,
  describeSubnets,
  formatLease,
  GRACE_KEY,
  isSameOwner,
  type SubnetLease,
  LEASE_TTL_SECONDS,
  leaseKey,
  type NetworkConfig,
  type Owner,
  type Subnets,
  subnetsOverlap,
} from "#subnet-store";
import { subnetsOfContainers, subnetsOfDevices } from "../kernel/containers.ts";
import type { Host } from "./host.ts";
import { OwnerCheck } from "./owner-check.ts";
import { type Decision, decide, findAddressTwin, findMacHolder, isInherited } from "./ownership.ts";
import type { Ports } from "./ports.ts";
import { type Problems, summarize } from "./problems.ts";
import type { SubnetRegistry } from "./registry.ts";
import type { Claim } from "./state.ts";

/**
 * A new host waits this long before it allocates a subnet. If the store was restored from a
 * snapshot, the running hosts need this time to notice and to suspend new allocations.
 */
const SETTLE_MS = 2_000;

export interface HolderOptions {
  readonly renewMs: number;
  readonly graceSeconds: number;
  /**
   * Whether flanneld owns the lease. If so, this process writes the lease only when it is missing.
   */
  readonly isObserver: boolean;
}

export interface HolderParts {
  readonly ports: Ports;
  readonly problems: Problems;
  readonly registry: SubnetRegistry;
  readonly host: Host;
  /** Whether the store's IP addresses are resolved. A new subnet must not overlap them. */
  readonly knowsStore: () => boolean;
  /** Stops setting the host up for its subnets. Resolves when nothing writes subnet.env anymore. */
  readonly withdraw: () => Promise<void>;
}

type Action<Name> = Extract<Decision, { action: Name }>;

export class LeaseHolder {
  claim: Claim | undefined;
  readonly #parts: HolderParts;
  readonly #options: HolderOptions;
  readonly #ownerCheck: OwnerCheck;
  /** True while checking whether another running host, such as a clone, holds this host's lease. */
  #isVerifying = false;
  #preferred: Subnets | undefined;
  #published: Owner | undefined;
  /** The lease record that this process sent last, until it has been read back from the store. */
  #sent:
    | (Pick<SubnetLease, "key" | "publicIp" | "hostId"> & { readonly sinceMs: number })
    | undefined;
  /** An unused etcd lease, left from a write that lost a race. The next write reuses it. */
  #spare:
    | { readonly id: bigint; readonly listedMs: number; readonly grantedMs: number }
    | undefined;
  #renewal = { leaseId: 0n, dueMs: 0 };
  #isWaitLogged = false;

  constructor(parts: HolderParts, options: HolderOptions, claim: Claim | undefined) {
    this.#parts = parts;
    this.#options = options;
    this.claim = claim;
    this.#ownerCheck = new OwnerCheck(parts.ports, parts.registry);
  }

  /**
   * The key of this host's lease, which it writes again after a data loss. Undefined if it has no
   * subnets, or if its saved state seems to have been copied from another machine.
   */
  get ownKey(): string | undefined {
    return this.claim && !this.#isInherited ? leaseKey(this.claim) : undefined;
  }

  /**
   * Whether the host may use the subnets in its saved state while the store is down. If it might be
   * a clone of another host, it may do so only if its containers already use them.
   */
  get isUsableOffline(): boolean {
    const { host } = this.#parts;
    const { claim } = this;
    if (claim === undefined || host.isInUse(claim)) return true;
    return !this.#isVerifying && !(this.#isInherited && claim.publicIp !== host.underlay.publicIp);
  }

  get #isInherited(): boolean {
    const { underlay, uplink } = this.#parts.host;
    const self = { publicIp: underlay.publicIp, hostId: uplink.hostId };
    return !this.#options.isObserver && this.claim !== undefined && isInherited(this.claim, self);
  }

  /** Picks the subnets to ask for: those that containers use, else those in the saved state. */
  discover(config: NetworkConfig, fromSubnetFile: Subnets | undefined): void {
    const { host, ports } = this.#parts;
    const saved = this.claim;
    if (saved !== undefined && host.isInUse(saved)) return;
    const inUse = subnetsOfContainers(host.state, config, host.roles);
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

  /** Acquires or renews the lease. Resolves to whether to set the host up for its subnets. */
  async step(config: NetworkConfig): Promise<boolean> {
    const { ports, problems, registry, host } = this.#parts;
    this.#claimSentRecord();
    const { claim } = this;
    const self = this.#identify(config);
    const isInUse = claim !== undefined && (this.#options.isObserver || host.isInUse(claim));
    const settleMs = this.#options.graceSeconds > 0 ? SETTLE_MS : 0;
    const decision = decide({
      config,
      table: registry.table,
      self,
      claim,
      preferred: this.#preferred,
      isInUse,
      isHeld: this.#published !== undefined,
      ownerOf: (lease) => this.#ownerCheck.stateOf(lease),
      hostNetworks: (own) => host.networks(config, own),
      isPublished: this.#published !== undefined && isSameOwner(this.#published, self),
      mayAllocate:
        !registry.isRecovering &&
        this.#now >= registry.listedMs + settleMs &&
        this.#parts.knowsStore(),
      random: claim === undefined || config.v6 ? ports.entropy.bytes(8).readBigUInt64BE() : 0n,
    });
    if (decision.action !== "yield") problems.set("duplicate-owner", undefined);
    if (decision.action !== "keep")
      this.#reportTwin(decision.action === "blocked" ? decision.twin : undefined);
    problems.set(
      "out-of-subnets",
      decision.action === "exhausted" ? this.#explainExhaustion(config) : undefined,
    );
    this.#isVerifying = decision.action === "verify";
    switch (decision.action) {
      case "keep":
        return await this.#keep(decision.lease, self);
      case "publish":
        if (this.#options.isObserver && decision.own) return await this.#keep(decision.own, self);
        await this.#publish(decision, self);
        return false;
      case "verify": {
        const { publicIp, hostId } = decision.lease;
        // Decide whether to ping the address in the lease to find out if its owner is running. Do
        // not ping while local containers use the subnet. An unrelated machine may have that
        // address by now, and its reply would cost the containers their subnet.
        const asksNetwork =
          !isInUse &&
          hostId !== self.hostId &&
          publicIp !== self.publicIp &&
          !host.hasAddress(publicIp);
        await this.#ownerCheck.advance(decision.lease, asksNetwork);
        return isInUse;
      }
      case "yield":
        return await this.#yield(decision);
      case "wait":
        if (registry.isRecovering && !this.#isWaitLogged) {
          this.#isWaitLogged = true;
          ports.log.info(
            "waiting for the grace period to end, so that existing hosts can reclaim their subnets",
          );
        }
        return isInUse;
      case "blocked":
      case "exhausted":
        return false;
    }
  }

  /**
   * Copies the public IP, host ID and start time of the last lease record sent into `claim`, once
   * that record appears in the store. Otherwise, if this host's address and hardware have changed
   * since the write, it would mistake the record for another host's.
   */
  #claimSentRecord(): void {
    if (this.#sent === undefined || this.claim === undefined) return;
    const { key, publicIp, hostId, sinceMs } = this.#sent;
    const lease = this.#parts.registry.table.leases.get(key);
    if (lease?.publicIp !== publicIp || lease.hostId !== hostId || lease.sinceMs !== sinceMs)
      return;
    this.#sent = undefined;
    if (subnetsOverlap(lease, this.claim))
      this.claim = { ...this.claim, publicIp, hostId, sinceMs };
  }

  /** This host's fields for its lease record, with MAC addresses that no other host has. */
  #identify(config: NetworkConfig): Owner {
    const { ports, registry, host } = this.#parts;
    const self = host.identify(config);
    const holder = findMacHolder(registry.table, self, this.claim);
    if (holder === undefined || this.#options.isObserver) return self;
    ports.log.warn(`${holder.publicIp} has the same VXLAN MAC address; taking a new one`);
    host.renewMacs();
    return host.identify(config);
  }

  #explainExhaustion(config: NetworkConfig): string {
    const names = this.#parts.host.networks(config, undefined).map(({ name }) => name);
    const head = `out of subnets in ${config.v4.network.text}`;
    return names.length === 0
      ? `${head}; release one or enlarge the network`
      : `${head} that do not overlap ${summarize(names)}; ` +
          'choose another Network, or see "holdfast subnet reserve"';
  }

  #reportTwin(twin: SubnetLease | undefined): void {
    this.#parts.problems.set(
      "duplicate-address",
      twin &&
        `another running host, which holds ${describeSubnets(twin)}, also has the public ` +
          `address ${twin.publicIp}; give each host an address of its own ` +
          "with --iface or --public-ip",
    );
  }

  /** Reports a problem if another running host has an older lease with the same public address. */
  async #checkAddress(own: SubnetLease): Promise<void> {
    const check = this.#ownerCheck;
    const twin = findAddressTwin(this.#parts.registry.table, own);
    if (twin === undefined) check.forget();
    else if (check.stateOf(twin) === "unknown") await check.advance(twin, false);
    this.#reportTwin(twin && check.stateOf(twin) === "running" ? twin : undefined);
  }

  get #now(): number {
    return this.#parts.ports.clock.monotonicMs();
  }

  async #keep(lease: SubnetLease, self: Owner): Promise<true> {
    const { ports, problems, registry } = this.#parts;
    const { v4, v6, publicIp, hostId, sinceMs, leaseId } = lease;
    problems.set(
      "lease-missing",
      publicIp === self.publicIp
        ? undefined
        : `the lease names ${publicIp}, but this host now has ${self.publicIp}; restart flanneld`,
    );
    const reservedIn = leaseId === 0n ? registry.epochId : undefined;
    const before = this.claim;
    const isSameKey = before !== undefined && leaseKey(before) === lease.key;
    if (
      !isSameKey ||
      before.sinceMs !== sinceMs ||
      before.reservedIn !== reservedIn ||
      before.publicIp !== publicIp ||
      before.hostId !== hostId
    ) {
      this.claim = { v4, v6, publicIp, hostId, sinceMs, reservedIn, renewedMs: before?.renewedMs };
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
      this.claim = { v4, v6, publicIp, hostId, sinceMs, renewedMs: ports.clock.wallMs() };
    }
    await this.#checkAddress(lease);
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
    // A reservation is a record without an etcd lease, so it never expires. If this host's
    // reservation is missing, restore it only after a data loss. Otherwise an operator released it
    // on purpose.
    const isReserved = own
      ? own.leaseId === 0n
      : claim?.reservedIn !== undefined && claim.reservedIn !== registry.epochId;
    const isUnchanged = own ? isSameOwner(own, self) : claim?.publicIp === self.publicIp;
    const earlierMs = isUnchanged ? (own?.sinceMs ?? claim?.sinceMs) : undefined;
    const sinceMs =
      earlierMs ?? Math.max(Math.floor(ports.clock.wallMs()), (replaces?.sinceMs ?? 0) + 1);
    // Compare with the key's current revision, so that an unparsable record is overwritten too.
    const conditions: Condition[] = [{ key, modRevision: registry.table.revisionOf(key) }];
    if (isNew) conditions.push({ key: GRACE_KEY, modRevision: 0 });
    if (retires) conditions.push({ key: retires.key, modRevision: retires.modRevision });
    const leaseId = isReserved ? 0n : await this.#grant();
    const puts = [{ key, value: formatLease(self, sinceMs), leaseId }];
    const spare = this.#spare;
    this.#spare = undefined;
    this.#sent = { key, publicIp: self.publicIp, hostId: self.hostId, sinceMs };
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

  /**
   * Releases this host's subnets, unless containers still use them. Resolves to true if the host
   * keeps them.
   */
  async #yield({ rival, own }: Action<"yield">): Promise<boolean> {
    const { ports, problems, registry, host, withdraw } = this.#parts;
    const subnets = this.claim ?? own;
    if (subnets === undefined) return false;
    const named = describeSubnets(subnets);
    const isTwin = rival !== undefined && this.#ownerCheck.stateOf(rival) === "running";
    if (rival !== undefined) {
      const isSameAddress = rival.publicIp === host.underlay.publicIp;
      const advice = isSameAddress
        ? "that is another host with the same address: " +
          "set --iface or --public-ip, and remove this host's containers"
        : isTwin || this.#isInherited
          ? "this host seems to be a clone: remove its containers, " +
            "and leave --state-dir out of images"
          : "remove this host's containers, or release the other lease";
      problems.set("lease-missing", undefined);
      problems.set(
        "duplicate-owner",
        `this host uses ${named}, but the store gives ${describeSubnets(rival)} ` +
          `to ${rival.publicIp}; ${advice}`,
      );
    }
    if (this.#options.isObserver || host.isInUse(subnets)) return true;
    await withdraw();
    if (!(await host.vacate(subnets))) return true;
    const reason = rival
      ? "another host has it"
      : "the configuration or a network of this host excludes it";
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
