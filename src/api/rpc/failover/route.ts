/** Decides where a call is served (docs/internals/replication.md#failover). */
import { isStall, type ServingState } from "#member";
import type { Scope } from "../policy.ts";

/** The result of the search for a peer by a member that cannot serve its clients. */
export type Reach =
  /** A peer was found that is serving and accepts forwarded calls. */
  | "peer"
  | "searching"
  /** A quorum is reachable, but no member serves, as during an election. Redirecting is useless. */
  | "quorum"
  | "nobody";

export type CallRoute =
  /** Handle it here, as etcd does. A stalled member queues it, and a quarantined one refuses it. */
  | "serve"
  | "forward"
  /** Keep it until the facts change. */
  | "wait"
  /** Keep it, and ask its client to connect again, which may lead to another member. */
  | "hold"
  /** Let `Redirects` choose when and how to refuse it. */
  | "redirect"
  /** Fail it now with `NoConnection`. */
  | "refuse"
  /** Reset its stream now with REFUSED_STREAM. */
  | "reset"
  | "time out"
  | "overloaded";

/** How often a client sends a refused call again. */
export type Retries = "often" | "once after a reset" | "perhaps";

export interface RouteFacts {
  readonly state: ServingState;
  readonly isClosing: boolean;
  readonly isClusterCorrupt: boolean;
  /** Whom this call can reach. "nobody" if it must not be forwarded. */
  readonly reach: Reach;
  /** Whether there is memory to keep the call outside the member's queues. */
  readonly hasSpace: boolean;

  readonly scope: Scope;
  /** Whether another member has forwarded the call to this one. */
  readonly isForwarded: boolean;
  /** Whether the call is meant to get this member's own response, such as "no leader". */
  readonly isPinned: boolean;
  /** Who has seen a forwarded response that is newer than the local store. */
  readonly ahead: "nobody" | "its host" | "its client";
  readonly hasDeadline: boolean;
  /** How much has passed of the time after which the call would fail on etcd, from 0 to 1. */
  readonly usedShare: number;
  /** Whether the call has been kept for the request timeout, and is subject to it. */
  readonly isOverdue: boolean;

  readonly retries: Retries;
  /** Whether the call came over HTTP/2, from a client that may know another member. */
  readonly mayMove: boolean;
}

/** From this share of its time on, a call has little left to lose by a refusal. */
const LAST_SHARE = 0.9;

export function routeOf(facts: RouteFacts): CallRoute {
  const route = wantedRouteOf(facts);
  if (route !== "wait" && route !== "hold") return route;
  if (!facts.hasSpace) return "overloaded";
  return facts.isOverdue ? "time out" : route;
}

function wantedRouteOf(facts: RouteFacts): CallRoute {
  const { state, scope, ahead } = facts;
  if (scope === "member" || facts.isClusterCorrupt) return "serve";
  const reach = facts.hasSpace && wantsPeer(state) ? facts.reach : "nobody";
  if (reach === "peer") return "forward";
  const isWorking = state === "serving" || state === "slow";
  if (scope === "store" && (isWorking || isStall(state))) {
    // Its host's next connection may be the same client. That is worth only a short wait.
    const isWaitShort = isWorking || reach === "searching";
    if (ahead === "nobody" || (ahead === "its host" && !isWaitShort)) return "serve";
    return (!isWorking && reach === "nobody" ? moveOf(facts) : undefined) ?? "wait";
  }
  if (isWorking) return "serve";
  if (reach === "searching") return "wait";
  if (scope === "store" || (isStall(state) && reach === "quorum")) return "serve";
  return moveOf(facts) ?? "serve";
}

/** How to get the call to another member by way of its client; undefined if it must stay. */
function moveOf(facts: RouteFacts): CallRoute | undefined {
  const { state, retries, isForwarded } = facts;
  const isPersistent = retries === "often";
  if (!facts.hasSpace || (facts.isPinned && !isForwarded)) return undefined;
  if (isForwarded || facts.isClosing || state === "stopping") {
    return isPersistent ? "refuse" : undefined;
  }
  // `Redirects` needs the deadline to recognize a retry, and waiting gains nothing here.
  if (!isStall(state) && !facts.hasDeadline && isPersistent) return "refuse";
  if (!facts.mayMove) return undefined;
  if (!isStall(state) || isPersistent) return "redirect";
  // The other members may be stalled too, and a second refusal would fail the call.
  return retries === "once after a reset" && facts.usedShare >= LAST_SHARE ? "reset" : "hold";
}

/**
 * Whether a member in this state should forward calls. In the remaining states it is serving, is
 * leaving, or may hold writes that its peers lack.
 */
export function wantsPeer(state: ServingState): boolean {
  return isStall(state) || state === "slow" || state === "catching up" || isUnderRepair(state);
}

function isUnderRepair(state: ServingState): boolean {
  return state === "corrupt" || state === "inconsistent";
}
