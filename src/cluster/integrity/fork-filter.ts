/**
 * Blocks Raft traffic between the two sides (timelines) of a forked cluster. A fork arises when a
 * majority of the members have their disks rolled back and then accept writes. The two logs can
 * have different entries at the same term and index, which Raft would not notice.
 *
 * Handshakes, votes and snapshots carry the sender's lineage (a summary of its writes), and entries
 * are accepted only after a handshake (rollback-detector.ts). A forked peer's messages are hidden
 * from the rollback detector too, because their watermarks would quarantine a working cluster.
 *
 * A member that crashed may not know that its last entries were committed. If a rolled-back cluster
 * lacks these entries, that also counts as a fork, because the cluster may have acknowledged them
 * to clients before the rollback.
 *
 * A returning member may prove that its peers were rolled back although no client write was lost.
 * Its log may still differ from theirs, so peers that have a leader block it, and it is replaced.
 */
import { abridged, areForked, coverage, LINEAGE, type Lineage } from "#lineage";
import { boolean, type Infer, object, parseAs } from "#schema";
import { emptyRaftMessage, type Message, MessageType } from "#wire";
import { MEMBERS_MAX } from "./watermarks.ts";

const { HELLO, HELLO_RESP, PRE_VOTE, PRE_VOTE_RESP, VOTE, VOTE_RESP } = MessageType;
const VOTING: ReadonlySet<number> = new Set([PRE_VOTE, PRE_VOTE_RESP, VOTE, VOTE_RESP]);
/**
 * The most spans of a lineage (the summary of a member's writes) that a vote message carries. The
 * limit keeps the message small enough to be sent in one network round trip.
 */
const VOTE_SPANS_MAX = 64;
/**
 * How many election timeouts a member waits before reporting a fork, when rolled-back peers block
 * its messages. If only a minority was rolled back, the member finds a leader in this time, and the
 * minority is repaired instead.
 */
const APART_TIMEOUTS = 4;

/** What a member tells its peers about its data. */
export type TimelineReport = Infer<typeof TIMELINE_REPORT>;
const TIMELINE_REPORT = object({
  /** The writes that the sender knows to be committed. */
  lineage: LINEAGE,
  hasLeader: boolean,
  /**
   * All writes in the sender's log, committed or not. Set only if the sender has no leader and its
   * log has more writes than `lineage`.
   */
  logged: LINEAGE.optional(),
  /**
   * Set in a handshake response if the handshake request proved that the responder's disk was
   * rolled back.
   */
  wasRolledBack: boolean.optional(),
});

/** Parses a peer's timeline report. Returns undefined if there is none, as with etcd. */
export function parseTimelineReport(json: string | undefined): TimelineReport | undefined {
  return json === undefined ? undefined : parseAs(TIMELINE_REPORT, json);
}

export interface ForkFilterOptions {
  readonly id: bigint;
  readonly own: () => TimelineReport;
  /**
   * Whether a message proves that this member's disk was rolled back, because the sender remembers
   * progress by this member that the disk no longer has.
   */
  readonly showsRollback: (message: Message) => boolean;
  readonly send: (message: Message) => void;
  readonly nowMs: () => number;
  readonly electionTimeoutMs: number;
  /** Called for each message which shows that its sender is on a different timeline of a fork. */
  readonly onFork: (peer: bigint, theirs: TimelineReport) => void;
}

export class ForkFilter {
  readonly #options: ForkFilterOptions;
  readonly #forked = new Set<bigint>();
  /** The time since which each rolled-back peer has been blocking this member. */
  readonly #apartSinceMs = new Map<bigint, number>();

  constructor(options: ForkFilterOptions) {
    this.#options = options;
  }

  /**
   * Called for each outgoing Raft message. Attaches a summary of this member's writes to handshakes
   * and votes, so that the receiver can detect a fork. Returns false if the message must be
   * dropped, because the receiver is on the other side of a fork.
   */
  sends(message: Message): boolean {
    const { type, to } = message;
    if (type === HELLO || type === HELLO_RESP) {
      message.timeline = JSON.stringify(this.#options.own());
      return true;
    }
    if (VOTING.has(type)) {
      const own = this.#options.own();
      const lineage = abridged(own.lineage, VOTE_SPANS_MAX);
      const logged = own.logged && abridged(own.logged, VOTE_SPANS_MAX);
      message.timeline = JSON.stringify({ ...own, lineage, logged });
    }
    return !this.#isForked(to);
  }

  /**
   * Returns whether to accept an incoming Raft message. Messages from a peer on the other side of a
   * fork are rejected.
   */
  takes(message: Message): boolean {
    const { type, from, timeline } = message;
    const { id, own, send, onFork } = this.#options;
    const theirs = parseTimelineReport(timeline);
    const lineage = theirs && this.#forkIn(message, theirs);
    if (theirs === undefined || lineage === undefined) {
      // A handshake that shows no fork unblocks a previously forked peer, since the peer must have
      // restarted with different data.
      if (type === HELLO || type === HELLO_RESP) this.#forked.delete(from);
      return !this.#isForked(from);
    }
    if (this.#forked.size < MEMBERS_MAX) this.#forked.add(from);
    if (type === HELLO) {
      const response = { ...emptyRaftMessage(), type: HELLO_RESP, from: id, to: from };
      const wasRolledBack = lineage === theirs.logged || this.#hasNothingNew(message, theirs);
      send({ ...response, timeline: JSON.stringify({ ...own(), wasRolledBack }) });
    }
    onFork(from, { ...theirs, lineage });
    return false;
  }

  /**
   * Checks whether the sender and this member are on different timelines of a fork. If so, returns
   * the sender's lineage (the summary of its writes); otherwise undefined.
   */
  #forkIn(message: Message, theirs: TimelineReport): Lineage | undefined {
    const { lineage, logged = lineage, hasLeader } = this.#options.own();
    if (areForked(theirs.wasRolledBack ? logged : lineage, theirs.lineage)) return theirs.lineage;
    if (this.#hasNothingNew(message, theirs)) return theirs.lineage;
    if (message.type === HELLO_RESP && this.#isKeptApart(message.from, theirs))
      return theirs.lineage;
    const isForked = hasLeader && areForked(lineage, theirs.logged);
    return isForked && this.#options.showsRollback(message) ? theirs.logged : undefined;
  }

  #hasNothingNew(message: Message, theirs: TimelineReport): boolean {
    if (theirs.hasLeader || !this.#options.showsRollback(message)) return false;
    const { lineage, hasLeader } = this.#options.own();
    return hasLeader && coverage(lineage, theirs.logged ?? theirs.lineage) === "holds";
  }

  #isKeptApart(peer: bigint, { wasRolledBack, hasLeader }: TimelineReport): boolean {
    const { own, nowMs, electionTimeoutMs } = this.#options;
    if (wasRolledBack !== true || !hasLeader || own().hasLeader) {
      this.#apartSinceMs.delete(peer);
      return false;
    }
    const sinceMs = this.#apartSinceMs.get(peer) ?? nowMs();
    if (this.#apartSinceMs.size < MEMBERS_MAX) this.#apartSinceMs.set(peer, sinceMs);
    return nowMs() - sinceMs >= APART_TIMEOUTS * electionTimeoutMs;
  }

  #isForked(peer: bigint): boolean {
    return this.#forked.size > 0 && this.#forked.has(peer);
  }
}
