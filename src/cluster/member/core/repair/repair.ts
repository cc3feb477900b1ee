/**
 * Detects and recovers from disk rollback, peers of another cluster incarnation, and faults in this
 * member's files. It decides whether the member may vote and serve clients.
 */
import { formatId } from "#datadir";
import {
  ForkFilter,
  type TimelineReport,
  IncarnationFilter,
  parseTimelineReport,
  type RollbackDetector,
} from "#integrity";
import { type Permit, permitToDiscard } from "#lineage";
import type { PeerCaller } from "#peer-api";
import { type Evidence, NONE } from "#raft";
import type { Hosts } from "#recovery";
import type { Entry, Message } from "#wire";
import type { MemberFault } from "../common/types.ts";
import type { OwnWrites } from "../log/own-writes.ts";
import { FileMonitor, type FileMonitorOptions } from "./file-monitor.ts";
import { ForkMonitor, type ForkMonitorOptions } from "./fork-monitor.ts";
import { IncarnationMonitor, type IncarnationMonitorOptions } from "./incarnation-monitor.ts";
import { RollbackRecovery, type RollbackRecoveryOptions } from "./rollback-recovery.ts";
import { SelfDiagnosis, type SelfDiagnosisOptions } from "./self-diagnosis.ts";
import type { StateRepair } from "./state-repair.ts";
import type { WitnessFile } from "./watermark-files.ts";

export type RepairOptions = FileMonitorOptions &
  ForkMonitorOptions &
  Omit<RollbackRecoveryOptions, "addTimeline" | "filter"> &
  Omit<IncarnationMonitorOptions, "filter" | "isBeingReplaced"> &
  Omit<
    SelfDiagnosisOptions,
    "fenceReason" | "filter" | "forks" | "hosts" | "incarnations" | "rollback"
  > & {
    readonly stateRepair: StateRepair;
    readonly writes: Pick<OwnWrites, "recent">;
    /** The entries of the log that were not applied at startup. */
    readonly unapplied: readonly Entry[];
  };

export class Repair {
  /** Says whether this member may vote and campaign, and which messages Raft may receive. */
  readonly detector: RollbackDetector;
  readonly filter: IncarnationFilter;
  readonly forks: ForkFilter;
  readonly files: FileMonitor;
  readonly witness: Pick<WitnessFile, "problem"> | undefined;
  /**
   * Why this member is fenced, if it is. The #recovery module sets this while the other side of a
   * split cluster is serving clients.
   */
  fenceReason: string | undefined;
  /** The facts of all hosts, while a supervisor watches this member. */
  hosts: (() => Hosts) | undefined;
  readonly #options: RepairOptions;
  readonly #rollback: RollbackRecovery;
  readonly #incarnations: IncarnationMonitor;
  readonly #forkMonitor: ForkMonitor;
  readonly #diagnosis: SelfDiagnosis;

