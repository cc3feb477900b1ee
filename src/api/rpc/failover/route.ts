/** Decides where a call is served (docs/internals/failover.md). */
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

/**
 * What to do with a call. "serve" handles it locally, as etcd does, even if the member is stalled
 * (the call is queued) or quarantined (the call is refused).
 */
export type CallRoute = "serve" | "forward" | "redirect" | "wait";

export interface RouteFacts {
  readonly state: ServingState;
  readonly reach: Reach;
  readonly scope: Scope;
  /** Whether the local store is behind a forwarded response that the client may have seen. */
  readonly isBehind: boolean;
  /** Whether the call may be redirected, because its client may know another member. */
  readonly mayMove: boolean;
}

export function routeOf({ state, reach, scope, isBehind, mayMove }: RouteFacts): CallRoute {
  if (scope === "member") return "serve";
  if (wantsPeer(state) && reach === "peer") return "forward";
  const isWorking = state === "serving" || state === "slow";
  if (scope === "store" && (isWorking || isStall(state))) {
    if (!isBehind) return "serve";
    return !isWorking && reach === "nobody" && mayMove ? "redirect" : "wait";
  }
  if (isWorking) return "serve";
  if (wantsPeer(state) && reach === "searching") return "wait";
  if (scope === "store" || (isStall(state) && reach === "quorum")) return "serve";
  return mayMove ? "redirect" : "serve";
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
