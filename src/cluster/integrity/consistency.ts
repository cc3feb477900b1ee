/**
 * Detects members whose state has diverged and has them repaired, while the others keep serving.
 *
 * Followers include their state digest in responses to the leader (`report`), which compares them
 * and decides by majority. A follower in the minority gets its own CORRUPT alarm, stops serving and
 * is sent the leader's store. A leader in the minority stops serving and transfers leadership.
 * Without a majority digest, a cluster-wide alarm stops writes until all voters agree again.
 *
 * See docs/internals/integrity.md.
 */
import { quorumSize } from "#quorum";
import { MessageType, readEntryDigest, type StateDigest } from "#wire";
import { backoffMs } from "#io";
import { Comparison } from "./comparison.ts";
import type { DivergenceRange } from "./divergence.ts";
import { type UnresolvedMismatches, SOME_LEADER } from "./unresolved-mismatches.ts";
import type { RepairEvent } from "./event-log.ts";
import { formatDigest, type StateChain } from "./state-chain.ts";
import { areKnownToDiffer, type PeerAgreement, type DigestVerdict, verdictOf } from "./verdict.ts";

/**
 * Append responses report the digest only at indexes that are multiples of this number, so that
 * different members report digests for the same indexes.
 */
export const REPORT_ENTRIES = 64;
/** Delay before a quarantined member is sent the store again. Doubles with each attempt. */
export const RESYNC_RETRY_MS = 5_000;
const RESYNC_RETRY_MS_MAX = 300_000;

const NOBODY = 0n;
const FIRST_RESYNC = { dueAtMs: Number.NEGATIVE_INFINITY, retries: 0 };

export interface ConsistencyMember {
  readonly id: bigint;
  readonly isVoter: boolean;
}

export interface ConsistencyOptions {
  readonly id: bigint;
  readonly chain: () => StateChain;
  /** The unresolved digest mismatches recorded in the current store. */
  readonly unresolvedMismatches: () => UnresolvedMismatches;
  readonly isLeader: () => boolean;
  /** How long a mismatch may stay undecided, for lack of responses, before writes are stopped. */
  readonly undecidedMsMax: () => number;
  /** All members of the Raft configuration, including this one. */
  readonly members: () => readonly ConsistencyMember[];
  /** Members that have a member-scoped CORRUPT alarm. */
  readonly quarantined: () => readonly bigint[];
  /** Whether a member lags so far that it needs a snapshot to catch up. */
  readonly needsStore: (id: bigint) => boolean;
  /** Raises CORRUPT for one member, or with 0n for the cluster. May be called repeatedly. */
  readonly raise: (id: bigint) => void;
  /** Whether the cluster-wide CORRUPT alarm, which stops all writes, is set. */
  readonly isAllStopped: () => boolean;
  /** Clears the cluster-wide alarm. May be called repeatedly. */
  readonly resume: () => void;
  /**
   * Transfers leadership to a member in `to`, which lists the members with the majority digest. May
   * be called repeatedly.
   */
  readonly transferLeadership: (to: readonly bigint[]) => void;
  /** Sends this member's store to `id`. */
  readonly resync: (id: bigint) => void;
  readonly note: (event: RepairEvent) => void;
  /** Reports the range of entries within which a member's state diverged. */
  readonly diverged: (id: bigint, range: DivergenceRange) => void;
}

export class Consistency {
  /**
   * Set when this member, as leader, finds that a majority has a different digest. It then stops
   * serving clients.
   */
  isSuspect = false;
  /** Digest mismatches found since startup. */
  mismatches = 0;
  readonly #options: ConsistencyOptions;
  readonly #comparison: Comparison;
  /** Members found divergent and not yet repaired. */
  readonly #differing = new Set<bigint>();
  #quarantined: readonly bigint[] = [];
  /** When to resend the store to each member that was sent it and is still quarantined. */
  readonly #resyncs = new Map<bigint, { dueAtMs: number; retries: number }>();
  #undecidedSinceMs: number | undefined;
  #hasEntryMismatch = false;
  /**
   * The newest log index at which the local digest matched a leader's digest. Leaders attach their
   * digests to log entries.
   */
  #entryMatchedAt = 0;
  #isSplitReported = false;
  /** The applied index at which this leader first saw the cluster-wide CORRUPT alarm. */
  #stoppedAt: number | undefined;

  constructor(options: ConsistencyOptions) {
    this.#options = options;
    this.#comparison = new Comparison(options.chain);
  }

  /* This member's digest */

