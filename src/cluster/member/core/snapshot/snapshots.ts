/**
 * Sends a snapshot of the store to a follower that is too far behind or corrupt, and installs
 * snapshots that this member receives (Ongaro's thesis 5.1; RA-05, PE-04).
 *
 * A received snapshot is first imported into a second store, next to the current store, and only
 * then passed to Raft. If Raft accepts it, installing it takes just a WAL record and two renames.
 */
import { correctAfterEtcd } from "#apply";
import { type AppliedPoint, type Backend, META_DIGEST } from "#backend";
import { assert, codeOf, errorText, exponentialBounds, Histogram } from "#base";
import {
  type DataDirectory,
  encodeV2Store,
  importStore,
  installStore,
  membershipIn,
  openBboltSnapshot,
  openSnapshotForEtcd,
  openNativeSnapshot,
  type SnapshotInbox,
  type SnapshotName,
  takeStore,
  WORKING_BYTES,
} from "#datadir";
import type { TimelineReport } from "#integrity";
import { type Clock, type Disk, DiskTooFull, type Logger, type Timers, yieldToLoop } from "#io";
import type { Permit } from "#lineage";
import type { PeerNetwork, SnapshotArrival, SnapshotFormat, SnapshotSource } from "#peer-api";
import type { MaintenancePacer } from "#scheduler";
import type { Wal } from "#wal";
import {
  type ConfState,
  decodeStateDigest,
  emptyRaftMessage,
  type Message,
  MessageType,
  type Snapshot,
  type SnapshotMetadata,
} from "#wire";
import { OLD_STORE_KEPT_MS } from "../common/limits.ts";
import type { LocalStore } from "../store/local-store.ts";
import { pacedSnapshot } from "./paced-snapshot.ts";
import { type DamageReporter, reportingDamage } from "./report-damage.ts";
import type { LogReleaser, SentSnapshot } from "../log/log-releaser.ts";
import type { Driver } from "../replication/driver.ts";
import type { StateRef } from "../store/state-ref.ts";
import type { RaftStorage } from "../log/raft-storage.ts";
import type { RaftStatus } from "../replication/raft-status.ts";
import type { ConfStates } from "../log/conf-states.ts";
import type { ReadyLoop } from "../replication/ready-loop.ts";
import type { Repair } from "../repair/repair.ts";
import type { StateRepair } from "../repair/state-repair.ts";

/** Marks a MsgSnap that replaces only the store, and leaves the log alone. */
const RESYNC = Buffer.from("resync", "latin1");

/** How long a snapshot that did not fit is reported, unless one succeeds. */
const SHORTAGE_SHOWN_MS = 120_000;

class StoreNotWanted extends Error {
  constructor() {
    super("snapshot rejected: this member does not need a repair");
  }
}

