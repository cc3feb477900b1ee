/**
 * Keeps two histories of one incarnation apart, as after a majority was rolled back and took
 * writes. Their logs can have different entries at the same term and index, which Raft would not
 * notice.
 *
 * Handshakes, votes and snapshots carry the sender's lineage, and no entry is accepted before a
 * handshake (rollback-detector.ts). A forked peer's messages reach neither Raft nor the rollback
 * detector, whose watermarks would take a working cluster out of service.
 *
 * A member that crashed may not know that its last entries were committed. They make a fork if
 * the cluster that lacks them was rolled back, since it may have acknowledged them.
 *
 * A returning member may only remember that its peers once had more entries, none of them a write.
 * Peers that have a leader keep it apart too, and it is replaced, since its log may differ.
 */
import { abridged, areForked, coverage, LINEAGE, type Lineage } from "#lineage";
import { boolean, type Infer, object, parseAs } from "#schema";
import { emptyRaftMessage, type Message, MessageType } from "#wire";
import { MEMBERS_MAX } from "./watermarks.ts";

const { HELLO, HELLO_RESP, PRE_VOTE, PRE_VOTE_RESP, VOTE, VOTE_RESP } = MessageType;
const VOTING: ReadonlySet<number> = new Set([PRE_VOTE, PRE_VOTE_RESP, VOTE, VOTE_RESP]);
/** A vote carries no more spans than this, so that it needs no extra round trip. */
const VOTE_SPANS_MAX = 64;
/**
 * A member that is kept apart waits this many election timeouts. If only a minority was rolled
 * back, it gets a leader meanwhile, and that minority is repaired instead.
 */
const APART_TIMEOUTS = 4;

/** What a member tells its peers about its data. */
export type TimelineReport = Infer<typeof TIMELINE_REPORT>;
const TIMELINE_REPORT = object({
  /** The writes that it knows to be committed. */
  lineage: LINEAGE,
  hasLeader: boolean,
  /** The writes of its whole log, if it has no leader and they are more. */
  logged: LINEAGE.optional(),
  /** The handshake that this responds to showed that the sender's disk was rolled back. */
  wasRolledBack: boolean.optional(),
});

/** Undefined for etcd and for releases before 0.6.0, which send none. */
export function parseTimelineReport(json: string | undefined): TimelineReport | undefined {
  return json === undefined ? undefined : parseAs(TIMELINE_REPORT, json);
}

export interface ForkFilterOptions {
  readonly id: bigint;
  readonly own: () => TimelineReport;
  /** Whether the watermarks in a message show that this member's disk was rolled back. */
  readonly showsRollback: (message: Message) => boolean;
  readonly send: (message: Message) => void;
  readonly nowMs: () => number;
  readonly electionTimeoutMs: number;
  /** Called for each message that shows its sender to be forked. */
  readonly onFork: (peer: bigint, theirs: TimelineReport) => void;
}

export class ForkFilter {
  readonly #options: ForkFilterOptions;
  readonly #forked = new Set<bigint>();
  /** Since when each rolled-back peer has kept this member apart. */
  readonly #apartSinceMs = new Map<bigint, number>();

  constructor(options: ForkFilterOptions) {
    this.#options = options;
  }

  /** Attaches this member's lineage where it is due. False if the message must not be sent. */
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

  /** Whether Raft and the rollback detector may see an incoming message. */
  takes(message: Message): boolean {
    const { type, from, timeline } = message;
    const { id, own, send, onFork } = this.#options;
    const theirs = parseTimelineReport(timeline);
    const lineage = theirs && this.#forkIn(message, theirs);
    if (theirs === undefined || lineage === undefined) {
      // The peer has started again with other data.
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

  /** The sender's writes, if they are forked from this member's. */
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
