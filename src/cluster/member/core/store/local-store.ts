/**
 * A member's copy of the replicated state: the MVCC store, state machine, leases and alarms, with
 * the workers that commit and compact it. One object, because a snapshot replaces all of it.
 */
import { type AlarmSet, openAlarms } from "#alarm";
import {
  type ApplyOutcome,
  type ApplySettings,
  createMachine,
  DEFAULT_APPLY_SETTINGS,
  type Machine,
  type ReadTxnOutcome,
  readShortRange,
  type ResponseCheck,
  startReadTxn,
  startResponseCheck,
  startSelection,
} from "#apply";
import type { AppliedPoint, Backend, CommitInterval } from "#backend";
import {
  exponentialBounds,
  Histogram,
  type Key,
  REQUEST_BYTES_MAX,
  type Sliced,
  type SlicedTask,
  type Wait,
  withinBudget,
} from "#base";
import { UnresolvedMismatches, type EffectLog, type StateChain } from "#integrity";
import { type EtcdError, errors } from "#errors";
import { type Lessor, openLessor } from "#lease";
import {
  type CheckpointingStore,
  type HashOutcome,
  openStore,
  type RangeCursor,
  type RangeQuery,
} from "#mvcc";
import { type Clock, type Disk, type Logger, type Timers, yieldToLoop } from "#io";
import type { MaintenancePacer } from "#scheduler";
import type { RangeRequest, RangeResponse, RequestOp, TxnRequest } from "#wire";
import { AtomicEntryBackend } from "./atomic-entry-backend.ts";
import { CommitPacer } from "./commit-pacer.ts";
import { IndexCheckpointer } from "./index-checkpointer.ts";
import { BackendQuota } from "./backend-quota.ts";
import { CompactionWorker } from "./compaction-worker.ts";
import type { MemoryBudgets } from "../common/budgets.ts";
import { hashStore } from "./store-snapshot.ts";

/** Keys in the `local` table, which snapshots do not carry to other members. */
const REPLACEMENT_KEY = Buffer.from("cure");
const REBUILT_AT_KEY = Buffer.from("rebuilt-at");

/** V8 heap set aside for each lease, and for each key in a response. */
export const HEAP_BYTES_PER_OBJECT = 768;

/**
 * Limits on the memory for leases, as fractions of the budget that they share with the key index
 * and v2 keys. Leases may always use LEASE_SHARE of it. They may use more while total use is below
 * STATE_SHARE_FOR_LEASES. `holdfast health` warns before that point.
 */
const LEASE_SHARE = 0.25;
const STATE_SHARE_FOR_LEASES = 0.85;

/**
 * The fraction of removable deleted keys that counts toward the memory budget. These are the keys
 * in KeptTombstones that one more compaction would remove. If all of them counted, the first write
 * after an operator cleared NOSPACE would raise the alarm again. If none counted, the key index
 * could grow to twice its budget, and the member would refuse writes without an alarm.
 */
const REMOVABLE_KEYS_SHARE = 2 / 3;

export interface LocalStoreOptions {
  readonly directory: string;
  /** Called after a defragmentation, which replaces the store's file and may change its format. */
  readonly onRewritten?: () => Promise<void>;
  readonly settings: {
    readonly quotaBytes: number;
    readonly requestBytesMax?: number;
    readonly commitInterval: CommitInterval;
    readonly compactStepRecords: number;
    readonly compactRestMs: number;
    readonly heapLimitBytes?: number;
    readonly memory?: Pick<MemoryBudgets, "heap" | "response" | "state"> | undefined;
    readonly applySliceUnits?: number;
  };
  readonly maintenancePacer: MaintenancePacer;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

export interface StoreListener {
  /** Everything applied up to `point` is on stable storage. */
  durable(point: AppliedPoint): void;
  /** A commit or a compaction failed. */
  failed(error: Error): void;
}

export class LocalStore {
  /** The running digest of all applied entries' effects. */
  readonly chain: StateChain;
  /** The rows that the most recent entries wrote or deleted, for divergence reports. */
  readonly effects: EffectLog;
  /** Members whose digests contradict this state. */
  readonly unresolvedMismatches: UnresolvedMismatches;
  readonly backend: Backend;
  readonly store: CheckpointingStore;
  readonly lessor: Lessor;
  readonly alarmSet: AlarmSet;
  readonly machine: Machine;
  readonly quota: BackendQuota;
  readonly pacer: CommitPacer;
  readonly compactionWorker: CompactionWorker;
  readonly checkpointer: IndexCheckpointer;
  readonly defragBlockingSeconds = new Histogram(exponentialBounds(0.01, 2, 16));
  /** Most leases, and most keys in one response, that the V8 heap has space for. */
  readonly #objectsMax: number;
  readonly #options: LocalStoreOptions;
  readonly #atomic: AtomicEntryBackend;
  readonly #applySettings: ApplySettings;
  #listener: StoreListener | undefined;
  /** A failure from before `listen` was called. */
  #earlyFailure: Error | undefined;
  #defragmenting: Promise<void> | undefined;
  #isReplacementStore: boolean;
  /** Whether a client's HashKV has already been allowed to delay the current compaction. */
  #hasLetHash = false;

