/**
 * This host's cached copy of the keys that describe the container network: the configuration and
 * all subnet leases. A watch keeps the copy current, and periodic checks detect a watch that has
 * stalled. If the store loses data, the configuration and the other hosts' leases are written back
 * from the copy.
 */
import {
  attempt,
  CONFIG_KEY,
  contains,
  type Epoch,
  EPOCH_KEY,
  FormatError,
  formatRestored,
  GRACE_KEY,
  type SubnetLease,
  LEASE_TTL_SECONDS,
  type SubnetListing,
  type NetworkConfig,
  parseNetworkConfig,
  StoreError,
  type StoreEvent,
  subnetsOverlap,
  SubnetTable,
  type Write,
} from "#subnet-store";
import { findDataLoss } from "./data-loss.ts";
import type { Ports } from "./ports.ts";
import type { Problems } from "./problems.ts";
import type { Cache } from "./state.ts";

export const PROBE_MS = 500;
/**
 * The cache is periodically compared with the store, to detect a stalled watch. The minimum
 * interval is this value times the number of keys, because each comparison scans all keys.
 */
const VERIFY_MS_PER_KEY = 30;
/** A watch that has not delivered a known change after this long is considered stalled. */
const DEAF_MS = 500;
/** Leases restored per transaction. It is below etcd's default limit of 128 operations. */
const RESTORE_BATCH = 50;
/**
 * The maximum random delay before this host restores lost leases, so that the hosts do not all
 * write at once. The host that noticed the loss first does not wait.
 */
const RESTORE_JITTER_MS = 1_000;
/** The limit on full reads of the store in one sync. Beyond it, the sync fails and is retried. */
const LISTINGS_MAX = 5;

export class SubnetRegistry {
  table: SubnetTable;
  /** The last valid configuration. */
  config: NetworkConfig | undefined;
  /** Why the configuration in the store is not valid. */
  configError: string | undefined;
  /** A counter that grows with each change, so that readers can skip work while it is unchanged. */
  version = 0;
  /** When all keys were last read from the store, by the monotonic clock. */
  listedMs = 0;
  /**
   * The last time at which the store was reachable, with no recovery from a data loss under way.
   */
  settledMs = -Infinity;
  readonly #ports: Ports;
  readonly #problems: Problems;
  readonly #graceSeconds: number;
  readonly #onChange: () => void;
  #epoch: Epoch | undefined;
  #unrestored: Map<string, SubnetLease>;
  /** The cached result of `leases`, so that readers get the same array until something changes. */
  #leases: readonly SubnetLease[] | undefined;
  #watch: { cancel(): void } | undefined;
  #isLive = false;
  #ownEpochId: string | undefined;
  #writtenRevision = 0;
  /** The revision at which all cached keys were last verified to match the store. */
  #verifiedRevision = 0;
  #probeDueMs = 0;
  #verifyDueMs = 0;
  #restoreDueMs = 0;
  /** Set while the cached keys are known to be behind the store. */
  #behind: { readonly version: number; readonly sinceMs: number } | undefined;

  constructor(
    ports: Ports,
    problems: Problems,
    cache: Cache,
    graceSeconds: number,
    onChange: () => void,
  ) {
    this.#ports = ports;
    this.#problems = problems;
    this.#graceSeconds = graceSeconds;
    this.#onChange = onChange;
    this.table = new SubnetTable({ revision: cache.revision, entries: cache.leases });
    this.config = cache.config;
    this.#epoch = cache.epoch;
    this.#unrestored = new Map(cache.unrestored.map((lease) => [lease.key, lease]));
  }

