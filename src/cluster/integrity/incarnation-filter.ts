/**
 * Keeps the Raft traffic of different incarnations apart.
 *
 * A cluster that is bootstrapped again with the same flags has the same cluster and member ids, and
 * log positions that look alike. Only its incarnation, a random id that the first leader commits,
 * tells the two clusters apart. Handshakes, heartbeats, votes and forwarded client requests
 * therefore carry a claim:
 *
 *   "=<incarnation>"     the sender has applied this incarnation
 *   "?<proposed>,..."    the sender has not applied one yet, but its log proposes these
 *
 * Other messages are filtered by their sender's last claim. A peer without a claim (etcd, or the
 * first release) is always admitted.
 */
import { requestOf } from "#datadir";
import { type Entry, type Message, MessageType } from "#wire";
import { MEMBERS_MAX } from "./watermarks.ts";

const { APP, BOUND_PROP, HEARTBEAT, HELLO, HELLO_RESP, PRE_VOTE, PRE_VOTE_RESP, RENEW } =
  MessageType;
const { PROP, READ_INDEX, READ_INDEX_RESP, SNAP, TIMEOUT_NOW, VOTE, VOTE_RESP } = MessageType;

const CLAIMING: ReadonlySet<number> = new Set([
  HELLO,
  HELLO_RESP,
  HEARTBEAT,
  VOTE,
  VOTE_RESP,
  PRE_VOTE,
  PRE_VOTE_RESP,
]);
/** Messages that a leader or a candidate sends. */
const LEADING: ReadonlySet<number> = new Set([
  APP,
  SNAP,
  HEARTBEAT,
  VOTE,
  PRE_VOTE,
  TIMEOUT_NOW,
  READ_INDEX_RESP,
]);
/** Client requests that a follower forwards to the member that it believes to be the leader. */
const FORWARDED: ReadonlySet<number> = new Set([PROP, BOUND_PROP, READ_INDEX, RENEW]);
const APPLIED = "=";
const UNDECIDED = "?";
/**
 * How many proposed incarnation IDs are remembered. There can be several, because each new leader
 * proposes an ID until a proposal is committed.
 */
const PROPOSED_MAX = 16;
/** An entry larger than this cannot be an incarnation proposal, and is not decoded. */
const PROPOSAL_BYTES_MAX = 128;

export interface IncarnationFilterOptions {
  /**
   * Returns this member's cluster incarnation ID; undefined until the entry that sets it is
   * applied.
   */
  readonly own: () => string | undefined;
  /** The log entries that were not yet applied at startup. */
  readonly unapplied: readonly Entry[];
}

export class IncarnationFilter {
  readonly #own: () => string | undefined;
  readonly #claims = new Map<bigint, string>();
  #proposed: string[] = [];
  #ownClaim: string | undefined;

  constructor({ own, unapplied }: IncarnationFilterOptions) {
    this.#own = own;
    if (own() === undefined) this.#scan(unapplied);
  }

  /** Returns the cluster incarnation ID that peer `id` last reported as applied, if any. */
  of(id: bigint): string | undefined {
    return appliedIn(this.#claims.get(id));
  }

  /**
   * Whether peer `id` has applied or logged only incarnations that this member has not. Such a
   * peer's messages can get through while one of the two has not applied an incarnation yet.
   */
  mayBeForeign(id: bigint): boolean {
    const theirs = this.#claims.get(id)?.slice(1) ?? "";
    return theirs !== "" && !this.#known().some((one) => theirs.includes(one));
  }

  /** Like `mayBeForeign`, but false while this member has neither applied nor logged any. */
  isForeign(id: bigint): boolean {
    return this.#known().length > 0 && this.mayBeForeign(id);
  }

  #known(): readonly string[] {
    const own = this.#own();
    return own === undefined ? this.#proposed : [own];
  }