  constructor(options: RepairOptions) {
    this.#options = options;
    const filter = new IncarnationFilter(options);
    const onRemoved = (): void => this.checkRemoval(options.onRemoved);
    const forks = new ForkMonitor(options);
    const addTimeline = (message: Message): boolean => this.#addTimeline(message);
    const rollback = new RollbackRecovery({ ...options, filter, addTimeline, onRemoved });
    this.#forkMonitor = forks;
    this.forks = new ForkFilter({
      id: options.id,
      own: () => this.timeline(),
      showsRollback: (message) => rollback.detector.showsRollback(message),
      send: (message) => {
        filter.sends(message);
        options.network.send(message);
      },
      nowMs: () => options.clock.monotonicMs(),
      electionTimeoutMs: options.settings.electionTimeoutMs,
      onFork: (peer, { lineage, hasLeader }) => {
        // A new member of another incarnation shows its writes just before it claims that one.
        if (filter.isForeign(peer)) return;
        forks.met(peer, lineage);
        if (hasLeader && options.raft.leader === NONE) rollback.leaderLacksWrites(lineage);
      },
    });
    const isBeingReplaced = (): boolean => rollback.isBeingReplaced;
    const incarnations = new IncarnationMonitor({ ...options, filter, isBeingReplaced });
    this.detector = rollback.detector;
    this.filter = filter;
    this.files = new FileMonitor(options);
    this.witness = rollback.witness;
    this.#rollback = rollback;
    this.#incarnations = incarnations;
    this.#diagnosis = new SelfDiagnosis({
      ...options,
      filter,
      forks: { finding: () => forks.finding(this.hosts) },
      rollback,
      incarnations,
      fenceReason: () => this.fenceReason,
      hosts: () => this.hosts?.(),
    });
  }

  /** Whether the member refuses clients because it is corrupt, diverged, rolled back or fenced. */
  get isQuarantined(): boolean {
    return (
      this.#options.stateRepair.isQuarantined ||
      this.rollbackEvidence !== undefined ||
      this.fenceReason !== undefined ||
      this.#incarnations.isLeaving
    );
  }

  /** Whether this member has rejoined under a new ID and is a learner until it catches up. */
  get awaitsPromotion(): boolean {
    return this.#rollback.awaitsPromotion;
  }

  /** The evidence of a disk rollback; undefined when there is none. */
  get rollbackEvidence(): string | undefined {
    return this.#rollback.quarantine;
  }

  faults(): MemberFault[] {
    return this.#diagnosis.faults();
  }

  /** Whether a peer's HTTP request may be served. */
  admits(caller: PeerCaller): boolean {
    return this.#incarnations.admits(caller) && this.#forkMonitor.admits(caller);
  }

  /** What this member tells its peers about its data. */
  timeline(): TimelineReport {
    const { writes, raft } = this.#options;
    // After a member has left Raft, `raft.leader` is stale.
    const hasLeader = raft.leader !== NONE && !this.detector.isQuarantined;
    const { committed: lineage, logged } = writes.recent();
    return { lineage, hasLeader, ...(!hasLeader && logged !== lineage && { logged }) };
  }

  /**
   * Returns a permit to replace the store with the snapshot in `message`, whose `index` must not be
   * below the applied index. If the snapshot lacks any of this member's writes, returns undefined
   * and takes this member out of Raft.
   */
  permitToInstall(message: Message, index: number): Permit | undefined {
    const { writes, raft } = this.#options;
    const successor = parseTimelineReport(message.timeline)?.lineage;
    // If the snapshot is behind the commit index, it only has to contain the applied writes. The
    // committed entries after its index stay in the log.
    const own = index < raft.committed ? writes.applied : writes.all().committed;
    // Allow a snapshot without a lineage, as sent by etcd. In that case, rely on Raft's guarantee
    // that the snapshot contains our writes.
    const permit = permitToDiscard(own, successor, "allow");
    // Installing a snapshot deletes the old store. If that would lose writes, even writes that an
    // operator chose to discard, rejoin instead, which moves the old data aside.
    if (successor === undefined || permit?.losesWrites === false) return permit;
    this.#rollback.leaderLacksWrites(successor);
    return undefined;
  }

  /**
   * Attaches the incarnation ID and rollback watermarks to an outgoing message. Returns false if
   * the message must be dropped.
   */
  sends(message: Message): boolean {
    return this.#addTimeline(message) && this.detector.sends(message);
  }

  #addTimeline(message: Message): boolean {
    this.filter.sends(message);
    return this.forks.sends(message);
  }

  /**
   * Called when a peer says that this member was removed. Verifies the claim, and calls `removed`
   * if it is true.
   */
  checkRemoval(removed: () => void): void {
    this.#incarnations.checkRemoval(removed);
  }

  /** Called when a peer has found another process at this member's peer URL. */
  duplicated(): void {
    this.#rollback.duplicated();
  }

  evidence(found: Evidence): void {
    const { kind, from, ...rest } = found;
    this.#options.logger.error(
      "raft invariant violated by peer message; possible log loss or disk rollback",
      { kind, from: formatId(from), ...rest },
    );
    this.#rollback.evidence(found);
  }

  start(): void {
    this.#rollback.start();
  }

  /** Runs the periodic checks. `log.isDurable` says whether all Raft state is on disk. */
  tick(nowMs: number, log: { readonly isDurable: boolean }): void {
    this.#options.stateRepair.tick(nowMs);
    this.files.tick(nowMs);
    this.#rollback.tick(nowMs, log);
    this.#incarnations.tick(nowMs);
    this.#diagnosis.tick(nowMs);
  }

  storeReplaced(): void {
    this.#options.stateRepair.storeReplaced();
    this.#options.alarms.storeReplaced();
  }

  /** Closes the repair components. `stopped` resolves once Raft has stopped. */
  async close(stopped: Promise<void>): Promise<void> {
    this.#incarnations.close();
    await stopped;
    await this.#rollback.close();
    await this.files.close();
  }
}
