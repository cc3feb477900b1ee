/**
 * Connects the rollback detector (integrity/rollback-detector.ts) to the disk and the clock, and
 * brings a member back after its disk was rolled back.
 *
 *   normal -> quarantined: takes no part in Raft, and asks its peers to replace it
 *          -> replaced: its owner closes it and reopens it as a learner with an empty store
 *          -> learner until it has caught up -> voter, unless it was a learner before
 */
import {
  type EventLog,
  RollbackDetector,
  type RollbackDetectorView,
} from "../../integrity/index.ts";
import {
  asideLabel,
  formatId,
  bootEpochPaths,
  type Rejoin,
  removeRejoin,
  type StoredBootEpoch,
  writeWatermarks,
  writeBootEpoch,
  writeRejoin,
  type DataDirectory,
} from "../../datadir/index.ts";
import { EtcdError, errors } from "../../errors/index.ts";
import { type Evidence, NONE } from "../../raft/index.ts";
import type { Clock, Disk, Logger, PeerMember, PeerNetwork } from "../../io/index.ts";
import { AlarmAction, AlarmType, type Watermark, type Message } from "../../wire/index.ts";
import type { ApplyResponse } from "../../apply/index.ts";
import type { ClusterService } from "../cluster/cluster-service.ts";
import type { Driver } from "../replication/driver.ts";
import {
  BLOCKED_REPEAT_MS,
  CONTACT_HEARTBEATS,
  WATERMARKS_SAVE_MS,
  REPLACE_RETRY_MS,
} from "../limits.ts";
import type { CurrentState } from "../state/state-ref.ts";
import type { Proposer } from "../replication/proposer.ts";
import type { MemberSettings } from "../settings.ts";
import { promised } from "../waiter.ts";
import type { MembershipChange } from "../types.ts";
import { RUNS_ELSEWHERE } from "./replacements.ts";

/** `StoredBootEpoch.lost` of a member that has served before and started without any data. */
export const EMPTY_DATA_DIRECTORY = "its data directory was empty";
const LOG_DIVERGES = "log diverges";
/** A replacement that takes longer than this many election timeouts is reported as blocked. */
const BLOCKED_TIMEOUTS = 4;

/** What startup read from the disk, and the boot epoch that it chose. */
export interface BootState {
  readonly paths: DataDirectory;
  readonly stored: StoredBootEpoch;
  readonly floors: readonly Watermark[];
  readonly rejoin: Rejoin | undefined;
  /** The witness file on another volume, and the watermarks that it held. */
  readonly witness: { readonly path: string; readonly floors: readonly Watermark[] } | undefined;
}

export interface RollbackRecoveryOptions {
  readonly id: bigint;
  readonly clusterId: bigint;
  readonly boot: BootState;
  /** The members in peers.json, including this one. */
  readonly knownPeers: readonly PeerMember[];
  readonly settings: MemberSettings;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly eventLog: EventLog;
  readonly driver: Driver;
  readonly cluster: Pick<ClusterService, "changes" | "leadership" | "promote">;
  readonly state: CurrentState<"alarmSet" | "machine">;
  readonly network: Pick<PeerNetwork, "replace" | "send">;
  readonly proposer: Pick<Proposer, "propose">;
  /** The member is to be closed and opened again. Called once. */
  readonly onReplaced: () => void;
  readonly onRemoved: () => void;
}

export class RollbackRecovery {
  readonly detector: RollbackDetector;
  readonly #options: RollbackRecoveryOptions;
  readonly #paths: { readonly life: string; readonly floors: string };
  #nowMs: number;
  #savedAtMs: number;
  #saving: Promise<boolean> = Promise.resolve(true);
  #askedAtMs = Number.NEGATIVE_INFINITY;
  readonly #startedAtMs: number;
  #isAsking = false;
  /** When this member's first unsuccessful request to be replaced was made. */
  #refusedSinceMs: number | undefined;
  /** Why the others refused its last request, except for not being the leader. */
  refusals: readonly string[] = [];
  /** The quarantine is durable. */
  #isMarked = false;
  #isReplaced = false;
  #isUnknownToLeader = false;
  #rejoin: Rejoin | undefined;
  /** What the witness knows. */
  #witnessed: Watermark | undefined;
  #isWitnessing = false;
  #witnessedAtMs: number;
  #isClosed = false;