  /** Opens the store in `inner`, and takes ownership of it. */
  static async open(inner: Backend, options: LocalStoreOptions): Promise<LocalStore> {
    const backend = new AtomicEntryBackend(inner);
    const lessor = openLessor(backend);
    const { timers, disk, directory, logger } = options;
    const store = await openStore(backend, {
      yieldToLoop: () => yieldToLoop(timers),
      checkpoint: { disk, directory },
      logger,
      needsSize: true,
    });
    return new LocalStore(backend, store, lessor, options);
  }

  private constructor(
    backend: AtomicEntryBackend,
    store: CheckpointingStore,
    lessor: Lessor,
    options: LocalStoreOptions,
  ) {
    const { timers, clock, logger, settings } = options;
    const onFatal = (error: Error): void => this.#failed(error);
    this.#options = options;
    this.backend = backend;
    this.#atomic = backend;
    const { heapLimitBytes = Number.POSITIVE_INFINITY, memory } = settings;
    this.#objectsMax = Math.floor(
      withinBudget(heapLimitBytes, memory?.heap) / HEAP_BYTES_PER_OBJECT,
    );
    this.#applySettings = {
      ...DEFAULT_APPLY_SETTINGS,
      sliceUnits: settings.applySliceUnits ?? DEFAULT_APPLY_SETTINGS.sliceUnits,
      bytesMax: withinBudget(DEFAULT_APPLY_SETTINGS.bytesMax, memory?.response),
      recordsMax: this.#objectsMax,
    };
    this.#isReplacementStore = backend.get("local", REPLACEMENT_KEY) !== undefined;
    this.chain = backend.chain;
    this.effects = backend.effects;
    this.unresolvedMismatches = new UnresolvedMismatches(backend, () => void this.pacer.flush());
    this.store = store;
    this.lessor = lessor;
    this.alarmSet = openAlarms(backend);
    this.machine = createMachine({
      backend,
      store,
      lessor,
      alarms: this.alarmSet,
      settings: this.#applySettings,
    });
    backend.beforeCommit = () => {
      this.machine.lineage.save(backend);
      store.recordSizes.save(backend, store.currentRevision);
    };
    this.quota = new BackendQuota(backend, store, settings.quotaBytes);
    this.pacer = new CommitPacer({
      backend,
      interval: settings.commitInterval,
      isSoleVoter: () => this.machine.members().filter((row) => !row.isLearner).length === 1,
      timers,
      clock,
      onDurable: (point) => this.#listener?.durable(point),
      onFatal,
    });
    this.compactionWorker = new CompactionWorker({
      store,
      backend,
      flush: () => this.pacer.flush(),
      clock: options.clock,
      pacer: options.maintenancePacer,
      stepRecords: settings.compactStepRecords,
      restMs: settings.compactRestMs,
      onFatal,
      onFinished: () => {
        this.#hasLetHash = false;
        logger.info("finished scheduled compaction", {
          "compact-revision": store.compactRevision,
        });
      },
    });
    this.checkpointer = new IndexCheckpointer({ store, clock, timers, logger });
  }

  /**
   * Sets the listener. It is not a constructor option because the store opens before its member.
   */
  listen(listener: StoreListener): void {
    this.#listener = listener;
    const failure = this.#earlyFailure;
    if (failure !== undefined) this.#options.timers.soon(() => listener.failed(failure));
  }

  #failed(error: Error): void {
    if (this.#listener === undefined) this.#earlyFailure ??= error;
    else this.#listener.failed(error);
  }

  /**
   * Whether this store replaced a corrupt or diverged store, whose alarm may still be active. The
   * flag is persisted, so that a restart before the alarm is cleared does not replace the healthy
   * store again.
   */
  get isReplacementStore(): boolean {
    return this.#isReplacementStore;
  }

  set isReplacementStore(isReplacementStore: boolean) {
    if (isReplacementStore === this.#isReplacementStore) return;
    this.#isReplacementStore = isReplacementStore;
    if (isReplacementStore) {
      this.backend.put("local", REPLACEMENT_KEY, Buffer.from("1"));
      // Commit this flag now, since the member may restart before the next periodic commit.
      void this.pacer.flush();
    } else {
      this.backend.delete("local", REPLACEMENT_KEY);
    }
  }

  /**
   * If this store was rebuilt from the WAL, the commit index when the rebuild began; otherwise 0.
   */
  get rebuiltAtIndex(): number {
    return Number(this.backend.get("local", REBUILT_AT_KEY)?.toString() ?? 0);
  }

  /**
   * Stores the index without committing it. It reaches the disk in the same commit as the first
   * entries that are replayed from the WAL.
   */
  set rebuiltAtIndex(index: number) {
    this.backend.put("local", REBUILT_AT_KEY, Buffer.from(String(index)));
  }

  /** Settles when the partly applied entry is finished or abandoned; undefined if there is none. */
  get entryEnd(): Promise<void> | undefined {
    return this.#atomic.entryEnd;
  }

  /**
   * Applies the rest of a large entry in steps, with no backend commit in between. If the entry
   * does not finish, the store stops writing, and a restart applies the entry again from the log.
   */
  *atomically(entry: SlicedTask<ApplyOutcome>): Sliced<ApplyOutcome> {
    let outcome: ApplyOutcome | undefined;
    this.#atomic.holdCommits();
    try {
      while (outcome === undefined) {
        yield entry.wait;
        outcome = entry.step();
      }
      return outcome;
    } finally {
      if (outcome === undefined) this.abandon();
      else this.#atomic.releaseCommits();
    }
  }

  /** The memory of the key index, leases and v2 keys, which cannot be evicted. */
  get stateBytes(): number {
    return this.stateBytesWith(REMOVABLE_KEYS_SHARE);
  }

  /**
   * Like `stateBytes`, but the caller chooses which fraction to count of the deleted keys that the
   * next compaction would remove.
   */
  stateBytesWith(removableShare: number): number {
    const { store, lessor, machine } = this;
    const kept = store.keptTombstones;
    const share = store.currentRevision > store.compactRevision ? removableShare : 0;
    const indexBytes = store.stats.indexBytes - kept.indexBytes + Math.floor(kept.keyBytes * share);
    return indexBytes + lessor.size * HEAP_BYTES_PER_OBJECT + machine.v2.sizeBytes;
  }

  /**
   * Whether another lease fits in memory. Part of the budget is reserved for keys, so a client that
   * leaks leases makes only grants fail, instead of raising NOSPACE for all writes.
   */
  get hasLeaseCapacity(): boolean {
    const { size } = this.lessor;
    const budgetBytes = this.#options.settings.memory?.state;
    if (size >= this.#objectsMax) return false;
    if (budgetBytes === undefined) return true;
    const leaseBytes = size * HEAP_BYTES_PER_OBJECT;
    return (
      leaseBytes < budgetBytes * LEASE_SHARE ||
      this.stateBytes < budgetBytes * STATE_SHARE_FOR_LEASES
    );
  }

  /** The keys attached to `lease`; undefined if there are too many for one response. */
  leasedKeys(lease: bigint): Key[] | undefined {
    return this.store.leasedKeys(lease, this.#objectsMax);
  }

  prepareRange(request: RangeRequest): Wait {
    const { store } = this;
    if (request.rangeEnd !== "") return store.prepareCount(request);
    return store.isCold && !request.countOnly ? store.prefetchKeys([request]) : undefined;
  }

  range(request: RangeRequest): RangeResponse | EtcdError {
    return readShortRange(this.store, request);
  }

  openRange(query: RangeQuery): RangeCursor | EtcdError {
    const cursor = this.store.openRange(query);
    if (cursor === "compacted") return errors.Compacted;
    if (cursor === "future") return errors.FutureRev;
    return cursor;
  }

  select(
    request: RangeRequest,
    onHeld: (bytes: number) => void,
  ): ReadTxnOutcome | SlicedTask<ReadTxnOutcome> {
    return startSelection(this.store, request, { ...this.#applySettings, onHeld });
  }

  readTxn(request: TxnRequest): ReadTxnOutcome | SlicedTask<ReadTxnOutcome> {
    return startReadTxn(this.store, request, this.#applySettings);
  }

  checkResponse(write: RequestOp): ResponseCheck | SlicedTask<ResponseCheck> {
    const { requestBytesMax = REQUEST_BYTES_MAX } = this.#options.settings;
    return startResponseCheck(this.store, write, this.#applySettings, requestBytesMax);
  }

  /** The hash of all tables, as etcd's Hash (MA-05). */
  async hash(): Promise<number> {
    await this.pacer.flush();
    return hashStore(this.backend, this.#options.timers);
  }

  /**
   * Computes HashKV. A background caller passes `rest`, which is awaited between steps to throttle
   * the work. A client's call has no `rest`, and may first wait for a running compaction.
   */
  async hashKv(revision: number, rest?: () => Promise<void>): Promise<HashOutcome | EtcdError> {
    if (rest === undefined && this.store.isCompacting) {
      // Compaction waits for running hashes, so a stream of them could starve it. Let one hash
      // start during a compaction, and make later ones wait until the compaction ends.
      if (this.#hasLetHash) await this.compactionWorker.finished();
      else this.#hasLetHash = true;
    }
    const outcome = await this.store.hashKv(revision, rest);
    if (outcome === "compacted") return errors.Compacted;
    if (outcome === "future") return errors.FutureRev;
    return outcome;
  }

  defragment(): Promise<void> {
    this.#defragmenting ??= this.#defragment().finally(() => {
      this.#defragmenting = undefined;
    });
    return this.#defragmenting;
  }

  get isDefragmenting(): boolean {
    return this.#defragmenting !== undefined;
  }

  async #defragment(): Promise<void> {
    const before = this.backend.sizeBytes();
    await this.pacer.flush();
    const startMs = this.#options.clock.monotonicMs();
    // The view keeps the old file open until `onRewritten` has removed its last link. Only then can
    // the backend free its space gradually.
    const view = this.backend.openReadView();
    try {
      await this.backend.defragment();
      this.defragBlockingSeconds.observe((this.#options.clock.monotonicMs() - startMs) / 1_000);
      await this.#options.onRewritten?.();
    } finally {
      view.close();
    }
    const after = this.backend.sizeBytes();
    this.#options.logger.info("finished defragmenting", {
      "size-before-bytes": before.total,
      "size-after-bytes": after.total,
    });
  }

  /** Resolves when the deletions of all compactions are done and on disk (CP-02). */
  async compactionFinished(): Promise<void> {
    await this.compactionWorker.finished();
    await this.pacer.flush();
  }

  /** Flushes and closes the store. With `hasFailed`, closes it without flushing. */
  async close(hasFailed: boolean): Promise<void> {
    if (hasFailed) await this.retire();
    else {
      this.compactionWorker.close();
      await this.checkpointer.close();
      await this.pacer.close();
    }
    await this.backend.close();
  }

  /**
   * Stops all writes after an entry failed midway, so that a restart finds the state before that
   * entry. Reads continue until this store is replaced.
   */
  abandon(): void {
    this.backend.abandon();
    this.compactionWorker.close();
    void this.checkpointer.stop();
  }

  /**
   * Prepares for replacement: once this resolves, nothing more is written. Running reads continue
   * until `drop`.
   */
  async retire(): Promise<void> {
    this.compactionWorker.close();
    while (this.#atomic.entryEnd !== undefined) await this.#atomic.entryEnd;
    await this.checkpointer.stop();
    // Ignore a failed defragmentation here, because the caller of `defragment` gets the error.
    await this.#defragmenting?.catch(() => undefined);
    await this.pacer.stop();
  }

  /** Closes a store that has been replaced. */
  drop(): Promise<void> {
    return this.backend.close();
  }
}
