/**
 * Runs the rollback detector (integrity/rollback-detector.ts) and, when it finds that this member
 * has lost Raft state, takes the member through the states of recovery-state.ts.
 */
import { errorText } from "#base";
import {
  asideLabel,
  type DataDirectory,
  formatId,
  type Loss,
  lossIn,
  type Rejoin,
  type StoredBootEpoch,
  withBoot,
  withLoss,
  writeBootEpoch,
  writeRejoin,
  writeWhole,
} from "#datadir";
import {
  type IncarnationFilter,
  RollbackDetector,
  type RollbackDetectorView,
  voterListsOf,
} from "#integrity";
import type { Clock, Logger } from "#io";
import { countLacking, coverage, type Lineage, type Permit, permitToDiscard } from "#lineage";
import type { PeerMember, PeerNetwork } from "#peer-api";
import { type Evidence, NONE } from "#raft";
import { writesText } from "#runbook";
import type { Message, Watermark } from "#wire";
import { CONTACT_HEARTBEATS, REPLACE_RETRY_MS } from "../common/limits.ts";
import type { OwnWrites } from "../log/own-writes.ts";
import type { Driver } from "../replication/driver.ts";
import type { MemberSettings } from "../common/settings.ts";
import type { CurrentState } from "../store/state-ref.ts";
import {
  afterRecording,
  type Blockage,
  isFinal,
  type RecoveryState,
  transition,
} from "./recovery-state.ts";
import { RejoinCompletion, type RejoinCompletionOptions } from "./rejoin-completion.ts";
import {
  isCoveredByLeader,
  type ReplacementOutcome,
  requestReplacement,
} from "./replacement-request.ts";
import { PeerWatermarkFile, WitnessFile } from "./watermark-files.ts";
import type { RaftStatus } from "../replication/raft-status.ts";

/** A replacement that takes longer than this many election timeouts is reported as blocked. */
const BLOCKED_TIMEOUTS = 4;
/** A wait for handshakes that takes longer than this many election timeouts is reported. */
const AWAITED_TIMEOUTS = 5;

type AwaitedVoters = { readonly ids: readonly bigint[] } & (
  | { readonly reason: "bootstrap" | "strict" }
  /** `path` is the file whose removal ends the wait. */
  | { readonly reason: "copy"; readonly path: string }
);

/**
 * The inputs to disk rollback detection that were read at startup. They include the boot epoch,
 * which identifies this start of the member.
 */
export interface BootState {
  readonly paths: DataDirectory;
  readonly stored: StoredBootEpoch;
  readonly watermarks: readonly Watermark[];
  readonly rejoin: Rejoin | undefined;
  /** If the directory is a copy that no leader has vouched for yet, its creation time. */
  readonly copyBirth?: string | undefined;
  /** The writes in the WAL, if the WAL survived the loss of its data directory. */
  readonly walWrites?: Lineage | undefined;
  /**
   * The path and contents of the witness file. It records this member's Raft progress on another
   * volume, so that a rollback of the data disk can be detected.
   */
  readonly witness:
    | { readonly path: string; readonly watermarks: readonly Watermark[] }
    | undefined;
}

export interface RollbackRecoveryOptions
  extends Omit<RejoinCompletionOptions, "rejoin" | "dataDirectory"> {
  readonly clusterId: bigint;
  readonly boot: BootState;
  /** Whether the member's cluster was bootstrapped without data, as opposed to restored. */
  readonly beganEmpty?: boolean;
  /** The members in peers.json, including this one. */
  readonly knownPeers: readonly PeerMember[];
  readonly settings: MemberSettings;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly driver: Pick<Driver, "enterTerm" | "forgetPromises" | "sendHeartbeats">;
  readonly raft: Omit<RollbackDetectorView, "votedTerm"> &
    Pick<RaftStatus, "unappliedChanges" | "vote">;
  readonly filter: Pick<IncarnationFilter, "mayBeForeign">;
  /** Attaches this member's incarnation and timeline to a handshake. */
  readonly addTimeline: (message: Message) => void;
  readonly state: CurrentState<"alarmSet" | "machine">;
  readonly writes: Pick<OwnWrites, "all" | "countWholeLog" | "hold">;
  readonly network: Pick<PeerNetwork, "timeline" | "mayRespond" | "releaseOf" | "replace" | "send">;
  /** Asks the owner to close and reopen the member. Called once. */
  readonly onReplaced: () => void;
  readonly onRemoved: () => void;
}