  /** The peers that have applied a cluster incarnation ID that this member has not applied. */
  get others(): bigint[] {
    const own = this.#own();
    return [...this.#claims.keys()].filter((id) => (this.of(id) ?? own) !== own);
  }

  /** Adds this member's applied or proposed cluster incarnation IDs to an outgoing message. */
  sends(message: Message): void {
    if (message.type === APP) {
      if (this.#appliedClaim() === undefined) this.#scan(message.entries);
    } else if (CLAIMING.has(message.type) || FORWARDED.has(message.type)) {
      message.incarnation = this.#appliedClaim() ?? UNDECIDED + this.#proposed.join(",");
    }
  }

  /**
   * Returns whether to accept an incoming Raft message. Messages from another incarnation of the
   * cluster, such as one bootstrapped again with the same flags, are rejected.
   */
  takes(message: Message): boolean {
    const { type, from } = message;
    if (CLAIMING.has(type)) this.#record(from, message.incarnation);
    // Find the incarnation ID that the sender claims: use the claim in the message, or else the
    // last claim recorded for the sender. A forwarded request carries a claim, since it can be the
    // first message from a peer. A forwarded request's claim is not recorded for `from`, because it
    // may come from another member that relayed the request.
    const claim = message.incarnation ?? this.#claims.get(from);
    const own = this.#appliedClaim();
    if (own === undefined) {
      if (type === APP) this.#learnProposals(message, claim);
      const theirs = FORWARDED.has(type) ? appliedIn(claim) : undefined;
      return theirs === undefined || this.#proposed.includes(theirs);
    }
    return isOf(own, type, claim);
  }

  /** Whether a peer's HTTP request may be served, given the incarnation in its headers, if any. */
  admits(id: bigint, incarnation: string | undefined): boolean {
    const own = this.#own();
    if (incarnation !== undefined) this.#record(id, APPLIED + incarnation);
    // The peer used to send a different incarnation ID and now sends none, so it has moved its old
    // data aside. Forget the old ID.
    else if ((this.of(id) ?? own) !== own) this.#record(id, UNDECIDED);
    return own === undefined || incarnation === undefined || incarnation === own;
  }

  /**
   * Returns "=<incarnation>", which tells peers the incarnation ID that this member has applied;
   * undefined if it has applied none. The text is cached, since it cannot change at run time.
   */
  #appliedClaim(): string | undefined {
    if (this.#ownClaim !== undefined) return this.#ownClaim;
    const own = this.#own();
    if (own !== undefined) this.#ownClaim = APPLIED + own;
    return this.#ownClaim;
  }

  #record(id: bigint, claim: string | undefined): void {
    if (claim === undefined) this.#claims.delete(id);
    else if (this.#claims.has(id) || this.#claims.size < MEMBERS_MAX) this.#claims.set(id, claim);
  }

  /**
   * Handles an append message whose entries propose cluster incarnation IDs, by recording that the
   * sender has these IDs in its log. The sender's next heartbeat would report them too. But this
   * member may apply a proposal before then, and would then reject the sender's appends.
   */
  #learnProposals({ from, entries }: Message, claim: string | undefined): void {
    if (!this.#scan(entries) || claim === undefined || claim.startsWith(APPLIED)) return;
    this.#record(from, UNDECIDED + this.#proposed.join(","));
  }

  /** Remembers the incarnation IDs that `entries` propose, and returns whether there were any. */
  #scan(entries: readonly Entry[]): boolean {
    let isFound = false;
    for (const entry of entries) {
      if (entry.data.length > PROPOSAL_BYTES_MAX) continue;
      const operation = requestOf(entry)?.operation;
      if (operation?.kind !== "clusterVersionSet" || operation.incarnation === undefined) continue;
      isFound = true;
      if (this.#proposed.includes(operation.incarnation)) continue;
      this.#proposed = [...this.#proposed.slice(1 - PROPOSED_MAX), operation.incarnation];
    }
    return isFound;
  }
}

/** Whether a message of `type` with the sender's `claim` may belong to the incarnation `own`. */
function isOf(own: string, type: number, claim: string | undefined): boolean {
  if (claim === undefined || claim === own) return true;
  if (claim.startsWith(APPLIED)) return false;
  // Accept a leader's or candidate's message only if its log proposes our incarnation ID. That ID
  // is committed, so any legitimate leader has it in its log.
  return !LEADING.has(type) || claim.includes(own.slice(1));
}

function appliedIn(claim: string | undefined): string | undefined {
  return claim?.startsWith(APPLIED) ? claim.slice(1) : undefined;
}
