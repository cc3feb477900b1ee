/**
 * Changes of the configuration on their way into the log. The leader takes one at a time (thesis
 * 4.1), and none before it has applied what it found there: what comes sooner would become an empty
 * entry, and whoever asked for it would wait in vain. So it waits here for its turn.
 */
import type { RawNode } from "../../raft/index.ts";
import type { ConfChange, Entry } from "../../wire/index.ts";
import { CHANGES_WAITING_MAX } from "../limits.ts";

interface Forwarded {
  readonly entries: Entry[];
  readonly atMs: number;
}

export class PendingConfChanges {
  readonly #node: RawNode;
  /** Of this member's clients, who say how long they wait. */
  #own: ConfChange[] = [];
  #forwarded: Forwarded[] = [];

  constructor(node: RawNode) {
    this.#node = node;
  }

  add(change: ConfChange): void {
    this.#own.push(change);
  }

  /** Whoever asked for it waits no more. */
  drop(change: ConfChange): void {
    this.#own = this.#own.filter((other) => other !== change);
  }

  /** Of a MsgProp that another member passed on. Beyond the limit it is lost, as on its way. */
  addForwarded(entries: Entry[], nowMs: number): void {
    if (this.#forwarded.length < CHANGES_WAITING_MAX)
      this.#forwarded.push({ entries, atMs: nowMs });
  }

  /** Forgets what was passed on before `deadlineMs`: its asker was told that it failed. */
  expire(deadlineMs: number): void {
    if (this.#forwarded.length === 0) return;
    this.#forwarded = this.#forwarded.filter(({ atMs }) => atMs > deadlineMs);
  }

  /** Gives the node what it would take now. Whether that was anything. */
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
    const [own] = this.#own;
    if (own !== undefined) {
      if (this.#node.proposeConfChange(own) === "proposalDropped") return false;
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
