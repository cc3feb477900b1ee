/**
 * Detects late Raft ticks. A leader whose process was stopped or whose event loop was blocked may
 * have been replaced without knowing it. Until a ReadIndex round confirms its leadership, it must
 * not act as leader on its own (LE-04).
 */
import type { Clock } from "#io";
import type { Waiter } from "../../core/common/types.ts";

export interface StallDetectorOptions {
  readonly clock: Clock;
  readonly heartbeatMs: number;
  readonly isLeader: () => boolean;
  readonly readIndex: (waiter: Waiter<void>) => void;
}

/**
 * If a leader's process misses its ticks for this many heartbeat intervals, it assumes that another
 * member may have become leader, as etcd does.
 */
const STALL_HEARTBEATS = 3;

export interface LateTick {
  readonly atMs: number;
  readonly byMs: number;
}

/** How long a late heartbeat counts as recent. */
const RECENT_MS = 30_000;

export class StallDetector {
  readonly #options: StallDetectorOptions;
  #tickedAtMs: number;
  /** The number of stalls, and how many of them were followed by a successful ReadIndex round. */
  #stalls = 0;
  #confirmedStalls = 0;
  #isConfirming = false;
  /** Heartbeats of this leader that went out late: etcd_server_heartbeat_send_failures_total. */
  lateTicks = 0;
  #late: readonly LateTick[] = [];

  constructor(options: StallDetectorOptions) {
    this.#options = options;
    this.#tickedAtMs = options.clock.monotonicMs();
  }

  /** Call it at each heartbeat, before ticking Raft. */
  ticked(): void {
    const { clock, heartbeatMs, isLeader } = this.#options;
    const nowMs = clock.monotonicMs();
    const passedMs = nowMs - this.#tickedAtMs;
    this.#tickedAtMs = nowMs;
    if (!isLeader()) {
      this.#confirmedStalls = this.#stalls;
      return;
    }
    if (passedMs > 2 * heartbeatMs) {
      this.lateTicks += 1;
      this.#late = [...this.recentlyLate, { atMs: nowMs, byMs: passedMs - heartbeatMs }];
    }
    if (passedMs > STALL_HEARTBEATS * heartbeatMs) this.#stalls += 1;
    if (this.#confirmedStalls < this.#stalls && !this.#isConfirming) this.#confirm();
  }

  /** The heartbeats that were sent late in the last 30 seconds. */
  get recentlyLate(): LateTick[] {
    const nowMs = this.#options.clock.monotonicMs();
    return this.#late.filter(({ atMs }) => nowMs - atMs < RECENT_MS);
  }

  /**
   * Whether this process has stalled since it last confirmed its leadership, so that another member
   * may have become leader.
   */
  get isLeadershipUnconfirmed(): boolean {
    const { clock, heartbeatMs } = this.#options;
    const isStalled = clock.monotonicMs() - this.#tickedAtMs > STALL_HEARTBEATS * heartbeatMs;
    return isStalled || this.#confirmedStalls < this.#stalls;
  }

  /** Confirms leadership by ReadIndex. A stall after the request was sent needs another round. */
  #confirm(): void {
    const stalls = this.#stalls;
    this.#isConfirming = true;
    this.#options.readIndex({
      done: () => {
        this.#isConfirming = false;
        this.#confirmedStalls = Math.max(this.#confirmedStalls, stalls);
      },
      refused: () => {
        this.#isConfirming = false;
      },
    });
  }
}
