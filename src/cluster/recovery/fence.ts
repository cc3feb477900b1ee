/**
 * When a cluster has split in two, only one side serves clients. The members of the other side are
 * fenced: they refuse clients. This class keeps a member fenced through short interruptions of the
 * serving side, such as an election or a few missed polls.
 */
import type { Hosts } from "./facts.ts";
import { areInStep } from "./forks.ts";
import { isAt } from "./hosts.ts";
import type { Fenced } from "./split.ts";
import type { DataVerdict } from "./verdict.ts";

const HOLD_TIMEOUTS = 5;

export class Fence {
  readonly #holdMs: number;
  #last: (Fenced & { readonly atMs: number; readonly decision: string | undefined }) | undefined;

  constructor(electionTimeoutMs: number) {
    this.#holdMs = HOLD_TIMEOUTS * electionTimeoutMs;
  }

  /**
   * Records the latest verdict. Returns why the member must refuse clients, or undefined if it may
   * serve them.
   */
  update(verdict: DataVerdict, [self, ...others]: Hosts, nowMs: number): string | undefined {
    const decision = self.lineage?.spans.findLast(({ writes }) => writes === 0)?.name;
    if (verdict.kind === "fence") {
      this.#last = { ...verdict, atMs: nowMs, decision };
      return verdict.reason;
    }
    const last = this.#last;
    if (last === undefined) return undefined;
    const writer = others.find((host) => isAt(host, last.writer?.peerUrls ?? []));
    const isOver =
      decision !== last.decision ||
      (last.writer === undefined && self.member?.leader !== undefined) ||
      (writer !== undefined && (writer.member?.isFenced === true || areInStep(self, writer))) ||
      nowMs - last.atMs >= this.#holdMs;
    if (isOver) this.#last = undefined;
    return this.#last?.reason;
  }
}
