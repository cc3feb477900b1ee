/**
 * When a cluster has split in two, only one side serves clients. The members of the other side are
 * fenced: they refuse clients. This class holds what the rules of sides.ts and waits.ts need to
 * remember: whether the member has been serving or has only just started, and for whom it waits.
 *
 * Invariant: a fenced member is never the incumbent.
 */
import type { HostFacts, Wait } from "./facts.ts";
import type { DataStep } from "./step.ts";
import { waitText } from "./waits.ts";

/** A side has stopped serving once it has had no leader for this many election timeouts. */
const HOLD_TIMEOUTS = 5;
/**
 * A side counts as serving after this many election timeouts with a leader. By then it has polled
 * the other hosts, and would have found a side that served before it.
 */
const START_TIMEOUTS = 3;

export class Fence {
  readonly #holdMs: number;
  readonly #startMs: number;
  #wait: Wait | undefined;
  /** Since when the member has served. `untilMs` is set while it has no leader. */
  #service: { readonly sinceMs: number; readonly untilMs?: number } | undefined;

  constructor(electionTimeoutMs: number, stored?: Wait) {
    this.#holdMs = HOLD_TIMEOUTS * electionTimeoutMs;
    this.#startMs = START_TIMEOUTS * electionTimeoutMs;
    this.#wait = stored;
  }

  /** The host reports this as `waitsFor`, and stores it. */
  get wait(): Wait | undefined {
    return this.#wait;
  }

  /** Whether the member serves clients, so that a side that starts now must wait. */
  isIncumbent(nowMs: number): boolean {
    if (this.#service === undefined) return false;
    const { sinceMs, untilMs = nowMs } = this.#service;
    return untilMs - sinceMs >= this.#startMs && nowMs - untilMs < this.#holdMs;
  }

  /**
   * Records the latest step. Returns why the member must refuse clients, or undefined if it may
   * serve them. Call it at least whenever the member's leader changes.
   */
  update(step: DataStep, { member, replacedBy }: HostFacts, nowMs: number): string | undefined {
    if (step.kind === "run") this.#wait = undefined;
    if (step.kind === "fence") this.#wait = step.wait;
    const held = step.kind === "fence" ? step.reason : this.#wait && waitText(this.#wait);
    const reason = replacedBy
      ? `\`holdfast disaster\` replaced this member's cluster with cluster ${replacedBy.id}`
      : held;
    const last = this.#service;
    const isOver = nowMs - (last?.untilMs ?? nowMs) >= this.#holdMs;
    if (reason !== undefined) this.#service = undefined;
    else if (member?.leader === undefined) this.#service = last && { untilMs: nowMs, ...last };
    else this.#service = { sinceMs: last === undefined || isOver ? nowMs : last.sinceMs };
    return reason;
  }
}
