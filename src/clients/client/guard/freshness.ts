/** How old a guard's configuration is, and why. A function of the reads and their times alone. */
import { type ClusterResetError, SeenHistory } from "../history.ts";
import { sameValues } from "./conditions.ts";
import { HeartbeatTracker } from "./heartbeat.ts";
import type { Reading } from "./session.ts";
import { type Denial, deny, type GuardMethod } from "./types.ts";

/** The cause of staleness is inferred from the responses in this last fraction of the bound. */
const RECENT_SHARE = 0.3;

export interface ReadAttempt {
  readonly sentAtMs: number;
  readonly isLinearizable: boolean;
  /** The highest revision seen before this read was sent. */
  readonly knownRevision: number;
}

export class Freshness {
  /** The newest reading. Its `values` keep their identity until their content changes. */
  latest: Reading | undefined = undefined;
  /** `latest` is at least as new as the store was at this time. */
  confirmedAtMs = Number.NEGATIVE_INFINITY;
  readonly #method: GuardMethod;
  readonly #maxStaleMs: number;
  readonly #history = new SeenHistory();
  readonly #heartbeat = new HeartbeatTracker();
  #quorumSeenAtMs = Number.NEGATIVE_INFINITY;
  #localProgressAtMs = Number.NEGATIVE_INFINITY;
  #localBeatMs: number | undefined = undefined;

  constructor(method: GuardMethod, maxStaleMs: number) {
    this.#method = method;
    this.#maxStaleMs = maxStaleMs;
  }

  /** Readings from before one of the guard's own writes are ignored. */
  noteWrite(revision: number): void {
    this.#history.advance(revision);
  }

  /** With heartbeats, a linearizable read is needed only when local reads let the age grow. */
  needsQuorumRead(nowMs: number): boolean {
    return this.#method === "quorum" || nowMs - this.confirmedAtMs > this.#maxStaleMs / 2;
  }

  begin(nowMs: number, isLinearizable: boolean): ReadAttempt {
    return { sentAtMs: nowMs, isLinearizable, knownRevision: this.#history.revision };
  }

  resetIn(reading: Reading, attempt: ReadAttempt): ClusterResetError | undefined {
    const other = this.#history.checkIdentity(reading.header, reading.incarnation);
    if (other !== undefined || !attempt.isLinearizable) return other;
    return this.#history.checkRevision(reading.header, attempt.knownRevision);
  }

  /** False if the reading is older than one already accepted. */
  accept(reading: Reading, attempt: ReadAttempt, nowMs: number): boolean {
    const { sentAtMs, isLinearizable } = attempt;
    if (isLinearizable) this.#quorumSeenAtMs = Math.max(this.#quorumSeenAtMs, sentAtMs);
    else this.#noteLocalBeat(reading.beat?.elapsedMs, nowMs);
    if (reading.revision < this.#history.revision) return false;
    this.#history.advance(reading.revision);
    const before = this.latest?.values;
    const isSame = before !== undefined && sameValues(before, reading.values);
    this.latest = isSame ? { ...reading, values: before } : reading;
    const atMs =
      this.#method === "quorum"
        ? sentAtMs
        : this.#heartbeat.observe(reading.beat, sentAtMs, isLinearizable);
    this.confirmedAtMs = Math.max(this.confirmedAtMs, Math.min(atMs, nowMs));
    return true;
  }

  #noteLocalBeat(beatMs: number | undefined, nowMs: number): void {
    if (this.#localBeatMs !== undefined && beatMs !== this.#localBeatMs)
      this.#localProgressAtMs = nowMs;
    this.#localBeatMs = beatMs;
  }

  /** Why the configuration is stale. `failure` is the last error of a request. */
  diagnose(nowMs: number, failure: string): Denial {
    const recentMs = nowMs - this.#maxStaleMs * RECENT_SHARE;
    if (this.#method === "heartbeat" && this.#quorumSeenAtMs > recentMs) {
      const { beat } = this.#heartbeat;
      const what =
        beat === undefined
          ? "there is no heartbeat"
          : `the heartbeat (period ${beat.periodMs}ms, by ${beat.writer}) is not advancing`;
      const detail = `the cluster has a quorum, but ${what}; is "holdfast guard beat" running?`;
      return deny("heartbeat-stalled", detail);
    }
    if (this.#localProgressAtMs > recentMs) {
      return deny("member-lagging", "the local member is behind, and no quorum read succeeded");
    }
    return deny("unreachable", `no quorum is reachable (${failure})`);
  }
}
