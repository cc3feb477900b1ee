/**
 * When a cluster has split in two, only one side serves clients. The members of the other side are
 * fenced: they refuse clients. This class adds time to the rules of sides.ts. It tells a member
 * that serves from one that has only just started, and keeps both that and a fence in place through
 * short interruptions, such as an election or a few missed polls.
 *
 * Invariant: a fenced member is never the incumbent.
 */
import type { Hosts } from "./facts.ts";
import { areInStep } from "./forks.ts";
import { isAt, isSameCluster } from "./hosts.ts";
import type { Fenced } from "./split.ts";
import type { DataStep } from "./step.ts";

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
  #last: (Fenced & { readonly atMs: number; readonly decision: string | undefined }) | undefined;
  /** Since when the member has served. `untilMs` is set while it has no leader. */
  #service: { readonly sinceMs: number; readonly untilMs?: number } | undefined;

  constructor(electionTimeoutMs: number) {
    this.#holdMs = HOLD_TIMEOUTS * electionTimeoutMs;
    this.#startMs = START_TIMEOUTS * electionTimeoutMs;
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
  update(step: DataStep, hosts: Hosts, nowMs: number): string | undefined {
    const [{ member, replacedBy }] = hosts;
    const held = this.#reason(step, hosts, nowMs);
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

  #reason(step: DataStep, [self, ...others]: Hosts, nowMs: number): string | undefined {
    const decision = self.lineage?.spans.findLast(({ writes }) => writes === 0)?.name;
    // A follower that only copies its leader's fence must not forget a reason of its own.
    if (step.kind === "fence" && (step.writer !== undefined || !this.#last?.isSuperseded)) {
      this.#last = { ...step, atMs: nowMs, decision };
      return step.reason;
    }
    const last = this.#last;
    if (last === undefined) return undefined;
    const writer = others.find((host) => isAt(host, last.writer?.peerUrls ?? []));
    const hasGivenWay = writer?.member?.isFenced === true || writer?.replacedBy !== undefined;
    const isOver =
      decision !== last.decision ||
      (last.writer === undefined && self.member?.leader !== undefined) ||
      (writer !== undefined && (hasGivenWay || areInStep(self, writer)));
    if (!isOver && nowMs - last.atMs < this.#holdMs) return last.reason;
    // Silence does not undo a restore. If this side served its stale data meanwhile, it would be
    // the incumbent, and the restored cluster would stay fenced after a short outage.
    const held = (writer?.hasData === true && writer.cluster) || last.writer?.cluster;
    const isUndone = !isSameCluster(held, last.writer?.cluster);
    const isReleased = others.some((host) => host.member?.isIncumbent && areInStep(self, host));
    if (!isOver && last.isSuperseded === true && !isUndone && !isReleased) {
      return (
        `the cluster of ${last.writer?.name} was restored or recovered from this one and has ` +
        "accepted writes, but no leader of it responds now; start it, or, if it is gone for " +
        "good, restart all members of this side"
      );
    }
    this.#last = undefined;
    return step.kind === "fence" ? step.reason : undefined;
  }
}
