/** etcd in memory: revisions, history, leases and watches, with its behavior after a data loss. */
import {
  type SubnetEntry,
  type SubnetListing,
  type Store,
  StoreError,
  type StoreEvent,
  type WatchHandler,
  type Write,
} from "#subnet-store";
import type { ManualTime } from "#fakes";

/** What a snapshot holds. */
export interface Data {
  revision: number;
  compactedRevision: number;
  entries: Map<string, SubnetEntry>;
  history: StoreEvent[];
  leases: Map<bigint, { ttlSeconds: number; expiresMs: number }>;
}

interface Watcher {
  nextRevision: number;
  readonly incarnation: string | undefined;
  readonly handler: WatchHandler;
  readonly link: Link;
}

/** One client's connection. */
export interface Link {
  /** Runs `action` after a network delay, unless the client has died. */
  later(action: () => void): void;
  isCut: boolean;
  isDeaf: boolean;
  isOpen?: boolean;
  /** The connection is dead: it was opened from an address that the host no longer has. */
  isStale?: boolean;
}

function empty(): Data {
  return { revision: 1, compactedRevision: 0, entries: new Map(), history: [], leases: new Map() };
}

export class SimulatedStore {
  data = empty();
  isUp = true;
  /** Whether watches report a data loss, as Holdfast's do. etcd's go silent instead. */
  readonly #reportsIncarnation: boolean;
  readonly #time: ManualTime;
  readonly #watchers = new Set<Watcher>();
  #incarnation = 1;
  #nextLeaseId = 1n;
  /** Sees every write before it is applied. */
  onPut: (before: SubnetEntry | undefined, after: SubnetEntry) => void = () => undefined;

  constructor(time: ManualTime, reportsIncarnation: boolean) {
    this.#time = time;
    this.#reportsIncarnation = reportsIncarnation;
    time.every(500, () => this.expire());
  }

  get incarnation(): string | undefined {
    return this.#reportsIncarnation ? String(this.#incarnation) : undefined;
  }

  /** Wipes the store, or restores a snapshot. */
  replaceData(data = empty()): void {
    this.data = structuredClone(data);
    this.#incarnation += 1;
  }

  /** A restart gives every lease its full time again. */
  start(): void {
    this.isUp = true;
    for (const id of this.data.leases.keys()) this.#renew(id);
    this.#notify();
  }

  /** Moves all lease deadlines `byMs` closer, and expires the leases that are due. */
  expire(byMs = 0): void {
    if (!this.isUp) return;
    for (const [id, lease] of this.data.leases) {
      lease.expiresMs -= byMs;
      if (lease.expiresMs > this.#time.monotonicMs()) continue;
      this.data.leases.delete(id);
      const keys = [...this.data.entries.values()].filter(({ leaseId }) => leaseId === id);
      this.commit([{ conditions: [], deletes: keys.map(({ key }) => key) }]);
    }
  }

  put(key: string, value: string, leaseId = 0n): void {
    this.commit([{ conditions: [], puts: [{ key, value, leaseId }] }]);
  }

  delete(...keys: string[]): void {
    this.commit([{ conditions: [], deletes: keys }]);
  }

  grant(ttlSeconds: number): bigint {
    const id = this.#nextLeaseId++;
    this.data.leases.set(id, { ttlSeconds, expiresMs: 0 });
    this.#renew(id);
    return id;
  }

  commit(writes: readonly Write[]): number | undefined {
    const { entries, leases, history } = this.data;
    const applied = writes.filter(({ conditions }) =>
      conditions.every((one) => {
        const entry = entries.get(one.key);
        return "value" in one
          ? entry?.value === one.value
          : (entry?.modRevision ?? 0) === one.modRevision;
      }),
    );
    const puts = applied.flatMap((write) => write.puts ?? []);
    if (puts.some(({ leaseId }) => leaseId !== 0n && !leases.has(leaseId))) {
      throw new StoreError("requested lease not found");
    }
    const revision = this.data.revision + 1;
    for (const put of puts) {
      const before = entries.get(put.key);
      const entry = {
        ...put,
        createRevision: before?.createRevision ?? revision,
        modRevision: revision,
      };
      this.onPut(before, entry);
      entries.set(put.key, entry);
      history.push({ key: put.key, revision, entry });
    }
    for (const key of applied.flatMap((write) => write.deletes ?? [])) {
      if (entries.delete(key)) history.push({ key, revision, entry: undefined });
    }
    if (history.at(-1)?.revision === revision) this.data.revision = revision;
    this.#notify();
    return applied.length > 0 ? this.data.revision : undefined;
  }

  #renew(id: bigint): boolean {
    const lease = this.data.leases.get(id);
    if (lease) lease.expiresMs = this.#time.monotonicMs() + lease.ttlSeconds * 1000;
    return lease !== undefined;
  }

  #notify(): void {
    for (const watcher of this.#watchers) watcher.link.later(() => this.#deliver(watcher));
  }

  #deliver(watcher: Watcher): void {
    const { link, handler, nextRevision } = watcher;
    if (!this.isUp || link.isCut || link.isStale || link.isDeaf || !this.#watchers.has(watcher))
      return;
    if (watcher.incarnation !== this.incarnation || nextRevision <= this.data.compactedRevision) {
      this.#watchers.delete(watcher);
      return handler.ended("the history is gone");
    }
    if (nextRevision > this.data.revision) return;
    const { history } = this.data;
    const events = history.slice(
      history.findLastIndex(({ revision }) => revision < nextRevision) + 1,
    );
    watcher.nextRevision = this.data.revision + 1;
    if (events.length > 0) handler.events(events);
  }

  /** Request and response each take time, and either can be lost to an outage. */
  #call<T>(link: Link, serve: () => T): Promise<T> {
    link.isOpen = true;
    return new Promise((resolve, reject) => {
      const isDown = (): boolean => !this.isUp || link.isCut || link.isStale === true;
      link.later(() => {
        try {
          if (isDown()) throw new StoreError("connection refused");
          const result = serve();
          link.later(() =>
            isDown() ? reject(new StoreError("connection reset")) : resolve(result),
          );
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  #list(key: string | undefined): SubnetListing {
    const { revision, entries } = this.data;
    const found = key === undefined ? [...entries.values()] : [entries.get(key) ?? []].flat();
    return { revision, incarnation: this.incarnation, entries: found };
  }

  connect(link: Link): Store {
    return {
      list: (key) => this.#call(link, () => this.#list(key)),
      readAt: (key, revision) =>
        this.#call(link, () => {
          if (revision < this.data.compactedRevision) return "compacted";
          return this.data.history.findLast((one) => one.key === key && one.revision <= revision)
            ?.entry;
        }),
      isUnchanged: (revision, count) =>
        this.#call(link, () => {
          const all = [...this.data.entries.values()];
          return all.length === count && all.every(({ modRevision }) => modRevision <= revision);
        }),
      commit: (writes) => this.#call(link, () => this.commit(writes)),
      grant: (ttlSeconds) => this.#call(link, () => this.grant(ttlSeconds)),
      renew: (id) => this.#call(link, () => this.#renew(id)),
      reconnect: () => void (link.isOpen = link.isStale = false),
      watch: ({ revision, incarnation }, handler) => {
        const watcher = { nextRevision: revision + 1, incarnation, handler, link };
        link.isDeaf = false;
        this.#watchers.add(watcher);
        link.later(() => this.#deliver(watcher));
        return { cancel: () => void this.#watchers.delete(watcher) };
      },
    };
  }
}
