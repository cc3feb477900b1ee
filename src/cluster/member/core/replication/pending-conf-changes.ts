/**
 * Queues configuration changes. The leader accepts one at a time (thesis 4.1), and none until it
 * has applied the entries that it inherited. Raft would turn an early change into an empty entry,
 * and its client would time out.
 */
import type { RawNode } from "#raft";
import type { ConfChange, Entry } from "#wire";
import { CHANGES_WAITING_MAX } from "../common/limits.ts";

interface Own {
  readonly change: ConfChange;
  readonly isAbandoned: (() => boolean) | undefined;
}

interface Forwarded {
  readonly entries: Entry[];
  readonly atMs: number;
}

export class PendingConfChanges {
  readonly #node: RawNode;
  /** Configuration changes requested by this member's clients, which enforce their own timeouts. */
  #own: Own[] = [];
  #forwarded: Forwarded[] = [];

  constructor(node: RawNode) {
    this.#node = node;
  }

  add(change: ConfChange, isAbandoned?: () => boolean): void {
    this.#own.push({ change, isAbandoned });
  }

  /** Drops a change whose caller has given up. */
  drop(change: ConfChange): void {
    this.#own = this.#own.filter((other) => other.change !== change);
  }

  /**
   * Queues a configuration change that a follower has forwarded. If the queue is full, the change
   * is dropped, as if the network had lost it.
   */
  addForwarded(entries: Entry[], nowMs: number): void {
    if (this.#forwarded.length < CHANGES_WAITING_MAX)
      this.#forwarded.push({ entries, atMs: nowMs });
  }

  /** Drops the changes forwarded before `deadlineMs`, whose clients have timed out. */
  expire(deadlineMs: number): void {
    if (this.#forwarded.length === 0) return;
    this.#forwarded = this.#forwarded.filter(({ atMs }) => atMs > deadlineMs);
  }

  /** Proposes the changes that Raft accepts now. Returns whether there were any. */
  propose(): boolean {
    let isAny = false;
    while (!this.#isUnderWay() && this.#proposeNext()) isAny = true;
    return isAny;
  }

  #isUnderWay(): boolean {
    const { role, pendingConfIndex, log } = this.#node.raft;
    return role === "leader" && pendingConfIndex > log.applied;
  }

  #proposeNext(): boolean {
    while (this.#own[0]?.isAbandoned?.() === true) this.#own.shift();
    const [own] = this.#own;
    if (own !== undefined) {
      if (this.#node.proposeConfChange(own.change) === "proposalDropped") return false;
      this.#own.shift();
      return true;
    }
    const [forwarded] = this.#forwarded;
    if (forwarded === undefined) return false;
    if (this.#node.proposeEntries(forwarded.entries) === "proposalDropped") return false;
    this.#forwarded.shift();
    return true;
  }
}
