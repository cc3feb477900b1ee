/** /v2/stats: this member's statistics since it started. */
import { formatDuration } from "#base";
import type { HttpResponse } from "#io";
import { jsonResponse } from "./render.ts";
import type { V2Options } from "./types.ts";

/** The prefix of each action's counter name. */
const COUNTERS = {
  get: "gets",
  set: "sets",
  delete: "delete",
  update: "update",
  create: "create",
  compareAndSwap: "compareAndSwap",
  compareAndDelete: "compareAndDelete",
} as const;

type Counted = keyof typeof COUNTERS;

export interface V2Counts {
  /** Counts of successful requests, by v2 action. */
  readonly succeeded: ReadonlyMap<string, number>;
  readonly expired: number;
  readonly watchRequests: number;
  readonly watchers: number;
}

/** Counts the v2 key requests that this member has served. */
export class StoreStats {
  expired = 0;
  watchRequests = 0;
  readonly #counts = new Map(
    Object.keys(COUNTERS).map((action) => [action, { succeeded: 0, failed: 0 }]),
  );

  count(action: Counted, isSuccess: boolean): void {
    const counts = this.#counts.get(action);
    if (counts !== undefined) counts[isSuccess ? "succeeded" : "failed"] += 1;
  }

  counts(watchers: number): V2Counts {
    const succeeded = new Map([...this.#counts].map(([action, one]) => [action, one.succeeded]));
    return { succeeded, expired: this.expired, watchRequests: this.watchRequests, watchers };
  }

  response(watchers: number): HttpResponse {
    const body: Record<string, number> = {};
    for (const [action, { succeeded, failed }] of this.#counts) {
      body[`${COUNTERS[action as Counted]}Success`] = succeeded;
      body[`${COUNTERS[action as Counted]}Fail`] = failed;
    }
    return jsonResponse(200, { ...body, expireCount: this.expired, watchers });
  }
}

export class MemberStats {
  readonly close: () => void;
  readonly #options: V2Options;
  readonly #startMs: number;
  #leaderSinceMs: number;

  constructor(options: V2Options) {
    const { member, clock } = options;
    this.#options = options;
    this.#startMs = clock.wallMs();
    this.#leaderSinceMs = this.#startMs;
    this.close = member.onLeaderChange(() => {
      this.#leaderSinceMs = clock.wallMs();
    });
  }

  self(): HttpResponse {
    const { member, clock } = this.#options;
    const peers = this.#options.traffic();
    return jsonResponse(200, {
      name: member.members().find(({ id }) => id === member.id)?.name ?? "",
      id: member.id.toString(16),
      state: member.leader === member.id ? "StateLeader" : "StateFollower",
      startTime: new Date(this.#startMs).toISOString(),
      leaderInfo: {
        leader: member.leader === 0n ? "" : member.leader.toString(16),
        uptime: formatDuration(Math.max(0, clock.wallMs() - this.#leaderSinceMs)),
        startTime: new Date(this.#leaderSinceMs).toISOString(),
      },
      recvAppendRequestCnt: peers.reduce((sum, peer) => sum + peer.appendsReceived, 0),
      sendAppendRequestCnt: peers.reduce((sum, peer) => sum + peer.appendsSent, 0),
    });
  }

  leader(): HttpResponse {
    const { member } = this.#options;
    if (member.leader !== member.id) return jsonResponse(403, { message: "not current leader" });
    const followers = this.#options.traffic().map((peer) => {
      const counts = { fail: peer.sentFailures.value, success: peer.appendsSent };
      return [peer.id.toString(16), { latency: peer.roundTripMs, counts }] as const;
    });
    const body = { leader: member.id.toString(16), followers: Object.fromEntries(followers) };
    return jsonResponse(200, body);
  }
}