export interface SnapshotsOptions extends DamageReporter {
  readonly id: bigint;
  readonly state: Pick<StateRef, "current" | "replace">;
  readonly driver: Pick<Driver, "snapshotSent">;
  readonly raft: Pick<RaftStatus, "committed" | "isInstalling" | "term">;
  readonly network: Pick<PeerNetwork, "isHoldfast" | "sendSnapshot" | "takesStores">;
  readonly confStates: ConfStates;
  /** Keeps the log from being released while a snapshot is in flight. */
  readonly releaser: Pick<LogReleaser, "hold" | "unhold">;
  readonly pacer: MaintenancePacer;
  /**
   * Keeps a corrupt or diverged store from being sent to peers, and says when this member's store
   * needs replacing.
   */
  readonly stateRepair: Pick<
    StateRepair,
    "attested" | "isQuarantined" | "reaches" | "report" | "wantsStore"
  >;
  readonly repair: Pick<Repair, "permitToInstall">;
  readonly inbox: Pick<SnapshotInbox, "offset" | "receive" | "remove">;
  readonly disk: Disk;
  readonly paths: DataDirectory;
  readonly wal: Pick<Wal, "installSnapshot">;
  readonly storage: Pick<RaftStorage, "installSnapshot" | "isFull">;
  /**
   * Opens the store in `directory`. `isChecked` skips verifying its pages, for a store that was
   * just open under another path.
   */
  readonly openBackend: (
    directory: string,
    how?: { readonly isChecked: boolean },
  ) => Promise<Backend>;
  readonly openStore: (backend: Backend) => Promise<LocalStore>;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

export class Snapshots {
  /** Time from receiving the first byte of a snapshot until its file is complete. */
  readonly saveSeconds = new Histogram(exponentialBounds(0.1, 2, 10));
  readonly #options: SnapshotsOptions;
  /** The snapshot being sent to each member. The value is undefined while it is being opened. */
  readonly #sending = new Map<bigint, SentSnapshot | undefined>();
  #arrivingCount = 0;
  /** Whether a received snapshot is being imported, or is waiting for Raft to install it. */
  #isTaken = false;
  /** The permit to discard the current store in favor of the most recently imported snapshot. */
  #permit: Permit | undefined;
  #installing: Promise<void> | undefined;
  /** Set while the store is being replaced. */
  #swapping: Promise<void> | undefined;
  /** Replaced stores whose reads may still be under way. */
  readonly #replaced = new Set<LocalStore>();
  /** Outgoing snapshots that are being opened. */
  readonly #preparing = new Set<Promise<void>>();
  /**
   * The members that get their next snapshot in bbolt format, because their last transfer failed.
   * If transfers keep failing, they alternate between the bbolt and native formats.
   */
  readonly #bboltNext = new Set<bigint>();
  /** For each format, the last snapshot that did not fit on the disk. */
  readonly #shortages = new Map<SnapshotFormat, { bytes: number; atMs: number }>();
  #isClosed = false;

  constructor(options: SnapshotsOptions) {
    this.#options = options;
  }

  /** Whether the store's files are being replaced, for a Raft snapshot or for a repair. */
  get isSwapping(): boolean {
    return this.#swapping !== undefined;
  }

  get isInstalling(): boolean {
    return this.#installing !== undefined;
  }

  /** Whether a snapshot is being received or installed. */
  get isArriving(): boolean {
    return this.#arrivingCount > 0 || this.#isTaken;
  }

  /** Whether reads of a replaced store may still be running. */
  get isOldStoreRead(): boolean {
    return this.#replaced.size > 0;
  }

  /* Sending */

  /** Sends at most one snapshot per member at a time: the network would refuse a second. */
  send(message: Message): void {
    const { to } = message;
    if (this.#sending.has(to)) {
      const { driver, timers } = this.#options;
      timers.soon(() => driver.snapshotSent(to, true));
      return;
    }
    const sent = this.#send(message).finally(() => this.#preparing.delete(sent));
    this.#preparing.add(sent);
  }

  /**
   * Sends a snapshot to a member whose log is intact but whose store is damaged. This bypasses
   * Raft, which considers that member up to date.
   */
  resync(to: bigint): void {
    const { id, raft } = this.#options;
    const message = { ...emptyRaftMessage(), type: MessageType.SNAP, from: id, to };
    this.send({ ...message, term: raft.term, context: RESYNC });
  }