  get cache(): Cache {
    return {
      config: this.config,
      epoch: this.#epoch,
      revision: this.table.revision,
      leases: [...this.table.leases.values()],
      unrestored: [...this.#unrestored.values()],
    };
  }

  /** The leases to route to: those in the store, plus cached ones that the store has lost. */
  get leases(): readonly SubnetLease[] {
    if (this.#leases !== undefined) return this.#leases;
    const stored = [...this.table.leases.values()].filter(({ key }) => !this.#unrestored.has(key));
    this.#leases = [...stored, ...this.#unrestored.values()];
    return this.#leases;
  }

  get epochId(): string | undefined {
    return this.#epoch?.id;
  }

  get isRecovering(): boolean {
    return this.table.isInGrace || this.#unrestored.size > 0;
  }

  /** Whether the cached keys are safe to act on: they are watched, and include our own writes. */
  get isCurrent(): boolean {
    return this.#watch !== undefined && this.table.revision >= this.#writtenRevision;
  }

  /** Brings the cached keys up to date if they may be stale. Rejects if the store is down. */
  async sync(): Promise<void> {
    if (this.#watch !== undefined && this.#now >= this.#probeDueMs) await this.#probe();
    for (let count = 0; this.#watch === undefined; count += 1) {
      if (count === LISTINGS_MAX) throw new StoreError("the store's epoch keeps changing");
      await this.#load(await this.#ports.store.list());
    }
    if (this.config !== undefined && this.isCurrent && !this.table.entries.has(CONFIG_KEY)) {
      await this.commit([this.#configWrite(this.config)]);
    }
  }

  /** Stops watching; the next `sync` lists the store again. */
  disconnect(): void {
    this.#watch?.cancel();
    this.#watch = undefined;
  }

  /**
   * Commits the writes, on condition that the epoch key is unchanged, meaning that the store has
   * not lost data since it was read. Resolves to whether any write was applied.
   */
  async commit(writes: readonly Write[]): Promise<boolean> {
    const sameEpoch = { key: EPOCH_KEY, value: this.table.entries.get(EPOCH_KEY)?.value ?? "" };
    const revision = await this.#ports.store.commit(
      writes.map((write) => ({ ...write, conditions: [sameEpoch, ...write.conditions] })),
    );
    this.#writtenRevision = Math.max(this.#writtenRevision, revision ?? 0);
    return revision !== undefined;
  }

  /**
   * After a data loss, writes the other hosts' leases from the cache back to the store. It skips
   * `ownKey`, this host's lease, which LeaseHolder writes.
   */
  async restorePeers(ownKey: string | undefined): Promise<void> {
    if (!this.isCurrent || this.#now < this.#restoreDueMs) return;
    const writes = [...this.#unrestored.values()]
      .filter(({ key }) => key !== ownKey)
      .map((lease) => ({ lease, modRevision: this.table.revisionOf(lease.key) }));
    if (writes.length === 0) return;
    this.#restoreDueMs = this.#now + PROBE_MS;
    const expiring = await this.#ports.store.grant(LEASE_TTL_SECONDS);
    for (let start = 0; start < writes.length; start += RESTORE_BATCH) {
      await this.commit(
        writes.slice(start, start + RESTORE_BATCH).map(({ lease, modRevision }) => {
          const { key } = lease;
          const leaseId = lease.leaseId === 0n ? 0n : expiring;
          const put = { key, value: formatRestored(lease), leaseId };
          return { conditions: [{ key, modRevision }], puts: [put] };
        }),
      );
    }
    this.#ports.log.info("restored leases from the cache", { count: writes.length });
  }

  get #now(): number {
    return this.#ports.clock.monotonicMs();
  }

  #configWrite({ text }: NetworkConfig): Write {
    this.#ports.log.info("restoring the network configuration from the cache");
    const put = { key: CONFIG_KEY, value: text, leaseId: 0n };
    return { conditions: [{ key: CONFIG_KEY, modRevision: 0 }], puts: [put] };
  }

  async #probe(): Promise<void> {
    const { table, version } = this;
    const { revision } = table;
    const startMs = this.#now;
    this.#probeDueMs = startMs + PROBE_MS;
    const probe = await this.#ports.store.list(EPOCH_KEY);
    const isSameEpoch = probe.entries[0]?.value === table.entries.get(EPOCH_KEY)?.value;
    if (!isSameEpoch || probe.revision < revision) return this.disconnect();
    if (this.#behind?.version !== this.version) this.#behind = undefined;
    if (this.#behind !== undefined) {
      if (this.#now - this.#behind.sinceMs < DEAF_MS) return;
      this.#problems.set("watch-deaf", "the watch missed changes in the store; listing it again");
      return this.disconnect();
    }
    const isDue = probe.revision > this.#verifiedRevision && startMs >= this.#verifyDueMs;
    if (isDue && version === this.version) {
      this.#verifyDueMs = startMs + table.entries.size * VERIFY_MS_PER_KEY;
      if (!(await this.#ports.store.isUnchanged(revision, table.entries.size))) {
        this.#behind = { version, sinceMs: startMs };
        return;
      }
      this.#verifiedRevision = probe.revision;
      if (version === this.version) table.revision = probe.revision;
    }
    if (!this.isRecovering) this.settledMs = startMs;
  }

  /**
   * Replaces the cache with `listing`, a full read of the store, and starts watching for changes.
   * If the listing shows that the store has lost data, keeps the cache and starts recovery instead.
   */
  async #load(listing: SubnetListing): Promise<void> {
    const table = new SubnetTable(listing);
    const seen = { table, incarnation: listing.incarnation, isCacheLive: this.#isLive };
    const loss = await findDataLoss(this.#ports.store, this.cache, seen);
    if (loss !== undefined) return await this.#beginEpoch(table, listing.incarnation, loss);
    const { epoch } = table;
    if (this.#epoch !== undefined && epoch?.id !== this.#epoch.id) {
      if (!this.#problems.has("store-reset")) {
        this.#problems.set("store-reset", "the store lost data, as another host has noticed");
      }
      // Restore cached leases only right after a data loss. Later, a missing lease may have been
      // released on purpose.
      const isOwnEpoch = epoch?.id === this.#ownEpochId;
      const lost = isOwnEpoch || table.isInGrace ? this.leases : [];
      this.#unrestored = new Map(lost.map((lease) => [lease.key, lease]));
      const jitterMs = this.#ports.entropy.bytes(2).readUInt16BE() % RESTORE_JITTER_MS;
      this.#restoreDueMs = this.#now + (isOwnEpoch ? 0 : jitterMs);
    }
    this.table = table;
    this.#epoch = epoch;
    this.#isLive = true;
    this.#writtenRevision = 0;
    this.#verifiedRevision = table.revision;
    this.#behind = undefined;
    this.listedMs = this.#now;
    this.#problems.set("watch-deaf", undefined);
    this.#watch = this.#ports.store.watch(listing, {
      events: (events) => this.#apply(events),
      ended: (reason) => {
        this.#ports.log.info("the watch ended; listing the store again", { reason });
        this.disconnect();
      },
    });
    this.#changed();
  }

  async #beginEpoch(
    table: SubnetTable,
    incarnation: string | undefined,
    loss: string,
  ): Promise<void> {
    const { store, entropy, log } = this.#ports;
    const known = this.#epoch;
    if (known === undefined) log.info(`starting a new epoch: ${loss}`);
    else this.#problems.set("store-reset", `the store lost data: ${loss}`);
    const generation = known ? Math.max(known.generation, table.epoch?.generation ?? 0) + 1 : 0;
    const epoch: Epoch = { id: entropy.bytes(16).toString("hex"), generation, incarnation };
    this.#ownEpochId = epoch.id;
    const puts = [{ key: EPOCH_KEY, value: JSON.stringify(epoch), leaseId: 0n }];
    if (this.#graceSeconds > 0 && !table.isInGrace) {
      puts.push({ key: GRACE_KEY, value: loss, leaseId: await store.grant(this.#graceSeconds) });
    }
    const conditions = [{ key: EPOCH_KEY, modRevision: table.revisionOf(EPOCH_KEY) }];
    await store.commit([{ conditions, puts }]);
  }

  #apply(events: readonly StoreEvent[]): void {
    if (events.some(({ key }) => key === EPOCH_KEY)) {
      // A change to the epoch key signals a data loss, such as the deletion of the whole prefix.
      // Stop watching without applying the events, so that the cache still has the keys to restore.
      this.disconnect();
      this.#onChange();
      return;
    }
    for (const event of events) this.table.apply(event);
    this.#changed();
  }

  #changed(): void {
    this.version += 1;
    this.#leases = undefined;
    this.#readConfig();
    for (const lease of this.#unrestored.values()) {
      if (!this.#needsRestoring(lease)) this.#unrestored.delete(lease.key);
    }
    if (!this.isRecovering) this.#problems.set("store-reset", undefined);
    this.#onChange();
  }

  #readConfig(): void {
    const text = this.table.entries.get(CONFIG_KEY)?.value;
    this.configError = undefined;
    if (text === undefined || text === this.config?.text) return;
    const config = attempt(() => parseNetworkConfig(text));
    if (config instanceof FormatError) this.configError = config.message;
    else this.config = config;
  }

  #needsRestoring(lease: SubnetLease): boolean {
    const { table, config } = this;
    if (config === undefined || !contains(config.v4.network, lease.v4)) return false;
    const stored = table.leases.get(lease.key);
    if (stored !== undefined) return table.isSuperseded(stored, lease.sinceMs);
    if (table.malformed.has(lease.key)) return false;
    return ![...table.leases.values()].some((other) => subnetsOverlap(other, lease));
  }
}
