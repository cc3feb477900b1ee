/**
 * Detects that this member's disk was rolled back, and restricts its part in Raft until that is
 * ruled out (docs/internals/integrity.md).
 *
 * Every member keeps watermarks of its peers (watermarks.ts). In a handshake, each side sends its
 * watermark of the other, which checks its own disk against it. A member ignores a peer's appends,
 * heartbeats and votes until their handshake is done, and neither votes nor campaigns until enough
 * handshakes are (vote-guard.ts). A member that finds it has lost acknowledged state is
 * quarantined: it sends nothing but handshake responses.
 *
 * Only messages from a peer's latest known boot epoch count (crash vectors; Michael et al., DISC
 * 2017). A vote or acknowledgement still in flight from an earlier epoch may refer to state that
 * the disk has since lost.
 *
 * Peers that never send a boot epoch are etcd members, and need no handshake.
 */
import { compareShort } from "#base";
import type { Loss, StoredBootEpoch } from "#datadir";
import {
  decodePeerNote,
  emptyRaftMessage,
  encodePeerNote,
  type Watermark,
  type Message,
  MessageType,
  type PeerNote,
} from "#wire";
import { VoteGuard, type VoteGuardOptions } from "./vote-guard.ts";
import {
  earlierLossOf,
  Watermarks,
  lossOf,
  MEMBERS_MAX,
  type EpochComparison,
} from "./watermarks.ts";

/** This member's current Raft state. */
export interface RollbackDetectorView {
  readonly term: number;
  readonly votedTerm: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly committed: number;
  readonly applied: number;
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
  /**
   * Whether this member is leader and its vote for itself is durable. A member can win an election
   * with its peers' votes before its own vote has reached the disk (Raft thesis, 10.2.1).
   */
  readonly isLeaderOnDisk: boolean;
}

export interface RollbackDetectorOptions extends VoteGuardOptions {
  readonly bootEpoch: StoredBootEpoch;
  /**
   * The watermarks read from disk: the highest term, vote and log index that each peer is known to
   * have made durable.
   */
  readonly watermarks: readonly Watermark[];
  readonly view: () => RollbackDetectorView;
  /** Whether `id` was permanently removed from the cluster. */
  readonly isRemoved: (id: bigint) => boolean;
  /** Whether peer `id` may belong to another incarnation, whose members can have the same IDs. */
  readonly mayBeForeign: (id: bigint) => boolean;
  readonly send: (message: Message) => void;
  /** Persists the watermarks and resolves to whether that succeeded. Never rejects. */
  readonly save: () => Promise<boolean>;
  /** Called when peer `id` has restarted, so its earlier acknowledgements must no longer count. */
  readonly onNewBootEpoch: (id: bigint) => void;
  /**
   * Called after this member responds to a peer's handshake. From then on, the peer accepts this
   * member's heartbeats.
   */
  readonly onAnswered?: () => void;
  /** Called when this member must enter a peer's later term, so that it may campaign. */
  readonly onMissedTerm?: (term: number) => void;
  /** Called at most once, when this member is proven to have lost Raft state. */
  readonly proven: (loss: Loss) => void;
}

const { APP, APP_RESP, HEARTBEAT, HEARTBEAT_RESP, VOTE, VOTE_RESP } = MessageType;
const { HELLO, HELLO_RESP, PRE_VOTE, PRE_VOTE_RESP, SNAP, TIMEOUT_NOW } = MessageType;

/** Messages accepted from a Holdfast peer only after the handshake. */
const GUARDED: ReadonlySet<number> = new Set([
  APP,
  SNAP,
  HEARTBEAT,
  VOTE,
  PRE_VOTE,
  VOTE_RESP,
  PRE_VOTE_RESP,
  TIMEOUT_NOW,
]);
const ELECTING: ReadonlySet<number> = new Set([VOTE, PRE_VOTE, TIMEOUT_NOW]);
/** Messages that carry all of the sender's watermarks. */
const WITH_WATERMARKS: ReadonlySet<number> = new Set([
  HEARTBEAT,
  VOTE,
  PRE_VOTE,
  VOTE_RESP,
  PRE_VOTE_RESP,
  HELLO,
  HELLO_RESP,
]);
/**
 * An unanswered handshake is retried at every tick for the first HANDSHAKES_EAGER ticks, and then
 * once every HANDSHAKE_TICKS ticks.
 */
const HANDSHAKE_TICKS = 10;
const HANDSHAKES_EAGER = 10;

