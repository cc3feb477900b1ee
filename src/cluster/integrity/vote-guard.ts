/**
 * Decides when a restarted member may vote and campaign. Its disk may have been rolled back, so it
 * first waits for the handshakes that could reveal that (docs/internals/integrity.md).
 */
import { quorumSize } from "#quorum";
import { type BootEpoch, type Message, MessageType } from "#wire";
import { decodeVoterLists, encodeVoterLists, type VoterList } from "./voter-lists.ts";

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
  readonly lists: readonly VoterList[];
}

export interface VoteGuardOptions {
  readonly id: bigint;
  readonly bootEpoch: BootEpoch;
  /** Read at each use, because it can change. */
  readonly protection: RollbackProtection;
  /** Whether the member's cluster was bootstrapped without data, as opposed to restored. */
  readonly beganEmpty?: boolean;
  /** Start time, on the monotonic clock that `tick` receives. */
  readonly nowMs: number;
  /** How long after startup to wait for this peer's handshake response, in `detect` mode. */
  readonly waitMs: (id: bigint) => number;
  readonly view: () => Position;
  /** All members but this one. */
  readonly others: () => readonly { readonly id: bigint; readonly isVoter: boolean }[];
  /** The voters as of the applied index, followed by those after each later change in the log. */
  readonly voterLists: () => readonly VoterList[];
  /** The other voters, as listed by this member's peers. Used while the local log is empty. */
  readonly listedVoters?: readonly bigint[];
}

/** The term of the entries that a bootstrap writes. Every leader has a later term. */
const BOOTSTRAP_TERM = 1;

function isUpToDate(own: Position, { lastTerm, lastIndex }: Position): boolean {
  return own.lastTerm > lastTerm || (own.lastTerm === lastTerm && own.lastIndex >= lastIndex);
}

/** Whether member `id` is a voter in the list, and not the only one. */
function isShared({ voters }: VoterList, id: bigint): boolean {
  return voters.length > 1 && voters.includes(id);
}

export class VoteGuard {
  readonly #options: VoteGuardOptions;
  /** The peers whose handshake is done. */
  readonly #compared = new Map<bigint, Compared>();
  /** The etcd members, which make no handshake, that have campaigned with a bootstrap's log. */
  readonly #emptyEtcds = new Set<bigint>();
  #nowMs: number;
  #isVotingAllowed = false;

  constructor(options: VoteGuardOptions) {
    this.#options = options;
    this.#nowMs = options.nowMs;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
  }

