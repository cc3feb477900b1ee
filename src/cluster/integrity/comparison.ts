/**
 * The leader's record of the state digests that other members report, compared with its own.
 * `verdictOf` decides from it which members have diverged.
 */
import { assert } from "#base";
import type { StateDigest } from "#wire";
import type { DivergenceRange } from "./divergence.ts";
import type { StateChain } from "./state-chain.ts";
import type { PeerAgreement } from "./verdict.ts";

/** How many reported state digests are kept per member. */
const REPORTS_MAX = 32;

interface Compared {
  agrees: boolean | undefined;
  /**
   * `agreedAt` is the newest log index at which the member's digest matched the local digest.
   * `differedAt` is the first later index at which the digests differed.
   */
  agreedAt: number;
  differedAt: number | undefined;
  /**
   * The digests that the member reported, in arrival order. This is not log index order, because
   * append responses report older indexes than heartbeat responses.
   */
  reports: StateDigest[];
}

const UNKNOWN: Compared = { agrees: undefined, agreedAt: 0, differedAt: undefined, reports: [] };

export class Comparison {
  readonly #chain: () => StateChain;
  readonly #members = new Map<bigint, Compared>();

  /** `chain` returns the digest chain of the current store. */
  constructor(chain: () => StateChain) {
    this.#chain = chain;
  }

  /** Records the digest from a member's response, and compares it with the local one. */
  reported(id: bigint, digest: StateDigest): void {
    let compared = this.#members.get(id);
    if (compared === undefined) {
      compared = { ...UNKNOWN, reports: [] };
      this.#members.set(id, compared);
    }
    const { reports } = compared;
    if (reports.at(-1)?.index === digest.index) reports.pop();
    reports.push(digest);
    if (reports.length > REPORTS_MAX) reports.shift();
    this.#compare(compared, digest);
  }

  /**
   * Records a response that carried no state digest. Drops the member's earlier digests, because
   * its store has changed since it reported them.
   */
  answered(id: bigint): void {
    this.#members.set(id, { ...UNKNOWN, reports: [] });
  }

  hasAnswered(id: bigint): boolean {
    return this.#members.has(id);
  }

  #compare(compared: Compared, digest: StateDigest): void {
    const agrees = this.#chain().agrees(digest);
    if (agrees === undefined) return;
    const { index } = digest;
    if (!agrees) {
      compared.agrees = false;
      compared.agreedAt = Math.min(compared.agreedAt, index - 1);
      compared.differedAt ??= index;
      return;
    }
    // Ignore a digest match at an index before a known mismatch. Such a match can arrive after the
    // mismatch, because append responses report older indexes than heartbeat responses.
    if (compared.differedAt !== undefined && index < compared.differedAt) return;
    compared.agrees = true;
    compared.agreedAt = Math.max(compared.agreedAt, index);
    compared.differedAt = undefined;
  }

  /**
   * The range of log entries within which member `id` diverged; undefined if no mismatch is known.
   */
  range(id: bigint): DivergenceRange | undefined {
    const compared = this.#members.get(id);
    if (compared?.differedAt === undefined) return undefined;
    return { after: compared.agreedAt, upTo: compared.differedAt };
  }

  /** Whether any member's digest is known to differ. */
  get hasMismatch(): boolean {
    for (const { differedAt } of this.#members.values()) if (differedAt !== undefined) return true;
    return false;
  }

  /**
   * Compares each member's last reported digest again. When the report arrived, this member may not
   * yet have applied the log up to the report's index.
   */
  review(): void {
    for (const compared of this.#members.values()) {
      const last = compared.reports.at(-1);
      if (last !== undefined) this.#compare(compared, last);
    }
  }

  /**
   * Returns whether a member's digest matches the local digest, as input to `verdictOf`. If some
   * members have diverged, a match is used only if it is at or after the index of every known
   * mismatch. An earlier match proves nothing, because the divergent members may also have matched
   * at that index.
   */
  agreementOf(id: bigint, isVoter: boolean): PeerAgreement {
    const { agrees, agreedAt, differedAt, reports } = this.#members.get(id) ?? UNKNOWN;
    if (differedAt !== undefined) {
      return { id, isVoter, agrees, reports: reports.filter(({ index }) => index >= differedAt) };
    }
    const isOld = agreedAt < this.#differedAt();
    return { id, isVoter, agrees: isOld ? undefined : agrees, reports };
  }

  /** The highest index at which a member's digest first differed from ours; 0 if none differs. */
  #differedAt(): number {
    let highest = 0;
    for (const { differedAt } of this.#members.values()) {
      if (differedAt !== undefined) highest = Math.max(highest, differedAt);
    }
    return highest;
  }

  /** Newest index at which a member's digest matched the local one; 0 if there is none. */
  agreedAt(id: bigint): number {
    const { agreedAt, differedAt = Infinity } = this.#members.get(id) ?? UNKNOWN;
    assert(agreedAt < differedAt, "a member must not confirm a state that it differs from");
    return agreedAt;
  }

  /** Drops a member's reports, because its store was replaced or it was removed. */
  forget(id: bigint): void {
    this.#members.delete(id);
  }

  clear(): void {
    this.#members.clear();
  }
}