interface Heard {
  readonly note: Buffer;
  /**
   * The value of `Watermarks.epochsVersion` just after the peer's note was processed. If the
   * version has changed since, an identical note must be processed again.
   */
  readonly epochsVersion: number;
  /** When the peer last sent this note, in monotonic milliseconds. */
  atMs: number;
}

/**
 * Whether a leader counts the message toward a quorum. Besides append and heartbeat responses, a
 * voter's read request also counts, because it confirms the leader's term.
 */
function isAcknowledgement({ type, readTerm }: Message): boolean {
  return type === APP_RESP || type === HEARTBEAT_RESP || readTerm !== undefined;
}

export class RollbackDetector {
  readonly watermarks: Watermarks;
  readonly #options: RollbackDetectorOptions;
  readonly #bootEpochNote: Buffer;
  #ackNote: Buffer | undefined;
  /** Peers that have sent a boot epoch since startup, and so are known to run Holdfast. */
  readonly #holdfastPeers = new Set<bigint>();
  readonly #votes: VoteGuard;
  /**
   * For each peer, the last `Message.note` that carried boot epochs but no watermarks. It is kept
   * so that repeats of the same note can be skipped.
   */
  readonly #heard = new Map<bigint, Heard>();
  #isQuarantined = false;
  #ticks = 0;
  #nowMs: number;