  /** Sends a snapshot. It may be newer than Raft asked for, so the message is updated to match. */
  async #send(message: Message): Promise<void> {
    const { state, driver, network, confStates, releaser, stateRepair } = this.#options;
    const { logger, pacer } = this.#options;
    const { to, context } = message;
    this.#sending.set(to, undefined);
    releaser.hold();
    try {
      // etcd up to 3.6 reads the membership from the v2 store data, which must match the snapshot.
      const v2Store = (): Buffer => encodeV2Store(membershipIn(state.current.backend));
      const data = v2Store();
      const opened = await reportingDamage(this.#options, () => this.#openSource(to));
      const { snapshot: source, applied } = opened;
      try {
        if (!this.#isClosed && source.format !== "store" && !data.equals(v2Store())) {
          throw new Error("the membership changed meanwhile; it will be created again");
        }
        // etcd would install it, and then have a log whose term is above its own.
        if (applied.term > message.term) throw new Error("another leader was elected meanwhile");
        if (!this.#isClosed) await stateRepair.attested(applied.index, to);
      } catch (error) {
        source.close();
        throw error;
      }
      if (this.#isClosed) return source.close();
      const metadata = { ...applied, confState: confStates.at(applied.index) };
      const snapshot = { data, metadata };
      const digest = state.current.chain.at(applied.index);
      const named = digest === undefined ? message : { ...message, digest };
      const isResync = context.equals(RESYNC);
      const sent = isResync ? pacedSnapshot(source, pacer.begin()) : source;
      this.#sending.set(to, { to, index: applied.index, sizeBytes: source.sizeBytes });
      const timeline: TimelineReport = {
        lineage: state.current.machine.lineage.current,
        hasLeader: true,
      };
      network.sendSnapshot({ ...named, snapshot, timeline: JSON.stringify(timeline) }, sent);
    } catch (error) {
      logger.error("failed to create a snapshot of the store", {
        error: errorText(error),
      });
      this.sent(to, true);
      driver.snapshotSent(to, true);
    }
  }

  /**
   * Opens a snapshot to send to member `to`. It consists of the native store file and key index if
   * the member supports them, and is otherwise a bbolt file.
   */
  async #openSource(to: bigint): Promise<{ snapshot: SnapshotSource; applied: AppliedPoint }> {
    const { state, network, disk, paths, timers } = this.#options;
    const { backend, checkpointer } = state.current;
    const isCompressed = backend.compression !== "none";
    if (!this.#bboltNext.has(to) && network.takesStores?.(to, isCompressed) === true) {
      await checkpointer.refresh();
      const opened = await openNativeSnapshot({ backend, disk, directory: paths.store });
      if (opened !== undefined) return opened;
    }
    return (network.isHoldfast(to) ? openBboltSnapshot : openSnapshotForEtcd)({ backend, timers });
  }

  /** Called when the snapshot transfer to member `to` has ended, successfully or not. */
  sent(to: bigint, isFailure: boolean): void {
    if (isFailure && !this.#bboltNext.has(to)) this.#bboltNext.add(to);
    else this.#bboltNext.delete(to);
    const delivered = isFailure ? undefined : this.#sending.get(to);
    if (this.#sending.delete(to)) this.#options.releaser.unhold(delivered);
  }

  /* Receiving */

  get #wantsStore(): boolean {
    return this.#options.stateRepair.wantsStore && !this.isInstalling;
  }

  offset(name: SnapshotName): Promise<number> {
    return this.#options.inbox.offset(name);
  }

  async receive(arrival: SnapshotArrival, loop: Pick<ReadyLoop, "receive">): Promise<void> {
    this.#arrivingCount += 1;
    try {
      await this.#receive(arrival, loop);
      this.#shortages.clear();
    } catch (error) {
      if (codeOf(error) === "ENOSPC") this.#noteShortage(arrival, error);
      this.#options.logger.warn("failed to receive a snapshot; the sender may retry", {
        error: errorText(error),
      });
      throw error;
    } finally {
      this.#arrivingCount -= 1;
    }
  }

  #noteShortage({ format = "bbolt", sizeBytes = 0 }: SnapshotArrival, error: unknown): void {
    const { state, clock } = this.#options;
    // If the sender gives no size, this member's own store is the best guess.
    const fileBytes = sizeBytes || state.current.backend.sizeBytes().inUse;
    const importBytes = error instanceof DiskTooFull ? error.neededBytes : fileBytes;
    const bytes = fileBytes + (format === "bbolt" ? importBytes : 0) + WORKING_BYTES;
    this.#shortages.set(format, { bytes, atMs: clock.monotonicMs() });
  }

