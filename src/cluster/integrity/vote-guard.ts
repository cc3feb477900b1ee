/**
 * Decides when a restarted member may vote and campaign. Its disk may have been rolled back, so it
 * first waits for the handshakes that could reveal that (docs/internals/integrity.md).
 */
import { readUint64Le, writeUint64Le } from "#base";
import { quorumSize } from "#quorum";
import { type BootEpoch, type Message, MessageType } from "#wire";

/**
 * At startup, a member asks its peers whether its disk was rolled back. This setting decides how
 * long it waits for unreachable peers before it votes: up to `waitMs` with `detect`, and with
 * `strict` until enough peers have responded to make a vote safe.
 */
export type RollbackProtection = "detect" | "strict";

/** A member's term and log position. */
export interface Position {
  readonly term: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
}

/** What a peer reported in its handshake response. */
interface Compared extends Position {
  readonly applied: number;
  /** All voters. Empty if it does not know them yet, or runs 0.7.0 or older. */
  readonly voters: readonly bigint[];
}

export interface VoteGuardOptions {
  readonly id: bigint;
  readonly bootEpoch: BootEpoch;
  readonly protection: RollbackProtection;
  /** Start time, on the monotonic clock that `tick` receives. */
  readonly nowMs: number;
  /** How long after startup to wait for this peer's handshake response, in `detect` mode. */
  readonly waitMs: (id: bigint) => number;
  readonly view: () => Position & { readonly committed: number; readonly applied: number };
  /** All members but this one. */
  readonly others: () => readonly { readonly id: bigint; readonly isVoter: boolean }[];
  /** All voters as of the applied index, this member included if it is one. */
  readonly voters: () => readonly bigint[];
  /** The other voters, as listed by this member's peers. Used while the local log is empty. */
  readonly listedVoters?: readonly bigint[];
}

/**
 * After an accepted data loss, a member with an empty log votes only for the most up-to-date voter
 * that still has data. This restriction ends after this many ticks, because that voter may be
 * unable to campaign.
 */
const SURVIVOR_TICKS = 200;
const ID_BYTES = 8;

function isUpToDate(own: Position, { lastTerm, lastIndex }: Position): boolean {
  return own.lastTerm > lastTerm || (own.lastTerm === lastTerm && own.lastIndex >= lastIndex);
}

export class VoteGuard {
  readonly #options: VoteGuardOptions;
  /** The peers whose handshake is done. */
  readonly #compared = new Map<bigint, Compared>();
  #ticks = 0;
  #nowMs: number;
  #isVotingAllowed = false;

  constructor(options: VoteGuardOptions) {
    this.#options = options;
    this.#nowMs = options.nowMs;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#ticks += 1;
  }

  /** The fields of a handshake that describe this member to a peer's guard. */
  describe(): Partial<Message> {
    const { term, lastTerm, lastIndex, applied, committed } = this.#options.view();
    // While this member replays its log, its list of voters may be long outdated.
    const voters = applied >= committed ? this.#options.voters() : [];
    const context = Buffer.alloc(voters.length * ID_BYTES);
    for (const [at, id] of voters.entries()) writeUint64Le(context, id, at * ID_BYTES);
    return { rejectHint: term, logTerm: lastTerm, index: lastIndex, commit: applied, context };
  }

  /** Records a peer's handshake response. A later one counts only if it lists other voters. */
  compared({ from, rejectHint, logTerm, index, commit, context }: Message): void {
    const length = Math.floor(context.length / ID_BYTES);
    const voters = Array.from({ length }, (_, at) => readUint64Le(context, at * ID_BYTES));
    const known = this.#compared.get(from)?.voters;
    if (known !== undefined && (length === 0 || known.join() === voters.join())) return;
    const position = { term: rejectHint, lastTerm: logTerm, lastIndex: index };
    this.#compared.set(from, { ...position, applied: commit, voters });
  }

  /** Whether to repeat completed handshakes, to learn that a missing voter was removed. */
  get isAskingAgain(): boolean {
    return this.#options.protection === "strict" && !this.mayVote && this.missing.length > 0;
  }

  hasCompared(id: bigint): boolean {
    return this.#compared.has(id);
  }

  /** Called when a peer has restarted or was removed. */
  forget(id: bigint): void {
    this.#compared.delete(id);
  }

  /** Voters whose handshake is not done yet. */
  get missing(): readonly bigint[] {
    return this.#otherVoters().filter((id) => !this.#compared.has(id));
  }