  constructor(options: RollbackDetectorOptions) {
    this.#options = options;
    this.#nowMs = options.nowMs;
    this.#votes = new VoteGuard(options);
    this.watermarks = new Watermarks(options.watermarks);
    this.#bootEpochNote = encodePeerNote({
      bootEpoch: options.bootEpoch,
      watermarks: [],
      epochs: [],
    });
  }

  get isQuarantined(): boolean {
    return this.#isQuarantined;
  }

  /**
   * Whether this member may not campaign yet, because a rollback of its disk is neither proven nor
   * ruled out. Either too few peers have completed the startup handshake, or its log is behind
   * theirs.
   */
  get isSuspect(): boolean {
    return !this.#isQuarantined && !this.mayCampaign;
  }

  /**
   * Milliseconds since the last append or acknowledgement from member `id`; Infinity if there has
   * been none. The time keeps growing for a quarantined member, which sends neither message.
   */
  silentMs(id: bigint): number {
    return this.#nowMs - (this.#heard.get(id)?.atMs ?? Number.NEGATIVE_INFINITY);
  }

  /** Voters whose handshake is not done yet. */
  get missing(): readonly bigint[] {
    return this.#votes.missing;
  }

  /** The voters that the first election of an empty cluster waits for. */
  get missingAtBootstrap(): readonly bigint[] {
    return this.#votes.missingAtBootstrap;
  }

  /**
   * Checks for a disk rollback, by comparing this member's disk with the progress (`watermark`)
   * that it recorded in its witness file, outside the data directory. Ignores a watermark that
   * belongs to another member.
   */
  witnessed(watermark: Watermark): void {
    if (watermark.id === this.#options.id) this.#check(watermark);
  }

  /** Quarantines this member if it lacks state that the watermark says it has acknowledged. */
  #check(watermark: Watermark): void {
    const loss = this.#lossBy(watermark);
    if (loss !== undefined) this.prove(loss);
  }

  #lossBy(watermark: Watermark): Loss | undefined {
    const { bootEpoch, view } = this.#options;
    const evidence = lossOf({ bootEpoch, ...view() }, watermark);
    if (evidence !== undefined) return { reason: "rolled-back", evidence };
    const earlier = earlierLossOf(bootEpoch, watermark);
    return earlier === undefined ? undefined : { reason: "forked", evidence: earlier };
  }

  /**
   * Whether the message proves that this member's disk was rolled back. Unlike `takes`, this does
   * not quarantine the member.
   */
  showsRollback({ note }: Message): boolean {
    const watermarks = (note && decodePeerNote(note))?.watermarks ?? [];
    return watermarks.some((one) => one.id === this.#options.id && this.#lossBy(one) !== undefined);
  }

  /** Quarantines this member and reports the loss, unless it is quarantined already. */
  prove(loss: Loss): void {
    if (this.#isQuarantined) return;
    this.silence();
    this.#options.proven(loss);
  }

  /** Quarantines this member without reporting a data loss: it takes no further part in Raft. */
  silence(): void {
    this.#isQuarantined = true;
  }

  /* Votes */

  get mayVote(): boolean {
    return !this.#isQuarantined && this.#votes.mayVote;
  }

  get mayCampaign(): boolean {
    return !this.#isQuarantined && this.#votes.mayCampaign;
  }

  /* Outgoing messages */

  /**
   * Called for each outgoing Raft message. Attaches this member's boot epoch (its start counter)
   * and, for some message types, its record of each member's durable progress. Returns false if the
   * message must be dropped, because this member is quarantined.
   */
  sends(message: Message): boolean {
    const { type } = message;
    if (this.#isQuarantined && type !== HELLO_RESP) return false;
    if (type === APP) message.note = this.#bootEpochNote;
    else if (isAcknowledgement(message)) message.note = this.#ackNoteNow();
    else if (WITH_WATERMARKS.has(type)) message.note = this.#fullNote(message);
    return true;
  }

  /**
   * Returns the metadata to attach to acknowledgements. It lists the latest known boot epoch (start
   * counter) of every member. The leader needs these to stop counting acknowledgements that a
   * member sent before it restarted, since that member's disk may have been rolled back.
   */
  #ackNoteNow(): Buffer {
    const { bootEpoch } = this.#options;
    this.#ackNote ??= encodePeerNote({
      bootEpoch,
      watermarks: [],
      epochs: this.watermarks.epochs(),
    });
    return this.#ackNote;
  }

  #fullNote({ to, type }: Message): Buffer {
    const { id, bootEpoch, view } = this.#options;
    const { isLeader, isLeaderOnDisk, term, committed, applied } = view();
    if (isLeader) this.watermarks.committed(term, committed);
    // A quarantined member does not share its watermarks, since they may be from the discarded
    // timeline of a fork. A new member would pass them to the members of the chosen timeline, which
    // would wrongly conclude that they were rolled back.
    const shared = this.#isQuarantined ? [] : this.watermarks.all();
    const watermarks = shared.filter((watermark) => watermark.id !== to && watermark.id !== id);
    const own = { ...this.watermarks.of(id), ...bootEpoch };
    // A leader reports its own durable term, vote and applied index, for peers to remember.
    watermarks.push(isLeaderOnDisk ? { ...own, term, votedTerm: term, stable: applied } : own);
    const superseded =
      type === HELLO || type === HELLO_RESP ? this.watermarks.superseded(to) : undefined;
    if (superseded !== undefined) watermarks.push(superseded);
    watermarks.push(this.watermarks.of(to));
    return encodePeerNote({ bootEpoch, watermarks, epochs: [] });
  }

  /* Incoming messages */

  /** Processes a message's boot epoch and watermarks. Returns whether Raft may see the message. */
  takes(message: Message): boolean {
    const { type, from } = message;
    const isRepeated =
      message.note !== undefined && type !== HELLO && this.#hasHeard(from, message.note);
    const note =
      message.note === undefined || isRepeated ? undefined : decodePeerNote(message.note);
    if (note !== undefined) {
      if (this.#holdfastPeers.size < MEMBERS_MAX) this.#holdfastPeers.add(from);
      const comparison = this.#learn(message, note);
      if (type === HELLO) void this.#answer(from);
      if (comparison === "new" && !this.#isQuarantined) this.#sendHandshake(HELLO, from);
      if (comparison === "stale") return false;
    }
    if (type === HELLO || type === HELLO_RESP || this.#isQuarantined) return false;
    if (GUARDED.has(type) && this.#holdfastPeers.has(from) && !this.#votes.hasCompared(from))
      return false;
    if (ELECTING.has(type) && !this.#votes.mayHelpElect(message)) return false;
    this.#recordPromise(message);
    return true;
  }

  /** Whether `note` is the same as the last note processed from this peer, as with most appends. */
  #hasHeard(from: bigint, note: Buffer): boolean {
    const heard = this.#heard.get(from);
    if (heard?.epochsVersion !== this.watermarks.epochsVersion) return false;
    if (compareShort(heard.note, 0, heard.note.length, note, 0, note.length) !== 0) return false;
    heard.atMs = this.#nowMs;
    return true;
  }

  #learn(message: Message, note: PeerNote): EpochComparison {
    const { id: self, onNewBootEpoch, isRemoved, mayBeForeign } = this.#options;
    const { from } = message;
    const before = this.watermarks.of(from).epoch;
    const comparison = this.watermarks.observeEpoch(from, note.bootEpoch);
    if (comparison === "new") {
      this.#ackNote = undefined;
      this.#votes.forget(from);
      if (before > 0) onNewBootEpoch(from);
    }
    for (const watermark of note.watermarks) {
      if (watermark.id === self) this.#checkOwnWatermark(message, watermark);
      // Another incarnation's watermarks would make the peers in this one look rolled back.
      else if (isRemoved(watermark.id) || mayBeForeign(from)) continue;
      else if (this.watermarks.merge(watermark)) this.#epochRaised(watermark.id);
    }
    for (const row of note.epochs) {
      if (row.id === self || isRemoved(row.id)) continue;
      if (this.watermarks.raise(row)) this.#epochRaised(row.id);
    }
    if (note.watermarks.length === 0 && comparison !== "stale" && this.#holdfastPeers.has(from)) {
      const { epochsVersion } = this.watermarks;
      const bytes = Buffer.from(message.note as Buffer);
      this.#heard.set(from, { note: bytes, epochsVersion, atMs: this.#nowMs });
    }
    return comparison;
  }

  #epochRaised(id: bigint): void {
    this.#ackNote = undefined;
    this.#options.onNewBootEpoch(id);
  }

  /**
   * Checks this member's disk against the watermark that a peer keeps for this member. Also marks
   * the handshake with the peer as complete, if the message is a handshake response that carries
   * this member's current boot epoch.
   */
  #checkOwnWatermark(message: Message, watermark: Watermark): void {
    const { bootEpoch } = this.#options;
    this.#check(watermark);
    const isCurrentEpoch =
      watermark.epoch === bootEpoch.epoch && watermark.nonce === bootEpoch.nonce;
    if (message.type !== HELLO_RESP || !isCurrentEpoch || this.#isQuarantined) return;
    this.watermarks.shown(message.from);
    this.#votes.compared(message);
  }

  /** Records the vote or log index that a response shows its sender to have made durable. */
  #recordPromise({ type, from, term, reject, index }: Message): void {
    if (!this.#holdfastPeers.has(from)) return;
    if (type === VOTE_RESP) {
      this.watermarks.promised(from, { term, isVote: !reject });
    } else if (type === APP_RESP) {
      const { isLeader, term: own, committed } = this.#options.view();
      const isCounted = !reject && isLeader && term === own;
      const match = isCounted ? index : 0;
      this.watermarks.promised(from, { term, match, stable: Math.min(match, committed) });
    }
  }

  /**
   * Drops all state about removed members. The state does not return, because `#learn` ignores
   * peers' reports about removed members.
   */
  forgetRemoved(): void {
    const { isRemoved } = this.#options;
    this.watermarks.forget(isRemoved);
    for (const id of this.#holdfastPeers) {
      if (!isRemoved(id)) continue;
      this.#holdfastPeers.delete(id);
      this.#votes.forget(id);
      this.#heard.delete(id);
    }
  }

  /* Handshakes */

  /**
   * Sends the first handshake to each peer. The voters that peers listed at startup
   * (`listedVoters`) are included, because after a crash the store may not list the members yet.
   */
  start(): void {
    const { others, listedVoters = [] } = this.#options;
    const ids = new Set([...others().map(({ id }) => id), ...listedVoters]);
    for (const id of ids) this.#sendHandshake(HELLO, id);
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#ticks += 1;
    this.#votes.tick(nowMs);
    if (this.#isQuarantined) return;
    const isEager = this.#ticks <= HANDSHAKES_EAGER || this.#ticks % HANDSHAKE_TICKS === 0;
    // Include peers that have contacted us, since a joining member has no member list yet.
    const ids = new Set(this.#holdfastPeers);
    if (isEager) for (const { id } of this.#options.others()) ids.add(id);
    // A peer's lists of voters may have changed since its response, as when it replayed its log.
    const isRepeated =
      this.#options.protection === "strict" &&
      this.#ticks % HANDSHAKE_TICKS === 0 &&
      !this.#options.view().hasLeader &&
      !this.#votes.mayCampaign;
    for (const id of ids)
      if (isRepeated || !this.#votes.hasCompared(id)) this.#sendHandshake(HELLO, id);
    const term = isRepeated ? this.#votes.missedTerm : undefined;
    if (term !== undefined) this.#options.onMissedTerm?.(term);
  }

  /**
   * Responds to a peer's handshake. The peer's new boot epoch (start counter) is saved to disk
   * first, so that this member still knows of the peer's restart after a crash.
   */
  async #answer(to: bigint): Promise<void> {
    if (!(await this.#options.save())) return;
    this.#sendHandshake(HELLO_RESP, to);
    this.#options.onAnswered?.();
  }

  #sendHandshake(type: number, to: bigint): void {
    const { id, send } = this.#options;
    const own = type === HELLO_RESP ? this.#votes.describe() : {};
    send({ ...emptyRaftMessage(), ...own, type, from: id, to });
  }
}