  /** If snapshots have just failed for lack of disk space, the free space that one needs. */
  get neededDiskBytes(): number | undefined {
    const sinceMs = this.#options.clock.monotonicMs() - SHORTAGE_SHOWN_MS;
    const recent = [...this.#shortages.values()].filter(({ atMs }) => atMs > sinceMs);
    return recent.length === 0 ? undefined : Math.min(...recent.map(({ bytes }) => bytes));
  }

  async #receive(arrival: SnapshotArrival, loop: Pick<ReadyLoop, "receive">): Promise<void> {
    const isResync = arrival.message.context.equals(RESYNC);
    // Accept even an unrequested replacement store once unapplied entries fill the memory limit, or
    // this member would stop acknowledging entries.
    if (isResync && !this.#wantsStore && !this.#options.storage.isFull) throw new StoreNotWanted();
    const { inbox } = this.#options;
    const { message, format = "bbolt" } = arrival;
    const metadata = message.snapshot?.metadata;
    if (metadata === undefined) throw new Error("a snapshot message without a snapshot");
    const { index, term } = metadata;
    const startMs = this.#options.clock.monotonicMs();
    const path = await inbox.receive({
      from: message.from,
      index,
      term,
      format,
      // A store received for a repair is read in full at once, so keep it in the OS page cache.
      isCold: arrival.isCold === true && !isResync,
      offset: arrival.offset,
      sizeBytes: arrival.sizeBytes,
      chunks: arrival.chunks,
      checksum: () => arrival.checksum(),
    });
    this.saveSeconds.observe((this.#options.clock.monotonicMs() - startMs) / 1000);
    try {
      // Import one snapshot at a time, since there is only one directory for an incoming store.
      if (this.#isTaken) throw new Error("another snapshot is being installed");
      await this.#importAndOffer({ path, format }, message, metadata, loop);
    } finally {
      await inbox.remove(path);
    }
  }

  async #importAndOffer(
    file: { readonly path: string; readonly format: SnapshotFormat },
    message: Message,
    metadata: SnapshotMetadata,
    loop: Pick<ReadyLoop, "receive">,
  ): Promise<void> {
    const { raft, disk, paths } = this.#options;
    this.#isTaken = true;
    try {
      await this.#import(file, message, metadata);
      await this.#passGate(message, metadata);
      const isResync = message.context.equals(RESYNC);
      // A repair snapshot normally bypasses Raft, and waits for the local log to reach its index.
      // If the in-memory log is full, that cannot happen, so let Raft install the snapshot.
      const isBeyondLog = this.#options.storage.isFull && metadata.index > raft.committed;
      if (!isResync || isBeyondLog) loop.receive(message);
      if (raft.isInstalling(metadata.index)) return;
      if (isResync) await this.#replace(message, metadata);
      // Raft ignored the snapshot, so delete the imported copy, which is as large as the store.
      else await disk.remove(paths.incoming);
    } finally {
      // Allow the next snapshot to be received, unless Raft is still installing this one.
      if (!raft.isInstalling(metadata.index)) this.#isTaken = false;
    }
  }

  async #passGate(message: Message, { index }: SnapshotMetadata): Promise<void> {
    const { state, repair, disk, paths } = this.#options;
    // A snapshot that is behind the store is never installed.
    const isOutdated = index < state.current.backend.applied.index;
    this.#permit = isOutdated ? undefined : repair.permitToInstall(message, index);
    if (isOutdated || this.#permit !== undefined) return;
    await disk.remove(paths.incoming);
    throw new Error("the snapshot lacks writes that this member has committed");
  }

  /** Replaces the store and keeps the log. Entries that the new store covers are skipped. */
  async #replace(message: Message, point: AppliedPoint): Promise<void> {
    const { state, raft, confStates, stateRepair, logger } = this.#options;
    if (message.term < raft.term) throw new Error("the sender is no longer the leader");
    await stateRepair.reaches(point);
    const { index } = state.current.backend.applied;
    if (point.index < index)
      throw new Error(`the snapshot's index ${point.index} is below the applied index ${index}`);
    // Check again after the wait: a store that is healthy again is not replaced.
    if (!this.#wantsStore || this.#isClosed) throw new StoreNotWanted();
    await this.#swap(() => confStates.current, { keepsReplaced: true });
    logger.info("replaced the store with a peer's snapshot", {
      index: point.index,
      revision: state.current.store.currentRevision,
    });
  }

  async #import(
    { path, format }: { readonly path: string; readonly format: SnapshotFormat },
    { digest, context, from }: Message,
    { index, term }: SnapshotMetadata,
  ): Promise<void> {
    const { disk, timers, paths, openBackend, logger } = this.#options;
    const point = { index, term };
    logger.info("installing a snapshot", { ...point, format, path });
    const options = { disk, snapshotPath: path, directory: paths.incoming, openBackend, point };
    if (format === "bbolt") {
      // An etcd cluster restored from a Holdfast snapshot keeps Holdfast's rows without updating
      // them, so they must be corrected in a snapshot that comes from etcd.
      const finish = (backend: Backend): void => {
        const isOurs = decodeStateDigest(backend.get("meta", META_DIGEST))?.index === index;
        if (isOurs || this.#options.network.isHoldfast(from)) return;
        correctAfterEtcd(backend, "snapshot");
      };
      await importStore({ ...options, timers, finish });
    } else {
      const pause = () => yieldToLoop(timers);
      const areRecordsChecked = context.equals(RESYNC);
      await takeStore({ ...options, yieldToLoop: pause, digest, areRecordsChecked });
    }
  }

  /** Installs a snapshot that Raft has accepted, discarding the log before it. */
  install(snapshot: Snapshot, loop: Pick<ReadyLoop, "allApplied">): Promise<void> {
    this.#installing = this.#install(snapshot.metadata, loop).finally(() => {
      this.#installing = undefined;
      this.#isTaken = false;
    });
    return this.#installing;
  }

  async #install(metadata: SnapshotMetadata, loop: Pick<ReadyLoop, "allApplied">): Promise<void> {
    const { state, stateRepair, wal, storage, logger } = this.#options;
    const { index, term, confState } = metadata;
    await wal.installSnapshot({ index, term, confState });
    await loop.allApplied(() => stateRepair.isQuarantined);
    const confStateOf = (local: LocalStore): ConfState => {
      if (local.machine.confState() === undefined) local.machine.putConfState(confState);
      storage.installSnapshot({ index, term });
      return confState;
    };
    await this.#swap(confStateOf, { keepsReplaced: stateRepair.isQuarantined });
    logger.info("applied snapshot", {
      index,
      term,
      revision: state.current.store.currentRevision,
    });
  }

