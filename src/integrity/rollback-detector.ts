/**
 * Whether this member's disk went back in time, and what its peers may count on until that is known
 * (docs/design/integrity.md).
 *
 * Every member keeps floors of the others (watermarks.ts). The first words that two members
 * exchange compare: each tells what it knows of the other, and each judges itself. Until that has
 * happened with a peer, this member follows it in nothing; until it has happened with enough of
 * them, it neither votes nor stands. A member that finds that it lost what it promised says nothing
 * more: it is quarantined.
 *
 * What a member says counts only in its latest life that is known of (Michael et al., DISC 2017,
 * crash vectors): a vote or an acknowledgement that is still on its way from an earlier one may be
 * of things that the disk has lost since.
 *
 * Peers that never show a life are etcd's: nothing is asked of them.
 */
import { compareShort, quorumSize } from "../base/index.ts";
import type { Loss, StoredBootEpoch } from "../datadir/index.ts";
import {
  decodePeerNote,
  emptyRaftMessage,
  encodePeerNote,
  type Watermark,
  type Message,
  MessageType,
  type PeerNote,
} from "../wire/index.ts";
import { earlierLossOf, Watermarks, lossOf, MEMBERS_MAX, type Sighting } from "./watermarks.ts";

/** `detect`: a peer that cannot be reached is waited for a moment. `strict`: for ever. */
export type RollbackProtection = "detect" | "strict";

/** What the consensus of this member stands at. */
export interface RollbackDetectorView {
  readonly term: number;
  readonly votedTerm: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly committed: number;
  readonly applied: number;
  readonly isLeader: boolean;
  /**
   * It leads, and its own vote for that is on its disk: the votes of the others may have come first
   * (thesis 10.2.1).
   */
  readonly isLeaderOnDisk: boolean;
}

export interface RollbackDetectorOptions {
  readonly id: bigint;
  readonly life: StoredBootEpoch;
  /** What was stored of the others. */
  readonly floors: readonly Watermark[];
  readonly protection: RollbackProtection;
  /** Monotonic, as `tick` is given it. */
  readonly nowMs: number;
  /** How long `detect` waits for peers that do not answer. */
  readonly waitMs: number;
  readonly view: () => RollbackDetectorView;
  /** All members but this one. */
  readonly others: () => readonly { readonly id: bigint; readonly isVoter: boolean }[];
  /** The cluster removed it, and will not have it again. */
  readonly isRemoved: (id: bigint) => boolean;
  readonly send: (message: Message) => void;
  /** Brings the floors to the disk; whether that went well. Never rejects. */
  readonly save: () => Promise<boolean>;
  /** What `id` promised in an earlier life counts no more. */
  readonly reborn: (id: bigint) => void;
  /** This member has lost Raft state. Called at most once. */
  readonly proven: (loss: Loss) => void;
}

const { APP, APP_RESP, HEARTBEAT, HEARTBEAT_RESP, VOTE, VOTE_RESP } = MessageType;
const { HELLO, HELLO_RESP, PRE_VOTE, PRE_VOTE_RESP, SNAP, TIMEOUT_NOW } = MessageType;

/** What is taken only from a peer that was compared with. */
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
/** What says all that its sender knows. */
const TELLING: ReadonlySet<number> = new Set([
  HEARTBEAT,
  VOTE,
  PRE_VOTE,
  VOTE_RESP,
  PRE_VOTE_RESP,
  HELLO,
  HELLO_RESP,
]);
/** Calls of `tick` between two greetings of one that does not answer, after the first ones. */
const HANDSHAKE_TICKS = 20;
const HANDSHAKES_EAGER = 20;

interface Heard {
  readonly note: Buffer;
  /** Of the floors, when it had been learnt. */
  readonly livesVersion: number;
  /** When it came last. */
  atMs: number;
}

/** How far a peer was when it answered. */
interface Position {
  readonly term: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
}