  /** The fields of a handshake response that describe this member to a peer's guard. */
  describe(): Partial<Message> {
    const { term, lastTerm, lastIndex } = this.#options.view();
    const context = encodeVoterLists(this.#options.voterLists());
    return { rejectHint: term, logTerm: lastTerm, index: lastIndex, context };
  }

  /** Records a peer's handshake response. */
  compared({ from, rejectHint, logTerm, index, context }: Message): void {
    const position = { term: rejectHint, lastTerm: logTerm, lastIndex: index };
    this.#compared.set(from, { ...position, lists: decodeVoterLists(context) });
  }

  hasCompared(id: bigint): boolean {
    return this.#compared.has(id);
  }

  /** Called when a peer has restarted or was removed. */
  forget(id: bigint): void {
    this.#compared.delete(id);
  }

  /** Voters whose handshake is not done yet. With `strict`, also those that a log adds. */
  get missing(): readonly bigint[] {
    const { id: self, protection, voterLists } = this.#options;
    const logs = protection === "strict" ? [voterLists(), ...this.#peersLists()] : [];
    const added = logs.flatMap((lists) => (lists.length > 1 && lists.at(-1)?.voters) || []);
    const voters = new Set([...this.#otherVoters(), ...added]);
    return [...voters].filter((id) => id !== self && !this.#compared.has(id));
  }

  #peersLists(): (readonly VoterList[])[] {
    return Array.from(this.#compared.values(), ({ lists }) => lists);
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

  /**
   * The voters that must respond before this member helps to create an empty cluster. Any of them
   * may have the data of an existing cluster, since a host without its volume looks like a new one.
   */
  get missingAtBootstrap(): readonly bigint[] {
    const { id: self, beganEmpty, view, voterLists } = this.#options;
    if (beganEmpty !== true || view().lastTerm > BOOTSTRAP_TERM) return [];
    const hasResponded = (id: bigint): boolean =>
      id === self || this.#compared.has(id) || this.#emptyEtcds.has(id);
    return (voterLists().at(-1)?.voters ?? []).filter((id) => !hasResponded(id));
  }

  /** Whether this member may campaign, which is whenever it could vote for itself in a new term. */
  get mayCampaign(): boolean {
    if (this.missingAtBootstrap.length > 0) return false;
    if (this.mayVote) return true;
    // A sole voter has no peer to check its disk against, so it may campaign. Unlike `mayVote`,
    // this result is not cached: a member that replays its log from the start briefly appears to be
    // alone.
    if (this.#storedVoters().length === 0) return true;
    const view = this.#options.view();
    return this.#mayVoteAt({ ...view, term: view.term + 1 });
  }

  /**
   * A peer's later term, if this member could campaign after entering it. No Raft message may ever
   * bring that term, because a peer whose log is behind does not campaign either.
   */
  get missedTerm(): number | undefined {
    const term = Math.max(0, ...Array.from(this.#compared.values(), (peer) => peer.term));
    const view = this.#options.view();
    return term > view.term && this.#mayVoteAt({ ...view, term: term + 1 }) ? term : undefined;
  }

  /** Whether to accept a vote request or a MsgTimeoutNow. */
  mayHelpElect({ type, from, term, logTerm, index, note }: Message): boolean {
    if (type === MessageType.TIMEOUT_NOW) return this.mayCampaign;
    if (logTerm <= BOOTSTRAP_TERM) {
      if (note === undefined && this.missingAtBootstrap.includes(from)) this.#emptyEtcds.add(from);
      if (this.missingAtBootstrap.length > 0) return false;
    }
    const candidate = { term, lastTerm: logTerm, lastIndex: index };
    return this.mayVote || this.#mayVoteAt(candidate);
  }

  #isComparedEnough(): boolean {
    const { protection, bootEpoch, waitMs, view, nowMs } = this.#options;
    const isAll = this.#storedVoters().every((id) => this.#compared.has(id));
    // A member has no acknowledgements to lose if this is its first start.
    const isNew = bootEpoch.epoch === 1;
    if (protection === "strict") return (isAll && isNew) || this.#mayVoteAt(view());
    return isNew || this.missing.every((id) => this.#nowMs - nowMs >= waitMs(id));
  }

  /** Whether `strict` protection allows a vote for a candidate at this term and log position. */
  #mayVoteAt(candidate: Position): boolean {
    if (this.#options.protection !== "strict") return false;
    const { id: self, voterLists } = this.#options;
    const own = voterLists();
    const logs = [own, ...this.#peersLists()];
    const changed = logs.flatMap((lists) => lists.slice(1));
    const isCovered = (voters: readonly bigint[]): boolean =>
      this.#isCovered(
        candidate,
        voters.filter((id) => id !== self),
      );
    // Any change in a log may be committed, so writes may rest on the voters that it leaves.
    const isCoveredFrom = ({ index, voters }: VoterList): boolean =>
      isCovered(voters) &&
      changed.every(
        (list) => list.index <= index || !isShared(list, self) || isCovered(list.voters),
      );
    // This member cannot learn of a removal from its log until it has helped to elect a leader. So
    // it may also start from the voters of the peer that has applied the most.
    const [newest] = logs.flatMap(([applied]) => applied ?? []).sort((a, b) => b.index - a.index);
    if (
      newest !== undefined &&
      newest !== own[0] &&
      isShared(newest, self) &&
      isCoveredFrom(newest)
    )
      return true;
    return isCoveredFrom({ index: own[0]?.index ?? 0, voters: this.#otherVoters() });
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
}