  /**
   * Returns the state digest to include in a Raft response of the given `type` to the leader.
   * Returns undefined while this member does not know its digest.
   */
  report(type: number): StateDigest | undefined {
    const chain = this.#options.chain();
    if (!chain.isKnown) return undefined;
    if (type === MessageType.HEARTBEAT_RESP) return chain.current;
    return chain.at(chain.index - (chain.index % REPORT_ENTRIES)) ?? chain.current;
  }

  /**
   * Returns the state digest that the leader attaches to new log entries, so that followers can
   * check their own state. Returns undefined while this member does not know its digest.
   */
  entryDigest(): StateDigest | undefined {
    const chain = this.#options.chain();
    return chain.isKnown ? chain.current : undefined;
  }

  /**
   * Called before an entry is applied. Compares the leader's digest on the entry, if any, with the
   * local one at the same index. A member whose digest is unknown adopts the leader's.
   */
  entry(data: Buffer): void {
    const entryDigest = readEntryDigest(data);
    if (entryDigest === undefined) return;
    const chain = this.#options.chain();
    if (!chain.isKnown) return void chain.adopt(entryDigest);
    const agrees = chain.agrees(entryDigest);
    // Record the match only on a follower. A leader would be comparing its digest with itself.
    if (agrees === true && !this.#options.isLeader()) this.#entryMatchedAt = entryDigest.index;
    if (agrees !== false || this.#hasEntryMismatch) return;
    this.#hasEntryMismatch = true;
    this.#options.unresolvedMismatches().differs(SOME_LEADER, entryDigest.index);
    this.#options.diverged(this.#options.id, {
      after: this.#entryMatchedAt,
      upTo: entryDigest.index,
    });
    this.#reportEntryMismatch(entryDigest, chain);
  }

