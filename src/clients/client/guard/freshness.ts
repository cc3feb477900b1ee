/**
 * Tracks a guard's reads, to compute how old the values that it has read may be. When they are too
 * old to use, it also works out the likely cause.
 *
 * A read's age is measured from when it was sent, on a clock that keeps running during suspend. A
 * late response therefore cannot look fresh, and hosts never compare their wall clocks.
 */
import { type ClusterResetError, ResetDetector } from "../cluster-reset.ts";
import { sameValues } from "./conditions.ts";
import { HeartbeatTracker } from "./heartbeat.ts";
import type { Reading } from "./session.ts";
import { type Denial, deny, type GuardMethod } from "./types.ts";

/** How far back `diagnose` looks at responses, as a fraction of `maxStaleMs`. */
const RECENT_SHARE = 0.3;

export interface ReadAttempt {
  readonly sentAtMs: number;
  readonly isLinearizable: boolean;
  /** The highest revision seen before this read was sent. */
  readonly knownRevision: number;
}

export class Freshness {
  /** The newest read of the guarded keys. Its `values` stay the same object until they change. */
  latest: Reading | undefined = undefined;
  /** The most recent time at which `latest` is known to have been up to date. */
  confirmedAtMs = Number.NEGATIVE_INFINITY;
  readonly #method: GuardMethod;
  readonly #maxStaleMs: number;
  readonly #resetDetector = new ResetDetector();
  readonly #heartbeat = new HeartbeatTracker();
  #quorumSeenAtMs = Number.NEGATIVE_INFINITY;
  #localProgressAtMs = Number.NEGATIVE_INFINITY;
  #localBeatMs: number | undefined = undefined;

  constructor(method: GuardMethod, maxStaleMs: number) {
    this.#method = method;
    this.#maxStaleMs = maxStaleMs;
  }

  /** Records a write by the guard, so that reads of earlier revisions are ignored from now on. */
  noteWrite(revision: number): void {
    this.#resetDetector.advance(revision);
  }

  /**
   * Whether a linearizable read is needed. The heartbeat method needs one only when the values are
   * older than half of `maxStaleMs`.
   */
  needsQuorumRead(nowMs: number): boolean {
    return this.#method === "quorum" || nowMs - this.confirmedAtMs > this.#maxStaleMs / 2;
  }

  begin(nowMs: number, isLinearizable: boolean): ReadAttempt {
    return { sentAtMs: nowMs, isLinearizable, knownRevision: this.#resetDetector.revision };
  }

  resetIn(reading: Reading, attempt: ReadAttempt): ClusterResetError | undefined {
    const other = this.#resetDetector.checkIdentity(reading.header, reading.incarnation);
    if (other !== undefined || !attempt.isLinearizable) return other;
    return this.#resetDetector.checkRevision(reading.header, attempt.knownRevision);
  }

  /** Records the result of a read. Returns false if it is older than one already recorded. */
  accept(reading: Reading, attempt: ReadAttempt, nowMs: number): boolean {
    const { sentAtMs, isLinearizable } = attempt;
    if (isLinearizable) this.#quorumSeenAtMs = Math.max(this.#quorumSeenAtMs, sentAtMs);
    else this.#noteLocalBeat(reading.beat?.elapsedMs, nowMs);
    if (reading.revision < this.#resetDetector.revision) return false;
    this.#resetDetector.advance(reading.revision);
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