export class RollbackRecovery {
  readonly detector: RollbackDetector;
  readonly #options: RollbackRecoveryOptions;
  /** The boot epoch file's content as written at this startup, without any loss found later. */
  #bootEpoch: StoredBootEpoch;
  readonly #watermarks: PeerWatermarkFile;
  readonly witness: WitnessFile | undefined;
  readonly #rejoin: RejoinCompletion;
  readonly #startedAtMs: number;
  #copyBirth: string | undefined;
  #state: RecoveryState = { name: "healthy" };
  #nowMs: number;
  #steppedAtMs = Number.NEGATIVE_INFINITY;
  /**
   * Whether a recovery step is running. Steps run one at a time, so that writes of the boot epoch
   * file never overlap.
   */
  #isStepping = false;
  #bootRecorded: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(options: RollbackRecoveryOptions) {
    this.#options = options;
    const { boot, settings, clock, id, driver, raft, disk, logger } = options;
    const nowMs = clock.monotonicMs();
    this.#nowMs = nowMs;
    this.#startedAtMs = nowMs;
    this.#bootEpoch = withBoot(boot.stored, raft.lastIndex);
    const view = (): RollbackDetectorView => this.#view();
    this.#copyBirth = boot.copyBirth;
    const isStrict = (): boolean => settings.rollbackProtection === "strict" || this.#isCopyInDoubt;
    const detector = new RollbackDetector({
      id,
      bootEpoch: this.#bootEpoch,
      watermarks: boot.watermarks,
      get protection() {
        return isStrict() ? "strict" : "detect";
      },
      beganEmpty: options.beganEmpty === true,
      nowMs,
      waitMs: (other) => this.#handshakeWaitMs(other),
      view,
      others: () => this.#others(),
      voterLists: () => {
        const members = options.state.current.machine.members();
        const voters = members.flatMap((row) => (row.isLearner ? [] : row.id));
        return voterListsOf({ index: raft.applied, voters }, raft.unappliedChanges());
      },
      listedVoters: options.knownPeers.flatMap((row) =>
        row.isLearner || row.id === id ? [] : row.id,
      ),
      isRemoved: (other) => options.state.current.machine.isRemovedMember(other),
      mayBeForeign: (other) => options.filter.mayBeForeign(other),
      send: (message) => this.#send(message),
      save: () => this.#watermarks.save(),
      onNewBootEpoch: (other) => driver.forgetPromises(other),
      onAnswered: () => driver.sendHeartbeats(),
      onMissedTerm: (term) => driver.enterTerm(term),
      proven: (loss) => this.#lossFound(loss),
    });
    this.detector = detector;
    const path = boot.paths.watermarks;
    this.#watermarks = new PeerWatermarkFile({ path, disk, logger, detector, nowMs });
    const own = { id, bootEpoch: boot.stored, view };
    this.witness = boot.witness && new WitnessFile({ ...own, ...boot.witness, disk, logger });
    const rejoining = { rejoin: boot.rejoin, dataDirectory: boot.paths.root };
    this.#rejoin = new RejoinCompletion({ ...options, ...rejoining });
  }

  /** Called once the member runs. Resumes a quarantine that was recorded before the restart. */
  start(): void {
    const { stored, witness } = this.#options.boot;
    const loss = lossIn(stored);
    if (loss?.reason === "diverged") this.#options.writes.countWholeLog();
    if (loss !== undefined) return this.detector.prove(loss);
    this.#bootRecorded = this.#recordBoot();
    for (const watermark of witness?.watermarks ?? []) this.detector.witnessed(watermark);
    this.detector.start();
  }

  /* Status */

  get state(): RecoveryState {
    return this.#state;
  }

  /** The evidence for the quarantine, for operators; undefined if there is none. */
  get quarantine(): string | undefined {
    const state = this.#state;
    if (state.name === "healthy") return undefined;
    return state.name === "duplicate" ? "another process runs as this member" : state.loss.evidence;
  }

  get isBeingReplaced(): boolean {
    const { name } = this.#state;
    return name !== "healthy" && name !== "unknown-to-leader" && name !== "awaiting-operator";
  }

  /** Whether this member has rejoined in place of a voter and has not been promoted yet. */
  get awaitsPromotion(): boolean {
    return this.#rejoin.awaitsPromotion;
  }

  /**
   * Why this member's requests to be replaced keep failing. Undefined until they have been refused
   * for BLOCKED_TIMEOUTS election timeouts.
   */
  get blockage(): Blockage | undefined {
    const refused = this.#state.name === "requesting" ? this.#state.refused : undefined;
    const waitMs = BLOCKED_TIMEOUTS * this.#options.settings.electionTimeoutMs;
    return refused && this.#nowMs - refused.sinceMs >= waitMs ? refused.blockage : undefined;
  }

  /** Peers' errors for this member's last request to be replaced, other than "not the leader". */
  get refusals(): readonly string[] {
    return (this.#state.name === "requesting" && this.#state.refused?.messages) || [];
  }

  /**
   * The voters whose handshake this member is waiting for, and why. Undefined until the wait has
   * lasted AWAITED_TIMEOUTS election timeouts.
   */
  get awaited(): AwaitedVoters | undefined {
    const { settings, boot } = this.#options;
    const isLong = this.#nowMs - this.#startedAtMs >= AWAITED_TIMEOUTS * settings.electionTimeoutMs;
    if (!isLong || !this.detector.isSuspect) return undefined;
    const { missing, missingAtBootstrap } = this.detector;
    if (missingAtBootstrap.length > 0) return { reason: "bootstrap", ids: missingAtBootstrap };
    if (settings.rollbackProtection === "strict") return { reason: "strict", ids: missing };
    return this.#isCopyInDoubt
      ? { reason: "copy", ids: missing, path: boot.paths.birth }
      : undefined;
  }

  /* A copied directory */

  /**
   * Whether the directory is a copy, which may be old, and needs `strict` protection. That would
   * wait forever for an etcd member, so every other voter must be known to run Holdfast.
   */
  get #isCopyInDoubt(): boolean {
    if (this.#copyBirth === undefined) return false;
    const { boot, network } = this.#options;
    const runsHoldfast = (id: bigint): boolean =>
      network.releaseOf(id)?.version !== "" &&
      boot.watermarks.some((one) => one.id === id && one.epoch > 0);
    return this.#others().every(({ id, isVoter }) => !isVoter || runsHoldfast(id));
  }

  /**
   * Accepts a copy once its log has an entry of the current leader. It then has every write of the
   * earlier terms, and the handshake with that leader has covered the current term.
   */
  async #acceptCopy(birth: string): Promise<void> {
    const { raft, disk, boot, logger } = this.#options;
    if (!raft.hasLeader || raft.lastTerm !== raft.term) return;
    await writeWhole(disk, boot.paths.birth, Buffer.from(birth));
    this.#copyBirth = undefined;
    logger.info("the cluster has confirmed that this copied data directory is current");
  }

  /* What the detector reads and sends */

  #view(): RollbackDetectorView {
    const { raft } = this.#options;
    const { term, vote, lastTerm, lastIndex, committed, applied } = raft;
    const { hasLeader, isLeader, isLeaderOnDisk } = raft;
    const votedTerm = vote === NONE ? Math.max(0, term - 1) : term;
    const log = { lastTerm, lastIndex, committed, applied };
    return { term, votedTerm, ...log, hasLeader, isLeader, isLeaderOnDisk };
  }

  #others(): { id: bigint; isVoter: boolean }[] {
    return this.#options.confStates.members().filter(({ id }) => id !== this.#options.id);
  }

  #handshakeWaitMs(other: bigint): number {
    const { network, settings } = this.#options;
    // Do not wait for an etcd peer. It never answers a handshake, and would not resend a
    // MsgTimeoutNow that this member dropped while waiting.
    if (network.releaseOf(other)?.version === "") return 0;
    // Wait longer for a peer that may still respond: connecting and the handshake take up to seven
    // round trips.
    if (network.mayRespond?.(other) === true) return settings.electionTimeoutMs;
    return CONTACT_HEARTBEATS * settings.heartbeatMs;
  }

  #send(message: Message): void {
    if (this.#isClosed || !this.detector.sends(message)) return;
    this.#options.addTimeline(message);
    this.#options.network.send(message);
  }

  /* Events */

  /** Handles Raft's report of a message that is only possible if some member's disk lost data. */
  evidence(found: Evidence): void {
    if (found.kind === "commitBeyondLog") {
      const evidence = `index ${found.commit} is committed, but its log ends at ${found.lastIndex}`;
      this.detector.prove({ reason: "rolled-back", evidence });
    } else if (found.kind === "conflictBelowCommit") {
      const { index, term, ownTerm } = found;
      const evidence =
        `log diverges at index ${index}: its entry is from term ${ownTerm}, but the leader's ` +
        `entry is from term ${term}`;
      this.detector.prove({ reason: "diverged", evidence });
    }
  }

  /** Leaves Raft because the cluster's leader is on another timeline, with the writes `theirs`. */
  leaderLacksWrites(theirs: Lineage): void {
    if (this.detector.isQuarantined) return;
    this.#options.writes.countWholeLog();
    const own = this.#options.writes.all().committed;
    const evidence =
      `log diverges: it holds ${writesText(countLacking(theirs, own))} that the others lack, and ` +
      `they held ${writesText(countLacking(own, theirs))} that it lacks`;
    const mayGo = this.#permit(own, theirs) !== undefined;
    this.detector.prove({ reason: mayGo ? "overruled" : "diverged", evidence });
  }

  /** Leaves Raft because a peer has found another process at this member's peer URL. */
  duplicated(): void {
    if (isFinal(this.#state)) return;
    this.detector.silence();
    this.#enter({ name: "duplicate" });
  }

  #lossFound(loss: Loss): void {
    const { boot, eventLog, writes } = this.#options;
    const heldWrites = boot.walWrites;
    if (heldWrites !== undefined && coverage(writes.all().committed, heldWrites) !== "holds") {
      writes.hold(heldWrites);
      this.#bootEpoch = { ...this.#bootEpoch, heldWrites };
    }
    if (boot.stored.lost === undefined) {
      const outcome =
        loss.reason === "diverged"
          ? {
              why: "the leader lacks entries that this member knows to be committed",
              done:
                "leaving Raft and keeping the data until an operator chooses which timeline to " +
                "keep; run `holdfast health` for the steps",
            }
          : {
              why:
                "the disk lacks log entries, votes or starts that this member had recorded, as " +
                "after a disk is wiped or reverted to a snapshot",
              done:
                "disk rollback detected; " +
                "leaving Raft and asking the leader to replace this member",
            };
      eventLog.note({ kind: "disk rollback", found: loss.evidence, ...outcome });
    }
    this.#enter({ name: "recording", loss });
    void this.#step();
  }

  tick(nowMs: number, log: { readonly isDurable: boolean }): void {
    this.#nowMs = nowMs;
    this.detector.tick(nowMs);
    if (this.#state.name === "healthy" && !this.#isClosed) this.witness?.tick(nowMs, log.isDurable);
    this.#watermarks.tick(nowMs);
    if (nowMs - this.#steppedAtMs < REPLACE_RETRY_MS || this.#isStepping) return;
    this.#steppedAtMs = nowMs;
    void this.#step();
  }

  /* Steps */

  #enter(next: RecoveryState): void {
    this.#state = transition(this.#state, next);
  }

  /** Runs the current recovery state's work. On failure the state is kept, and the work retried. */
  async #step(): Promise<void> {
    if (this.#isStepping || this.#isClosed) return;
    this.#isStepping = true;
    const from = this.#state;
    let next: RecoveryState | undefined;
    try {
      next = await this.#work(from);
    } catch (error) {
      const fields = { error: errorText(error) };
      this.#options.logger.warn("cannot rejoin the cluster yet; retrying", fields);
    }
    this.#isStepping = false;
    // Discard the step's result if an event changed the recovery state while the step ran.
    if (next === undefined || this.#state !== from) return;
    this.#enter(next);
    if (next.name === "replaced") this.#options.onReplaced();
  }

  /** Does the work of `state`. Resolves to the next state, or to undefined to stay in `state`. */
  async #work(state: RecoveryState): Promise<RecoveryState | undefined> {
    switch (state.name) {
      case "healthy":
        if (this.#copyBirth !== undefined) await this.#acceptCopy(this.#copyBirth);
        return void (await this.#rejoin.step());
      case "recording":
        await this.#bootRecorded;
        await this.#writeEpoch(withLoss(this.#bootEpoch, state.loss));
        return afterRecording(state.loss);
      case "awaiting-operator":
        if (!(await this.#isCovered())) return undefined;
        return { name: "recording", loss: { ...state.loss, reason: "overruled" } };
      case "requesting":
      case "unknown-to-leader": {
        const outcome = await this.#request(state.loss);
        return this.#isClosed ? undefined : this.#afterRequest(state, outcome);
      }
      case "replaced":
      case "duplicate":
        return undefined;
    }
  }

  async #recordBoot(): Promise<void> {
    try {
      await this.#writeEpoch(this.#bootEpoch);
    } catch (error) {
      const fields = { error: errorText(error) };
      this.#options.logger.warn("cannot record this start in the boot epoch file", fields);
    }
  }

  #writeEpoch(content: StoredBootEpoch): Promise<void> {
    const { disk, boot } = this.#options;
    return writeBootEpoch(disk, boot.paths.bootEpoch, content);
  }

  #request({ wasVoter }: Loss): Promise<ReplacementOutcome> {
    const { id, state, knownPeers, network } = this.#options;
    // Look up this member's URLs in peers.json too. The store lacks them if it was lost along with
    // the WAL, or if this member was already removed from it.
    const row = [...state.current.machine.members(), ...knownPeers].find((one) => one.id === id);
    const isLearner = row?.isLearner === true && wasVoter !== true;
    const lost = { id, peerUrls: row?.peerUrls ?? [], isLearner, staysLearner: isLearner };
    const own = this.#options.writes.all().committed;
    return requestReplacement(network, this.#peers(), lost, (successor) =>
      this.#permit(own, successor),
    );
  }

  /**
   * Returns a permit to discard this member's writes (`own`) in favor of the cluster's writes
   * (`successor`), or undefined if that is not allowed. Lineages that cannot be compared get a
   * permit too, because this member is known to have lost data while the other members have a
   * quorum.
   */
  #permit(own: Lineage, successor: Lineage | undefined): Permit | undefined {
    return permitToDiscard(own, successor, "allow");
  }

  /**
   * Whether this member's data can be discarded without asking an operator: the leader has all of
   * its client writes, or an operator has already chosen the leader's timeline.
   */
  async #isCovered(): Promise<boolean> {
    const { network, writes, state } = this.#options;
    // Without its store, the member cannot tell which writes its log has.
    if (state.current.machine.appliedIndex === 0) return false;
    return isCoveredByLeader(network, this.#peers(), writes.all().committed);
  }

  #peers(): Set<bigint> {
    // Include peers.json, since a store rolled back to before any member was added lists no peers.
    const { id: self, knownPeers } = this.#options;
    const ids = [...this.#others(), ...knownPeers].map(({ id }) => id);
    return new Set(ids.filter((id) => id !== self));
  }

  async #afterRequest(
    state: RecoveryState & { name: "requesting" | "unknown-to-leader" },
    outcome: ReplacementOutcome,
  ): Promise<RecoveryState | undefined> {
    const { loss } = state;
    if (outcome.kind === "granted") {
      await this.#writeRejoinNote(loss, outcome);
      return { name: "replaced", loss };
    }
    if (outcome.kind === "was-voter") {
      return { name: "recording", loss: { ...loss, wasVoter: true } };
    }
    if (outcome.kind === "unknown-member") {
      if (state.name === "requesting" && this.#state === state) {
        this.#enter({ name: "unknown-to-leader", loss });
      }
      return void this.#options.onRemoved();
    }
    if (state.name === "unknown-to-leader") return undefined;
    if (outcome.kind === "busy") return { name: "requesting", loss };
    const sinceMs = state.refused?.sinceMs ?? this.#nowMs;
    return { name: "requesting", loss, refused: { ...outcome, sinceMs } };
  }

  async #writeRejoinNote(
    { reason }: Loss,
    { members, permit }: ReplacementOutcome & { kind: "granted" },
  ): Promise<void> {
    const { id: oldId, clusterId, disk, clock, boot, logger } = this.#options;
    const [added] = members;
    if (added === undefined) throw new Error("the response lists no member");
    const label = asideLabel(clock.wallMs(), reason === "empty" ? "empty" : "time-travel");
    const note = { stage: "moving", label, clusterId, oldId, id: added.id, members } as const;
    await writeRejoin(disk, boot.paths.root, note, permit, this.#options.writes.all().committed);
    logger.warn("moving the data aside and rejoining under a new member id", {
      "old-member-id": formatId(oldId),
      "member-id": formatId(added.id),
    });
  }

  async close(): Promise<void> {
    await this.#bootRecorded;
    await this.#watermarks.close();
    this.#isClosed = true;
  }
}