export class RollbackDetector {
  readonly floors: Watermarks;
  readonly #options: RollbackDetectorOptions;
  readonly #lifeNote: Buffer;
  #ackNote: Buffer | undefined;
  /** Peers that showed a life since this one began. */
  readonly #ours = new Set<bigint>();
  readonly #compared = new Map<bigint, Position>();
  /** The last note of each peer that told of lives alone, all of them known. */
  readonly #heard = new Map<bigint, Heard>();
  #isQuarantined = false;
  /** The commit index when this member last learned that an operator had accepted a loss. */
  #acceptedAtCommit: number | undefined;
  #ticks = 0;
  #nowMs: number;
  #hasVoted = false;

  constructor(options: RollbackDetectorOptions) {
    this.#options = options;
    this.#nowMs = options.nowMs;
    this.floors = new Watermarks(options.floors);
    const { epoch, base } = options.life;
    if (base === epoch) this.#acceptedAtCommit = options.view().committed;
    this.#lifeNote = encodePeerNote({ life: options.life, floors: [], epochs: [] });
  }

  get isQuarantined(): boolean {
    return this.#isQuarantined;
  }

  /**
   * An operator has accepted the loss of writes, here or on a peer, and this member has committed
   * nothing since. A conflict with the leader's log is then what the operator chose.
   */
  get isLossAccepted(): boolean {
    return this.#acceptedAtCommit === this.#options.view().committed;
  }

  /** It was not compared with enough others, or is not as far as they were: it does not stand. */
  get isSuspect(): boolean {
    return !this.#isQuarantined && !this.mayStand;
  }

  /**
   * How long ago something came of `id` that a member in quarantine does not say. Infinite when
   * nothing ever did.
   */
  silentMs(id: bigint): number {
    return this.#nowMs - (this.#heard.get(id)?.atMs ?? Number.NEGATIVE_INFINITY);
  }