  constructor(options: RollbackRecoveryOptions) {
    this.#options = options;
    const { boot, settings, clock, id, driver } = options;
    this.#paths = bootEpochPaths(boot.paths);
    this.#rejoin = boot.rejoin;
    this.#nowMs = clock.monotonicMs();
    this.#savedAtMs = this.#nowMs;
    this.#startedAtMs = this.#nowMs;
    this.#witnessedAtMs = Number.NEGATIVE_INFINITY;
    this.detector = new RollbackDetector({
      id,
      life: boot.stored,
      floors: boot.floors,
      protection: settings.rollbackProtection,
      nowMs: this.#nowMs,
      waitMs: CONTACT_HEARTBEATS * settings.heartbeatMs,
      view: () => this.#view(),
      others: () => this.#others(),
      isRemoved: (other) => this.#options.state.current.machine.isRemovedMember(other),
      send: (message) => this.#send(message),
      save: () => this.#save(),
      reborn: (other) => driver.forgetPromises(other),
      proven: (why) => this.#proven(why),
    });
  }

  /** Called once the member runs: a quarantine from an earlier boot epoch still holds. */
  start(): void {
    const { stored, witness } = this.#options.boot;
    if (stored.lost !== undefined) this.detector.prove(stored.lost);
    for (const floor of witness?.floors ?? []) this.detector.witnessed(floor);
  }

  get quarantine(): string | undefined {
    return this.detector.quarantine;
  }

  get isBeingReplaced(): boolean {
    return this.quarantine !== undefined && !this.#isUnknownToLeader;
  }

  /** A leader tried to overwrite entries that are committed here: the loss is that leader's. */
  get hasDiverged(): boolean {
    return this.quarantine?.startsWith(LOG_DIVERGES) === true;
  }

  /** It has replaced a voter, and is still a learner. */
  get awaitsPromotion(): boolean {
    const { id, cluster } = this.#options;
    const row = this.#rejoin?.members.find((member) => member.id === id);
    return (
      row?.isLearner === true && !row.staysLearner && !cluster.changes.confState.voters.includes(id)
    );
  }

  get wasEmpty(): boolean {
    return this.quarantine === EMPTY_DATA_DIRECTORY;
  }

  /** Why the replacement makes no progress; undefined while it may still come by itself. */
  get blockage(): "no-quorum" | "duplicate" | undefined {
    const waitedMs = this.#nowMs - (this.#refusedSinceMs ?? this.#nowMs);
    if (waitedMs < BLOCKED_TIMEOUTS * this.#options.settings.electionTimeoutMs) return undefined;
    return this.refusals.some((text) => text.includes(RUNS_ELSEWHERE)) ? "duplicate" : "no-quorum";
  }

  /** The voters that `strict` protection has long been waiting for; undefined if it is not. */
  get awaited(): readonly bigint[] | undefined {
    const isLong = this.#nowMs - this.#startedAtMs >= BLOCKED_REPEAT_MS;
    return isLong && this.detector.isSuspect ? this.detector.missing : undefined;
  }

  #view(): RollbackDetectorView {
    const { term, vote, lastTerm, lastIndex, committed, applied, isLeader, isLeaderOnDisk } =
      this.#options.driver;
    const votedTerm = vote === NONE ? Math.max(0, term - 1) : term;
    return { term, votedTerm, lastTerm, lastIndex, committed, applied, isLeader, isLeaderOnDisk };
  }

  #others(): { id: bigint; isVoter: boolean }[] {
    const { voters, learners } = this.#options.cluster.changes.confState;
    const rows = [
      ...voters.map((id) => ({ id, isVoter: true })),
      ...learners.map((id) => ({ id, isVoter: false })),
    ];
    return rows.filter(({ id }) => id !== this.#options.id);
  }

  #send(message: Message): void {
    if (this.#isClosed || !this.detector.sends(message)) return;
    this.#options.network.send(message);
  }

  /* What is known of the others */

