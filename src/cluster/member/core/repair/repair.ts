/**
 * Whether this member and its peers can be trusted: finds disk rollback, other incarnations and
 * faults in the member's files, and recovers. It decides whether the member may vote and serve.
 */
import { formatId } from "#datadir";
import { IncarnationFilter, type RollbackDetector } from "#integrity";
import type { PeerCaller } from "#io";
import type { Evidence } from "#raft";
import type { Entry, Message } from "#wire";
import type { MemberFinding } from "../common/types.ts";
import { FileMonitor, type FileMonitorOptions } from "./file-monitor.ts";
import { IncarnationMonitor, type IncarnationMonitorOptions } from "./incarnation-monitor.ts";
import { RollbackRecovery, type RollbackRecoveryOptions } from "./rollback-recovery.ts";
import { SelfDiagnosis, type SelfDiagnosisOptions } from "./self-diagnosis.ts";
import type { StateRepair } from "./state-repair.ts";
import type { WitnessFile } from "./watermark-files.ts";

export type RepairOptions = FileMonitorOptions &
  Omit<RollbackRecoveryOptions, "filter"> &
  Omit<IncarnationMonitorOptions, "filter" | "isBeingReplaced"> &
  Omit<SelfDiagnosisOptions, "filter" | "incarnations" | "rollback"> & {
    readonly stateRepair: StateRepair;
    /** The entries of the log that were not applied at startup. */
    readonly unapplied: readonly Entry[];
  };

export class Repair {
  /** Says whether this member may vote and campaign, and which messages Raft may receive. */
  readonly detector: RollbackDetector;
  readonly filter: IncarnationFilter;
  readonly files: FileMonitor;
  readonly witness: Pick<WitnessFile, "problem"> | undefined;
  readonly #options: RepairOptions;
  readonly #rollback: RollbackRecovery;
  readonly #incarnations: IncarnationMonitor;
  readonly #diagnosis: SelfDiagnosis;

  constructor(options: RepairOptions) {
    this.#options = options;
    const filter = new IncarnationFilter(options);
    const onRemoved = (): void => this.checkRemoval(options.onRemoved);
    const rollback = new RollbackRecovery({ ...options, filter, onRemoved });
    const isBeingReplaced = (): boolean => rollback.isBeingReplaced;
    const incarnations = new IncarnationMonitor({ ...options, filter, isBeingReplaced });
    this.detector = rollback.detector;
    this.filter = filter;
    this.files = new FileMonitor(options);
    this.witness = rollback.witness;
    this.#rollback = rollback;
    this.#incarnations = incarnations;
    this.#diagnosis = new SelfDiagnosis({ ...options, filter, rollback, incarnations });
  }

  /** The member serves no client: its state is corrupt, diverged, or was rolled back. */
  get isQuarantined(): boolean {
    return this.#options.stateRepair.isQuarantined || this.rollbackEvidence !== undefined;
  }

  /** This member has replaced itself, and is a learner until it has caught up. */
  get awaitsPromotion(): boolean {
    return this.#rollback.awaitsPromotion;
  }

  /** The evidence of a disk rollback; undefined when there is none. */
  get rollbackEvidence(): string | undefined {
    return this.#rollback.quarantine;
  }

  findings(): MemberFinding[] {
    return this.#diagnosis.findings();
  }

  /** Whether a peer's HTTP request may be served. */
  admits(caller: PeerCaller): boolean {
    return this.#incarnations.admits(caller);
  }

  /** Attaches the incarnation and the watermarks that the peer needs; false drops the message. */
  sends(message: Message): boolean {
    this.filter.sends(message);
    return this.detector.sends(message);
  }

  /** A peer says that this member was removed. Calls `removed` if that is true. */
  checkRemoval(removed: () => void): void {
    this.#incarnations.checkRemoval(removed);
  }

  /** A peer has found another process at this member's peer URL. */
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

  /** `log.isDurable` says whether all Raft state is on disk. */
  tick(nowMs: number, log: { readonly isDurable: boolean }): void {
    this.#options.stateRepair.tick(nowMs);
    this.files.tick(nowMs);
    this.#rollback.tick(nowMs, log);
    this.#incarnations.tick(nowMs);
    this.#diagnosis.tick(nowMs);
  }

  storeReplaced(): void {
    this.#options.stateRepair.storeReplaced();
    this.files.recheckSpaceAlarm();
  }

  /** `stopped` resolves once Raft has stopped. */
  async close(stopped: Promise<void>): Promise<void> {
    this.#incarnations.close();
    await stopped;
    await this.#rollback.close();
    await this.files.close();
  }
}
