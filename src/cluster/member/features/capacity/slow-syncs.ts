/** Whether the WAL's recent syncs were slow, and what they waited for. */
import type { SyncTimer } from "#io";
import type { SyncDelay } from "#runbook";
import { RecentSyncs } from "./recent-syncs.ts";

export class SlowSyncs {
  readonly total: RecentSyncs;
  readonly disk: RecentSyncs;
  readonly #cpu: RecentSyncs;
  readonly #timer: SyncTimer;

  constructor(timer: SyncTimer) {
    this.#timer = timer;
    this.total = new RecentSyncs(timer.totalSeconds);
    this.disk = new RecentSyncs(timer.diskSeconds);
    this.#cpu = new RecentSyncs(timer.cpuWaitSeconds);
  }

  tick(nowMs: number): void {
    this.total.tick(nowMs);
    this.disk.tick(nowMs);
    this.#cpu.tick(nowMs);
  }

  /**
   * Whether slow syncs wait for the disk or for the CPU. Returns "disk-or-cpu" unless exactly one
   * of the two is known to be slow.
   */
  get waitsFor(): SyncDelay {
    if (!this.#timer.isCpuWaitKnown || this.disk.isSlow === this.#cpu.isSlow) return "disk-or-cpu";
    return this.disk.isSlow ? "disk" : "cpu";
  }
}