  #reportEntryMismatch(entryDigest: StateDigest, chain: StateChain): void {
    const { id, note, members, raise } = this.#options;
    const own = chain.at(entryDigest.index) as StateDigest;
    const isAlone = members().every((member) => member.id === id || !member.isVoter);
    note({
      kind: isAlone ? "split" : "difference",
      found:
        `state digest mismatch at index ${entryDigest.index}: local ${formatDigest(own)}, ` +
        `recorded by the leader ${formatDigest(entryDigest)}`,
      why: "applying the same entries must give the same state digest",
      done: isAlone
        ? "raising CORRUPT: the store does not match the WAL, and there is no peer to repair from"
        : "waiting for the leader to compare all members and repair those that differ",
    });
    if (isAlone) raise(0n);
  }

  /* Other members' digests */

  /**
   * Records the state digest in a follower's response. `digest` is undefined if the follower does
   * not know its digest, or runs etcd.
   */
  reported(from: bigint, digest: StateDigest | undefined): void {
    if (!this.#options.isLeader()) return;
    if (digest !== undefined) this.#comparison.reported(from, digest);
    else if (!this.#options.chain().isKnown) this.#comparison.answered(from);
  }

  /**
   * Whether a quorum of voters has confirmed this member's digest at or after `index`. Member `to`,
   * which is about to be sent this member's store, is not counted. If too few voters remain to form
   * a quorum without `to`, agreement among all remaining voters is enough.
   */
  isAttested(index: number, to: bigint): boolean {
    const { id, members, chain } = this.#options;
    if (!chain().isKnown) return true;
    const voters = members().filter(({ isVoter }) => isVoter);
    const others = voters.filter((voter) => voter.id !== to);
    const agreeing = others.filter(
      (voter) => voter.id === id || this.#comparison.agreedAt(voter.id) >= index,
    );
    const quorum = quorumSize(voters.length);
    return agreeing.length >= Math.min(quorum, others.length);
  }

  /**
   * Whether no remaining voter could contradict this member's state at `index`. This holds if every
   * voter except `to` has confirmed the state, is quarantined, or is waiting for a snapshot and has
   * not reported a mismatch.
   */
  isUncontested(index: number, to: bigint): boolean {
    const { id: self, members, quarantined, needsStore } = this.#options;
    const isSilent = (id: bigint): boolean =>
      quarantined().includes(id) || (needsStore(id) && this.#comparison.range(id) === undefined);
    return members().every(({ id, isVoter }) => {
      if (!isVoter || id === self || id === to) return true;
      return this.#comparison.agreedAt(id) >= index || isSilent(id);
    });
  }

  /**
   * Whether any two of the members in `ids` are known to have different state digests, ignoring
   * quarantined members. Only the leader has this information.
   */
  areKnownToDiffer(ids: readonly bigint[]): boolean {
    const { id: self, quarantined } = this.#options;
    const counts = (id: bigint): boolean => ids.includes(id) && !quarantined().includes(id);
    const others = this.#agreements().others.filter(({ id }) => counts(id));
    return areKnownToDiffer(others, counts(self));
  }

  /** Whether there is a digest mismatch that no majority has resolved. */
  get hasUnresolvedMismatch(): boolean {
    this.#updateMismatches();
    return this.#options.unresolvedMismatches().ids.length > 0;
  }

  #updateMismatches(): void {
    this.#comparison.review();
    const unresolvedMismatches = this.#options.unresolvedMismatches();
    if (!this.#comparison.hasMismatch && unresolvedMismatches.ids.length === 0) return;
    const { others } = this.#agreements();
    const quarantined = this.#options.quarantined();
    for (const { id, agrees } of others) {
      const range = this.#comparison.range(id);
      if (range === undefined) {
        if (agrees === true || quarantined.includes(id)) unresolvedMismatches.forget(id);
      } else if (!this.isAttested(range.upTo, NOBODY)) unresolvedMismatches.differs(id, range.upTo);
    }
    for (const id of unresolvedMismatches.ids) {
      const isMember = others.some((other) => other.id === id);
      if (id !== SOME_LEADER && !isMember) unresolvedMismatches.forget(id);
    }
    // SOME_LEADER marks a mismatch with a digest that an unknown leader attached to a log entry.
    // Treat the mismatch as resolved once no voter can contradict our state, because the unknown
    // leader must then agree with us, be quarantined, or have been removed.
    const isNobodyLeft = (id: bigint, index: number): boolean =>
      id === SOME_LEADER && this.isUncontested(index, NOBODY);
    unresolvedMismatches.settle(
      (id, index) => this.isAttested(index, NOBODY) || isNobodyLeft(id, index),
    );
  }

  storeReplaced(): void {
    this.isSuspect = false;
    this.#hasEntryMismatch = false;
    this.#comparison.clear();
  }

  /**
   * Updates the recorded digest mismatches. On the leader, also raises alarms for divergent members
   * and starts their repair. Called several times a second.
   */
  tick(nowMs: number): void {
    const { isLeader, chain } = this.#options;
    this.#updateMismatches();
    if (!isLeader()) return this.#resetLeaderState();
    this.#forgetRepaired();
    if (chain().isKnown) this.#act(this.#verdict(), nowMs);
    else this.#establishDigest();
    this.#resync(nowMs);
    this.#resumeIfAllAgree();
  }

  /**
   * Clears the cluster-wide CORRUPT alarm once every other voter has confirmed the leader's digest
   * at or after the index at which the leader first saw the alarm.
   */
  #resumeIfAllAgree(): void {
    const { id: self, isAllStopped, chain, members, unresolvedMismatches, resume } = this.#options;
    if (!isAllStopped() || !chain().isKnown) {
      this.#stoppedAt = undefined;
      return;
    }
    const since = (this.#stoppedAt ??= chain().index);
    const others = members().filter(({ id, isVoter }) => isVoter && id !== self);
    const isAgreed = others.every(({ id }) => this.#comparison.agreedAt(id) >= since);
    const isOpen =
      this.isSuspect || this.#quarantined.length > 0 || unresolvedMismatches().ids.length > 0;
    if (others.length === 0 || !isAgreed || isOpen || this.#verdict().kind !== "alike") return;
    this.#isSplitReported = false;
    resume();
  }

  /**
   * Initializes the state digest on a leader whose digest is unknown. The leader adopts the
   * majority digest among the members that report a digest, or starts a new digest chain if there
   * is no majority. The leader first waits for all voters to respond, because an absent voter's
   * digest would never match a new chain.
   */
  #establishDigest(): void {
    const chain = this.#options.chain();
    const { others } = this.#agreements();
    if (!others.every(({ id, isVoter }) => !isVoter || this.#comparison.hasAnswered(id))) return;
    const knowing = others.filter(({ reports }) => reports.length > 0);
    const witnesses = knowing.filter(({ id }) => !this.#quarantined.includes(id));
    // Compare the peers' digests only with each other, since this member has no digest.
    const verdict = verdictOf(
      witnesses.map((witness) => ({ ...witness, isVoter: true, agrees: false })),
      false,
    );
    if (knowing.length === 0 || verdict.kind === "split") chain.adopt(chain.current);
    if (verdict.kind !== "self") return;
    const right = witnesses.find(({ id }) => verdict.right.includes(id));
    right?.reports.some((digest) => chain.adopt(digest));
  }

  #resetLeaderState(): void {
    this.#comparison.clear();
    this.#resyncs.clear();
    this.#quarantined = [];
    this.#stoppedAt = undefined;
    this.#undecidedSinceMs = undefined;
    this.#isSplitReported = false;
  }

  /** Forgets members whose alarm was cleared, so that their state is compared from scratch. */
  #forgetRepaired(): void {
    const now = this.#options.quarantined();
    for (const id of this.#quarantined) {
      if (now.includes(id)) continue;
      this.#comparison.forget(id);
      this.#resyncs.delete(id);
      this.#differing.delete(id);
    }
    this.#quarantined = now;
  }

  #agreements(): { readonly others: PeerAgreement[]; readonly isVoter: boolean } {
    const { id, members } = this.#options;
    const all = members();
    return {
      others: all
        .filter((member) => member.id !== id)
        .map((member) => this.#comparison.agreementOf(member.id, member.isVoter)),
      isVoter: all.some((member) => member.id === id && member.isVoter),
    };
  }

  #verdict(): DigestVerdict {
    if (!this.#comparison.hasMismatch) return { kind: "alike" };
    const { others, isVoter } = this.#agreements();
    return verdictOf(others, isVoter);
  }

  #act(verdict: DigestVerdict, nowMs: number): void {
    if (verdict.kind !== "undecided") this.#undecidedSinceMs = undefined;
    if (verdict.kind === "others") {
      for (const id of verdict.wrong) this.#markDivergent(id);
    } else if (verdict.kind === "self") {
      this.#markSelfDivergent(verdict.right);
    } else if (verdict.kind === "split") {
      this.#stopAll("no majority of the voters has the same data, so the correct copy is unknown");
    } else if (verdict.kind === "undecided") {
      this.#undecidedSinceMs ??= nowMs;
      if (nowMs - this.#undecidedSinceMs < this.#options.undecidedMsMax()) return;
      this.#stopAll("too few voters respond to tell which copy of the data is correct");
    }
  }

  #markDivergent(id: bigint): void {
    if (!this.#differing.has(id)) {
      this.#differing.add(id);
      this.mismatches += 1;
      this.#options.note({
        kind: "difference",
        found: `the state of member ${id.toString(16)} differs: ${this.#describeDigests()}`,
        why: "a majority of the voters has a different state digest",
        done: "raising CORRUPT for that member only, and sending it the leader's store",
      });
      const range = this.#comparison.range(id);
      if (range !== undefined) this.#options.diverged(id, range);
    }
    if (!this.#quarantined.includes(id)) this.#options.raise(id);
  }

  #markSelfDivergent(right: readonly bigint[]): void {
    if (!this.isSuspect) {
      this.isSuspect = true;
      this.mismatches += 1;
      this.#options.note({
        kind: "suspect",
        found: `this member's state differs: ${this.#describeDigests()}`,
        why: "a majority of the voters has a different state digest",
        done: "quarantining this member, transferring leadership and waiting for a peer's store",
      });
    }
    // Raise this member's own CORRUPT alarm first, so that the next leader sends it a replacement
    // store without having to compare digests.
    if (!this.#quarantined.includes(this.#options.id)) this.#options.raise(this.#options.id);
    this.#options.transferLeadership(right);
  }

  #stopAll(why: string): void {
    if (!this.#isSplitReported) {
      this.#isSplitReported = true;
      this.mismatches += 1;
      this.#options.note({
        kind: "split",
        found: `members' states differ: ${this.#describeDigests()}`,
        why,
        done: "raising CORRUPT for all members until they agree or an operator removes one",
      });
    }
    this.#options.raise(0n);
  }

  /** Every member's latest digest, as text for the event log. */
  #describeDigests(): string {
    const { id, chain } = this.#options;
    const own = chain().current;
    const texts = [`${id.toString(16)} (local) has ${formatDigest(own)} at ${own.index}`];
    for (const { id: other, reports, agrees } of this.#agreements().others) {
      const last = reports.at(-1);
      const said = last === undefined ? "no digest yet" : `${formatDigest(last)} at ${last.index}`;
      const relation = agrees === undefined ? "" : agrees ? " (matches)" : " (differs)";
      texts.push(`${other.toString(16)} has ${said}${relation}`);
    }
    return texts.join("; ");
  }

  #resync(nowMs: number): void {
    if (this.isSuspect) return;
    const { id: self, members, resync } = this.#options;
    for (const id of this.#quarantined) {
      if (id === self || !members().some((member) => member.id === id)) continue;
      const { dueAtMs, retries } = this.#resyncs.get(id) ?? FIRST_RESYNC;
      if (nowMs < dueAtMs) continue;
      const delayMs = backoffMs(retries, RESYNC_RETRY_MS, RESYNC_RETRY_MS_MAX);
      this.#resyncs.set(id, { dueAtMs: nowMs + delayMs, retries: retries + 1 });
      resync(id);
    }
  }
}
