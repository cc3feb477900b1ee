/**
 * Decides when a package upgrade may stop this host's member. Pure.
 *
 * The hosts share no lock, since root on a host may have no right to write a key. They take turns
 * by one member's clock instead: each has a slot in a round, and stops only at the start of its
 * slot, if the others are healthy. It is down before the next slot, whose host then waits for it.
 */
import type { MemberState } from "#assessment";

export const SLOT_MS = 8_000;
/** The rest of a slot is longer than a member takes to stop. */
const WINDOW_MS = 2_000;
/** An election takes far less, so the member has no quorum that a restart could cost. */
const LEADERLESS_MS = 15_000;
/** Under load, some entries are always in flight. */
const LAG_ENTRIES_MAX = 1_000;
/** A member may be away for this many times --dead-after, while its host unpacks and replays. */
const TIMEOUT_FACTOR = 5;
const TIMEOUT_MS_MAX = 15 * 60_000;

export interface SeenMember {
  readonly id: string;
  readonly name: string;
  readonly isLearner: boolean;
  readonly isReplica: boolean;
  /** Why it did not answer. */
  readonly error?: string;
  /** Missing if it did not answer, or has no health report, as with etcd. */
  readonly state?: MemberState | undefined;
  /** Its clock when the first voter was asked, at least, and now, at most. */
  readonly clockMs: { readonly min: number; readonly max: number };
}

export type Sight =
  | { readonly kind: "no member" }
  | { readonly kind: "unreachable"; readonly error: string }
  | { readonly kind: "members"; readonly ownId: string; readonly members: readonly SeenMember[] };

export interface Turn {
  readonly verdict: "go" | "wait" | "refuse";
  readonly why: string;
}

export class Turns {
  readonly #deadAfterMs: number;
  /** Since when each reason to wait has been seen without a break. */
  #since = new Map<string, number>();

  constructor(deadAfterMs: number) {
    this.#deadAfterMs = deadAfterMs;
  }

  /** `nowMs` counts from the first call. */
  next(sight: Sight, nowMs: number): Turn {
    const before = this.#since;
    this.#since = new Map();
    const lasted = (reason: string): number => {
      const sinceMs = before.get(reason) ?? nowMs;
      this.#since.set(reason, sinceMs);
      return nowMs - sinceMs;
    };
    if (sight.kind === "no member") return { verdict: "go", why: "no member runs on this host" };
    const count = sight.kind === "members" ? sight.members.length : 1;
    const timeoutMs = Math.min(TIMEOUT_FACTOR * this.#deadAfterMs, TIMEOUT_MS_MAX);
    const wait = (why: string, lastedMs = 0): Turn => {
      const isOver = lastedMs >= timeoutMs || nowMs >= count * (timeoutMs + count * SLOT_MS);
      return { verdict: isOver ? "refuse" : "wait", why };
    };
    if (sight.kind === "unreachable") {
      return wait(`this host's member does not answer: ${sight.error}`, lasted("own"));
    }
    if (count === 1) return { verdict: "go", why: "this is the only member" };
    const members = sight.members.toSorted((a, b) => (a.id < b.id ? -1 : 1));
    const own = members.find(({ id }) => id === sight.ownId);
    if (own?.error !== undefined) {
      return wait(`this host's member does not answer: ${own.error}`, lasted("own"));
    }
    const leader = own?.state?.status?.leader;
    if (leader === undefined) {
      const why = "this host's member has no leader";
      return lasted("leader") >= LEADERLESS_MS ? { verdict: "go", why } : wait(why);
    }
    const committed = members.find(({ id }) => id === leader)?.state?.status?.committed ?? 0;
    const problems = members.flatMap((member) => {
      const problem = member === own ? undefined : problemOf(member, leader, committed);
      if (problem === undefined) return [];
      const lastedMs = lasted(member.id);
      // A replica does not vote. It is awaited only so that its site keeps an endpoint.
      if (member.isReplica && lastedMs >= timeoutMs / TIMEOUT_FACTOR) return [];
      return { text: `${member.name} ${problem}`, lastedMs };
    });
    if (problems.length > 0) {
      const lastedMs = Math.max(...problems.map((problem) => problem.lastedMs));
      return wait(problems.map(({ text }) => text).join("; "), lastedMs);
    }
    if (leader === sight.ownId && lasted("leading") < count * SLOT_MS) {
      return wait("this host's member leads, so the others go first");
    }
    const { min, max } = (members.find(({ isLearner }) => !isLearner) as SeenMember).clockMs;
    const slot = Math.floor(min / SLOT_MS);
    const isDue = members[slot % count] === own && max < slot * SLOT_MS + WINDOW_MS;
    if (isDue) return { verdict: "go", why: "the other members are healthy" };
    return wait("the hosts take turns");
  }
}

function problemOf(member: SeenMember, leader: string, committed: number): string | undefined {
  const { error, state, isLearner } = member;
  if (error !== undefined) return `does not answer: ${error}`;
  if (state === undefined) return undefined;
  if (state.status?.leader !== leader) return "does not follow the leader";
  // A learner refuses reads. A full store may be the reason for the upgrade.
  const isFailing = state.failure !== undefined && state.failure !== "ALARM NOSPACE";
  if (isFailing && !isLearner) return `is not healthy: ${state.failure}`;
  return committed - state.status.applied > LAG_ENTRIES_MAX ? "is catching up" : undefined;
}