  /**
   * The other voters. With `strict` protection, a new member whose log is still empty uses the list
   * that its peers gave it when it joined.
   */
  #otherVoters(): readonly bigint[] {
    const { protection, view, listedVoters = [] } = this.#options;
    const voters = this.#storedVoters();
    const isEmpty = voters.length === 0 && view().lastIndex === 0;
    return isEmpty && protection === "strict" ? listedVoters : voters;
  }

  #storedVoters(): readonly bigint[] {
    return this.#options.others().flatMap(({ id, isVoter }) => (isVoter ? id : []));
  }

  get mayVote(): boolean {
    if (!this.#isVotingAllowed) this.#isVotingAllowed = this.#isComparedEnough();
    return this.#isVotingAllowed;
  }

  /** Whether this member may campaign, which is whenever it could vote for itself in a new term. */
  get mayCampaign(): boolean {
    if (this.mayVote) return true;
    // A sole voter has no peer to check its disk against, so it may campaign. Unlike `mayVote`,
    // this result is not cached: a member that replays its log from the start briefly appears to be
    // alone.
    if (this.#storedVoters().length === 0) return true;
    const view = this.#options.view();
    return this.#mayVoteAt({ ...view, term: view.term + 1 });
  }

  /** Whether to accept a vote request or a MsgTimeoutNow. */
  mayHelpElect({ type, term, logTerm, index }: Message): boolean {
    if (type === MessageType.TIMEOUT_NOW) return this.mayCampaign;
    const candidate = { term, lastTerm: logTerm, lastIndex: index };
    return this.#isBestSurvivor(candidate) && (this.mayVote || this.#mayVoteAt(candidate));
  }

  #isComparedEnough(): boolean {
    const { protection, bootEpoch, waitMs, view, nowMs } = this.#options;
    const isAll = this.#storedVoters().every((id) => this.#compared.has(id));
    // A member has no acknowledgements to lose if this is its first start, or if its log is empty
    // and an operator has accepted that loss.
    const isNew = bootEpoch.epoch === 1 || (bootEpoch.base > 0 && view().lastIndex === 0);
    if (protection === "strict") return (isAll && isNew) || this.#mayVoteAt(view());
    return isNew || this.missing.every((id) => this.#nowMs - nowMs >= waitMs(id));
  }

  /** Whether `strict` protection allows a vote for a candidate at this term and log position. */
  #mayVoteAt(candidate: Position): boolean {
    if (this.#options.protection !== "strict") return false;
    const newer = this.#newerVoters();
    if (newer !== undefined && this.#isCovered(candidate, newer)) return true;
    return this.#isCovered(candidate, this.#otherVoters());
  }

  /**
   * The other voters according to the peer that has applied the most, if that is more than this
   * member. This member cannot learn of a removal from its log until it has helped to elect a
   * leader. The whole list is taken, because the peer may also know of added voters.
   */
  #newerVoters(): readonly bigint[] | undefined {
    const { id: self, view } = this.#options;
    const [newest] = [...this.#compared.values()].sort((a, b) => b.applied - a.applied);
    if (newest === undefined || newest.applied <= view().applied) return undefined;
    return newest.voters.includes(self) ? newest.voters.filter((id) => id !== self) : undefined;
  }

  /**
   * Whether a candidate with this term and log position is safe to vote for, even though some of
   * the other `voters` have not completed their handshake.
   *
   * Every committed entry is stored on a quorum. With n voters, any n - quorum + 1 peers therefore
   * together hold every committed entry and know every term that had a leader. A candidate is safe
   * if it has a later term than that many peers, and a log at least as up to date.
   *
   * The rule applies to any candidate, not only to this member. Otherwise a lagging member would
   * wait for a peer that has since been removed, while the other members wait for its vote.
   */
  #isCovered(candidate: Position, voters: readonly bigint[]): boolean {
    const compared = voters.flatMap((id) => this.#compared.get(id) ?? []);
    const quorum = quorumSize(voters.length + 1);
    if (compared.length < voters.length + 1 - quorum + 1) return false;
    return compared.every(
      (theirs) => theirs.term < candidate.term && isUpToDate(candidate, theirs),
    );
  }

  /**
   * The voters that may still have the data that this member lost. To get this member's vote, a
   * candidate's log must be as up to date as their logs. The list is empty unless this member has
   * just started with an empty log after an operator accepted the data loss.
   */
  get survivors(): readonly bigint[] {
    const { bootEpoch, view, listedVoters = [] } = this.#options;
    const isEmptied = this.#ticks <= SURVIVOR_TICKS && bootEpoch.base > 0 && view().lastIndex === 0;
    return isEmptied ? listedVoters : [];
  }

  /**
   * Whether the candidate's log is as up to date as that of every surviving voter. Raft lets a
   * member with an empty log vote for anyone, so several such members could elect a lagging
   * survivor.
   */
  #isBestSurvivor(candidate: Position): boolean {
    const { nowMs, waitMs } = this.#options;
    return this.survivors.every((id) => {
      const theirs = this.#compared.get(id);
      return theirs ? isUpToDate(candidate, theirs) : this.#nowMs - nowMs >= waitMs(id);
    });
  }
}