  /** Voters that it waits for. */
  get missing(): readonly bigint[] {
    const voters = this.#options.others().filter(({ isVoter }) => isVoter);
    return voters.filter(({ id }) => !this.#compared.has(id)).map(({ id }) => id);
  }

  /** What this member itself noted of its promises, on a disk of its own. */
  witnessed(floor: Watermark): void {
    if (floor.id === this.#options.id) this.#check(floor);
  }

  /** Quarantines this member if it lacks what `floor` says it has promised. */
  #check(floor: Watermark): void {
    const { life, view } = this.#options;
    const evidence = lossOf({ life, ...view() }, floor);
    if (evidence !== undefined) return this.prove({ reason: "rolled-back", evidence });
    const earlier = earlierLossOf(life, floor);
    if (earlier !== undefined) this.prove({ reason: "forked", evidence: earlier });
  }

  /** Quarantines this member and reports the loss, unless it is quarantined already. */
  prove(loss: Loss): void {
    if (this.#isQuarantined) return;
    this.silence();
    this.#options.proven(loss);
  }

  /** From now on this member takes no part in Raft. */
  silence(): void {
    this.#isQuarantined = true;
  }

  /* Votes */

  get mayVote(): boolean {
    if (this.#isQuarantined) return false;
    if (!this.#hasVoted) this.#hasVoted = this.#isComparedEnough();
    return this.#hasVoted;
  }

  /** With `strict` its vote for itself is as one for any candidate. */
  get mayStand(): boolean {
    if (this.mayVote) return true;
    const view = this.#options.view();
    return this.#mayVoteAt({ ...view, term: view.term + 1 });
  }

  #isComparedEnough(): boolean {
    const { protection, life, waitMs, others, nowMs } = this.#options;
    const voters = others().filter(({ isVoter }) => isVoter);
    const compared = voters.filter(({ id }) => this.#compared.has(id));
    const isAll = compared.length === voters.length;
    // A member that never lived before has promised nothing.
    // Nor has one with an empty log whose loss an operator accepted.
    const isNew = life.epoch === 1 || (life.base > 0 && this.#options.view().lastIndex === 0);
    if (protection === "strict") return (isAll && isNew) || this.#isCovered(this.#options.view());
    return isAll || isNew || this.#nowMs - nowMs >= waitMs;
  }

  /**
   * Some voters are missing. Whatever is committed is on a quorum, so that of n voters any
   * n - quorum + 1 others have all of it between them, and know of every term that was won: it is
   * enough to be as far as they were. Of a candidate the same is enough for a vote: else a member
   * that lags would wait for one that was removed since, and the others for its vote.
   */
  #isCovered({ term, lastTerm, lastIndex }: Position): boolean {
    const voters = this.#options.others().filter(({ isVoter }) => isVoter);
    const compared = voters.flatMap(({ id }) => this.#compared.get(id) ?? []);
    const quorum = quorumSize(voters.length + 1);
    if (compared.length < voters.length + 1 - quorum + 1) return false;
    return compared.every((theirs) => {
      if (theirs.term >= term) return false;
      return (
        lastTerm > theirs.lastTerm ||
        (lastTerm === theirs.lastTerm && lastIndex >= theirs.lastIndex)
      );
    });
  }

  /** What asks for its vote, or has it stand. */
  #mayHelpElect({ type, term, logTerm, index }: Message): boolean {
    if (type === TIMEOUT_NOW) return this.mayStand;
    return this.mayVote || this.#mayVoteAt({ term, lastTerm: logTerm, lastIndex: index });
  }

  /** For a candidate that stands in this term, and is that far. */
  #mayVoteAt(candidate: Position): boolean {
    if (this.#isQuarantined || this.#options.protection !== "strict") return false;
    return this.#isCovered(candidate);
  }

  /* Messages out */

  /** Adds what the peer needs to know. False: it is not to be sent. */
  sends(message: Message): boolean {
    const { type } = message;
    if (this.#isQuarantined && type !== HELLO_RESP) return false;
    if (type === APP) message.note = this.#lifeNote;
    else if (type === APP_RESP || type === HEARTBEAT_RESP) message.note = this.#ackNoteNow();
    else if (TELLING.has(type)) message.note = this.#fullNote(message);
    return true;
  }

  /** Whoever counts an acknowledgement has to know of all lives that its sender knows of. */
  #ackNoteNow(): Buffer {
    const { life } = this.#options;
    this.#ackNote ??= encodePeerNote({ life, floors: [], epochs: this.floors.epochs() });
    return this.#ackNote;
  }

  #fullNote({ to, type }: Message): Buffer {
    const { id, life, view } = this.#options;
    const floors = this.floors.all().filter((floor) => floor.id !== to && floor.id !== id);
    const { isLeaderOnDisk, term, applied } = view();
    const own = { ...this.floors.of(id), ...life };
    // It has voted for itself, and what it has applied is on its disk.
    floors.push(isLeaderOnDisk ? { ...own, term, votedTerm: term, stable: applied } : own);
    const superseded =
      type === HELLO || type === HELLO_RESP ? this.floors.superseded(to) : undefined;
    if (superseded !== undefined) floors.push(superseded);
    floors.push(this.floors.of(to));
    return encodePeerNote({ life, floors, epochs: [] });
  }

  /* Messages in */

  /** Whether the consensus may have it. */
  takes(message: Message): boolean {
    const { type, from } = message;
    const isRepeated =
      message.note !== undefined && type !== HELLO && this.#hasHeard(from, message.note);
    const note =
      message.note === undefined || isRepeated ? undefined : decodePeerNote(message.note);
    if (note !== undefined) {
      if (this.#ours.size < MEMBERS_MAX) this.#ours.add(from);
      const sighting = this.#learn(message, note);
      if (type === HELLO) void this.#answer(from);
      if (sighting === "new" && !this.#isQuarantined) this.#greet(HELLO, from);
      if (sighting === "stale") return false;
    }
    if (type === HELLO || type === HELLO_RESP || this.#isQuarantined) return false;
    if (GUARDED.has(type) && this.#ours.has(from) && !this.#compared.has(from)) return false;
    if (ELECTING.has(type) && !this.#mayHelpElect(message)) return false;
    this.#remember(message);
    return true;
  }

  /** Appends and their answers repeat the same lives, thousands of times a second. */
  #hasHeard(from: bigint, note: Buffer): boolean {
    const heard = this.#heard.get(from);
    if (heard?.livesVersion !== this.floors.livesVersion) return false;
    if (compareShort(heard.note, 0, heard.note.length, note, 0, note.length) !== 0) return false;
    heard.atMs = this.#nowMs;
    return true;
  }

  #learn(message: Message, note: PeerNote): Sighting {
    const { id: self, reborn, isRemoved } = this.#options;
    const { from } = message;
    const before = this.floors.of(from).epoch;
    const { acceptedLosses } = this.floors;
    const sighting = this.floors.sighted(from, note.life);
    if (sighting === "new") {
      this.#ackNote = undefined;
      this.#compared.delete(from);
      if (before > 0) reborn(from);
    }
    for (const floor of note.floors) {
      if (floor.id === self) this.#judge(message, floor);
      else if (!isRemoved(floor.id) && this.floors.merge(floor)) this.#raised(floor.id);
    }
    for (const row of note.epochs) {
      if (row.id === self || isRemoved(row.id)) continue;
      if (this.floors.raise(row)) this.#raised(row.id);
    }
    if (this.floors.acceptedLosses > acceptedLosses) {
      this.#acceptedAtCommit = this.#options.view().committed;
    }
    if (note.floors.length === 0 && sighting !== "stale" && this.#ours.has(from)) {
      const { livesVersion } = this.floors;
      const bytes = Buffer.from(message.note as Buffer);
      this.#heard.set(from, { note: bytes, livesVersion, atMs: this.#nowMs });
    }
    return sighting;
  }

  #raised(id: bigint): void {
    this.#ackNote = undefined;
    this.#options.reborn(id);
  }

  /** Words from before the sender knew of this life may show a loss, never that there is none. */
  #judge(message: Message, floor: Watermark): void {
    const { life } = this.#options;
    this.#check(floor);
    const isOfNow = floor.epoch === life.epoch && floor.nonce === life.nonce;
    if (message.type !== HELLO_RESP || !isOfNow || this.#isQuarantined) return;
    this.floors.shown(message.from);
    const { rejectHint, logTerm, index } = message;
    this.#compared.set(message.from, { term: rejectHint, lastTerm: logTerm, lastIndex: index });
  }

  /** What the sender can not take back. What a leader is it says itself, in notes. */
  #remember({ type, from, term, reject, index }: Message): void {
    if (!this.#ours.has(from)) return;
    if (type === VOTE_RESP) {
      this.floors.promised(from, { term, isVote: !reject });
    } else if (type === APP_RESP) {
      const { isLeader, term: own, committed } = this.#options.view();
      const isCounted = !reject && isLeader && term === own;
      const match = isCounted ? index : 0;
      this.floors.promised(from, { term, match, stable: Math.min(match, committed) });
    }
  }

  /** Forgets the members that were removed: peers that know them still are not believed. */
  forgetRemoved(): void {
    const { isRemoved } = this.#options;
    this.floors.forget(isRemoved);
    for (const id of this.#ours) {
      if (!isRemoved(id)) continue;
      this.#ours.delete(id);
      this.#compared.delete(id);
      this.#heard.delete(id);
    }
  }

  /* Greetings */

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#ticks += 1;
    if (this.#isQuarantined) return;
    const isEager = this.#ticks <= HANDSHAKES_EAGER || this.#ticks % HANDSHAKE_TICKS === 0;
    // A member that joins is heard before it knows who belongs to the cluster.
    const ids = new Set(this.#ours);
    if (isEager) for (const { id } of this.#options.others()) ids.add(id);
    for (const id of ids) if (!this.#compared.has(id)) this.#greet(HELLO, id);
  }

  /** What this member knows of the asker is on its disk before it is told. */
  async #answer(to: bigint): Promise<void> {
    if (!(await this.#options.save())) return;
    this.#greet(HELLO_RESP, to);
  }

  #greet(type: number, to: bigint): void {
    const { id, view, send } = this.#options;
    const message = { ...emptyRaftMessage(), type, from: id, to };
    const { term, lastTerm, lastIndex } = view();
    send({ ...message, rejectHint: term, logTerm: lastTerm, index: lastIndex });
  }
}