  /** Replaces the current store with the imported one. The old store is closed later. */
  #swap(
    confStateOf: (local: LocalStore) => ConfState,
    how: { readonly keepsReplaced: boolean },
  ): Promise<void> {
    this.#swapping = this.#swapNow(confStateOf, how).finally(() => {
      this.#swapping = undefined;
    });
    return this.#swapping;
  }

  async #swapNow(
    confStateOf: (local: LocalStore) => ConfState,
    how: { readonly keepsReplaced: boolean },
  ): Promise<void> {
    const { state, disk, paths, openBackend, openStore } = this.#options;
    const old = state.current;
    const permit = this.#permit;
    assert(permit !== undefined, "a snapshot is installed only after it has passed the gate");
    const data = old.machine.lineage.current;
    await old.retire();
    await installStore({ disk, paths }, { ...how, permit, data });
    const backend = await openBackend(paths.store, { isChecked: true });
    const local = await openStore(backend);
    state.replace(local, confStateOf(local), how.keepsReplaced);
    this.#dropLater(old);
  }

  /**
   * Resolves when the store is not being replaced. During a replacement, the store's directory name
   * already refers to the new store.
   */
  async swapped(): Promise<void> {
    while (this.#swapping !== undefined) await this.#swapping;
  }

  #dropLater(old: LocalStore): void {
    this.#replaced.add(old);
    this.#options.timers.after(OLD_STORE_KEPT_MS, () => {
      if (!this.#replaced.delete(old)) return;
      old.drop().catch((error: unknown) => {
        const text = errorText(error);
        this.#options.logger.warn("cannot close a store that was replaced", { error: text });
      });
    });
  }

  /**
   * Waits for outgoing snapshots that are being opened. They read from the store, so await this
   * before closing the store.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#preparing);
    await this.#installing?.catch(() => undefined);
    await this.#swapping?.catch(() => undefined);
    for (const old of this.#replaced) await old.drop();
    this.#replaced.clear();
  }
}