  /** Settles when they are durable, or cannot be: false. */
  #save(): Promise<boolean> {
    const saved = this.#saving.then(() => this.#saveNow());
    this.#saving = saved;
    return saved;
  }

  async #saveNow(): Promise<boolean> {
    const { floors } = this.detector;
    if (!floors.isDirty || this.#isClosed) return !this.#isClosed;
    this.detector.forgetRemoved();
    floors.isDirty = false;
    this.#savedAtMs = this.#nowMs;
    try {
      await writeWatermarks(this.#options.disk, this.#paths.floors, floors.all());
      return true;
    } catch (error) {
      floors.isDirty = true;
      const text = (error as Error).message;
      this.#options.logger.warn("cannot write the peer watermark file", { error: text });
      return false;
    }
  }

  /** Only what is on the disk by now: the witness must never know more. */
  #witness(path: string): void {
    const { driver, id, boot, disk, logger } = this.#options;
    const { epoch, nonce, base } = boot.stored;
    const { term, votedTerm, applied } = this.#view();
    const before = this.#witnessed ?? { term: 0, votedTerm: 0 };
    const promised = driver.isDurable ? { term, votedTerm } : before;
    const { term: t, votedTerm: v } = promised;
    const floor = { id, epoch, nonce, base, term: t, votedTerm: v, ackTerm: 0, match: 0 };
    const isNews =
      this.#witnessed?.stable !== applied || before.term !== t || before.votedTerm !== v;
    if (!isNews || this.#isWitnessing) return;
    this.#isWitnessing = true;
    this.#witnessedAtMs = this.#nowMs;
    this.#witnessed = { ...floor, stable: applied };
    writeWatermarks(disk, path, [this.#witnessed])
      .catch((error: Error) => {
        this.#witnessed = undefined;
        logger.warn("cannot write the rollback witness file", { path, error: error.message });
      })
      .finally(() => {
        this.#isWitnessing = false;
      });
  }

  /* Evidence */

  /** Raft saw a message that is impossible if all disks are intact. */
  evidence(evidence: Evidence): void {
    if (evidence.kind === "commitBeyondLog") {
      const { commit, lastIndex } = evidence;
      this.detector.prove(`index ${commit} is committed, but its log ends at ${lastIndex}`);
    } else if (evidence.kind === "conflictBelowCommit") {
      const { index, term, ownTerm } = evidence;
      this.detector.prove(
        `${LOG_DIVERGES} at index ${index}: local term ${ownTerm}, leader's term ${term}`,
      );
    }
  }

  #proven(why: string): void {
    if (this.#options.boot.stored.lost === undefined) {
      this.#options.eventLog.note({
        kind: "time travel",
        found: why,
        why: "the disk lacks state that this member had acknowledged",
        done: "disk rollback detected; leaving Raft and asking the leader to replace this member",
      });
    }
    if (!this.#isAsking) this.#run(this.#mark(why));
  }

  /** Nothing is asked of the others before that is durable. */
  async #mark(why: string): Promise<void> {
    const { disk, boot } = this.#options;
    await writeBootEpoch(disk, this.#paths.life, { ...boot.stored, lost: why });
    this.#isMarked = true;
  }

  /* The way back */

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.detector.tick(nowMs);
    const { floors } = this.detector;
    const { witness } = this.#options.boot;
    const isDue =
      nowMs - this.#witnessedAtMs >= WATERMARKS_SAVE_MS && this.quarantine === undefined;
    if (witness !== undefined && isDue && !this.#isClosed) this.#witness(witness.path);
    if (floors.isDirty && nowMs - this.#savedAtMs >= WATERMARKS_SAVE_MS) void this.#save();
    if (nowMs - this.#askedAtMs < REPLACE_RETRY_MS || this.#isAsking || this.#isClosed) return;
    this.#askedAtMs = nowMs;
    const why = this.quarantine;
    if (why !== undefined) this.#askAgain(why);
    else if (this.#rejoin !== undefined) this.#run(this.#comeBack(this.#rejoin));
  }

  #askAgain(why: string): void {
    if (this.#isReplaced) return;
    this.#run(this.#isMarked ? this.#askForReplacement() : this.#mark(why));
  }

  #run(work: Promise<void>): void {
    this.#isAsking = true;
    const { logger } = this.#options;
    work
      .catch((error: Error) => {
        logger.warn("cannot rejoin the cluster yet; retrying", { error: error.message });
      })
      .finally(() => {
        this.#isAsking = false;
      });
  }

  /** Asks the peers in turn, since this member does not know the leader. */
  async #askForReplacement(): Promise<void> {
    const { id, state, knownPeers, onRemoved } = this.#options;
    const network = this.#options.network;
    // If the store was lost with the WAL, or this member's row was already removed, only
    // peers.json has its URLs.
    const rows = [...state.current.machine.members(), ...knownPeers];
    const { peerUrls = [], isLearner = false } = rows.find((row) => row.id === id) ?? {};
    const refusals: string[] = [];
    let isBusy = false;
    // A store copied before any member was added lists no peers; peers.json does.
    const asked = new Set([...this.#others(), ...knownPeers].map((other) => other.id));
    asked.delete(id);
    for (const other of asked) {
      try {
        const members = await network.replace?.(other, { id, peerUrls, isLearner });
        if (this.#isClosed) return;
        if (members !== undefined) return await this.#replaced(members);
      } catch (error) {
        if (error === errors.MemberNotFound) {
          this.#isUnknownToLeader = true;
          return onRemoved();
        }
        if (error !== errors.NotLeader) refusals.push((error as Error).message);
        isBusy ||= (error as Error).message.includes(errors.TooManyRequests.message);
      }
    }
    this.refusals = refusals;
    this.#refusedSinceMs = isBusy ? undefined : (this.#refusedSinceMs ?? this.#nowMs);
  }

  async #replaced(members: readonly PeerMember[]): Promise<void> {
    const { id: oldId, clusterId, disk, clock, boot, logger, onReplaced } = this.#options;
    const [added] = members;
    if (added === undefined) throw new Error("the response lists no member");
    await writeRejoin(disk, boot.paths.root, {
      stage: "moving",
      label: asideLabel(clock.wallMs(), this.wasEmpty ? "empty" : "time-travel"),
      clusterId,
      oldId,
      id: added.id,
      members,
    });
    this.#isReplaced = true;
    logger.warn("moving the data aside and rejoining under a new member id", {
      "old-member-id": formatId(oldId),
      "member-id": formatId(added.id),
    });
    onReplaced();
  }

  /** Restores the member's former role, clears its alarm, and then removes the rejoin note. */
  async #comeBack(rejoin: Rejoin): Promise<void> {
    const { id, cluster, state, proposer, disk, boot } = this.#options;
    const { changes, leadership } = cluster;
    if (leadership.leader === NONE) return;
    const isLearner = changes.confState.learners.includes(id);
    const staysLearner = rejoin.members.some((row) => row.id === id && row.staysLearner);
    if (isLearner && !staysLearner) {
      const promoted = promised<MembershipChange>((waiter) => cluster.promote(id, waiter));
      return void (await promoted.catch((error: unknown) => {
        if (!(error instanceof EtcdError)) throw error;
      }));
    }
    if (!isLearner && !changes.confState.voters.includes(id)) return;
    const alarm = { memberId: rejoin.oldId, alarm: AlarmType.TIME_TRAVEL };
    const isRaised = state.current.alarmSet
      .list()
      .some((row) => row.memberId === alarm.memberId && row.alarm === alarm.alarm);
    if (isRaised) {
      const action = AlarmAction.DEACTIVATE;
      await promised<ApplyResponse>((waiter) =>
        proposer.propose({ kind: "alarm", alarm: { action, ...alarm } }, waiter),
      );
    }
    await removeRejoin(disk, boot.paths.root);
    this.#rejoin = undefined;
    this.#options.eventLog.note(
      {
        kind: "time travel",
        found: `member ${formatId(rejoin.oldId)} had lost its data or left another incarnation`,
        why: "it has caught up with the leader",
        done: `rejoined as ${isLearner ? "learner" : "voter"} ${formatId(id)}; any old data is in member.quarantine-*`,
      },
      "info",
    );
  }

  async close(): Promise<void> {
    await this.#save();
    this.#isClosed = true;
    await this.#saving;
  }
}
