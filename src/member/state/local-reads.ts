/** Clients' reads of this member's state: none of one that is in doubt, and damage is an answer. */
import { isDamage } from "../../integrity/index.ts";
import { type EtcdError, errors } from "../../errors/index.ts";
import type { RangeCursor, RangeQuery } from "../../mvcc/index.ts";
import type { RangeRequest, RangeResponse, TxnRequest, TxnResponse } from "../../wire/index.ts";
import { READ_LATELY_MS } from "../limits.ts";
import type { RaftMember } from "../raft-member.ts";

export class LocalReads {
  /** Since the start. */
  ranges = 0;
  /** A client has read within the last `READ_LATELY_MS`. */
  isRecent = false;
  readonly #member: Pick<RaftMember, "local" | "care" | "isQuarantined">;
  #nowMs = 0;
  #lastAtMs = 0;

  constructor(member: Pick<RaftMember, "local" | "care" | "isQuarantined">) {
    this.#member = member;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (nowMs - this.#lastAtMs > READ_LATELY_MS) this.isRecent = false;
  }

  range(request: RangeRequest): RangeResponse | EtcdError {
    if (!this.#admits()) return errors.Corrupt;
    this.ranges += 1;
    try {
      return this.#member.local.range(request);
    } catch (error) {
      return this.#failed(error);
    }
  }

  openRange(query: RangeQuery): RangeCursor | EtcdError {
    if (!this.#admits()) return errors.Corrupt;
    this.ranges += 1;
    try {
      return this.#member.local.openRange(query);
    } catch (error) {
      return this.#failed(error);
    }
  }

  txn(request: TxnRequest): TxnResponse | EtcdError {
    if (!this.#admits()) return errors.Corrupt;
    try {
      return this.#member.local.readTxn(request);
    } catch (error) {
      return this.#failed(error);
    }
  }

  #admits(): boolean {
    this.isRecent = true;
    this.#lastAtMs = this.#nowMs;
    return !this.#member.isQuarantined;
  }

  /** Whoever reads may stand in the middle of the consensus's work: nothing is thrown at it. */
  #failed(error: unknown): EtcdError {
    if (!isDamage(error)) throw error;
    this.#member.care.report(error);
    return errors.Corrupt;
  }
}
