/**
 * Detects problems that make a member a poor voter, such as a hung, slow or unwritable disk. The
 * fleet agent includes them in its report.
 */
import { storePassMsMax } from "#base";
import type { Core } from "../../core/core.ts";
import { isReady } from "../../core/replication/serving.ts";
import { StallClock } from "./stall-clock.ts";

type DiskFault = "unwritable" | "slow";

/** The fitness fields of a member's report. See src/cluster/fleet/report.ts. */
export interface FitnessReport {
  readonly diskStalledMs: number;
  readonly isStalled?: true;
  readonly diskFault?: { readonly kind: DiskFault; readonly forMs: number };
}

export interface DiskChecks {
  readonly files: { readonly isUnwritable: boolean };
  readonly capacity: { readonly isDiskSlow: boolean };
}

type FitnessOptions = DiskChecks &
  Pick<Core, "raft" | "repair" | "serving" | "snapshots" | "state">;

const DISK_CHECK_MS = 1_000;

export class Fitness {
  readonly #options: FitnessOptions;
  readonly #wal = new StallClock();
  readonly #store = new StallClock();
  #fault: { readonly kind: DiskFault; readonly sinceMs: number } | undefined;
  #checkedMs = 0;

  constructor(options: FitnessOptions) {
    this.#options = options;
  }

  tick(nowMs: number): void {
    const { raft, snapshots, files, capacity } = this.#options;
    const { durableIndex, lastIndex, applied, committed } = raft;
    this.#wal.observe(durableIndex, durableIndex < lastIndex && !snapshots.isInstalling, nowMs);
    this.#store.observe(applied, applied < committed && !snapshots.isInstalling, nowMs);
    if (nowMs - this.#checkedMs < DISK_CHECK_MS) return;
    this.#checkedMs = nowMs;
    const slow = capacity.isDiskSlow ? "slow" : undefined;
    const kind = files.isUnwritable ? "unwritable" : slow;
    if (kind !== this.#fault?.kind) this.#fault = kind && { kind, sinceMs: nowMs };
  }

  report(): FitnessReport {
    const { repair, serving, state } = this.#options;
    const reason = isReady(serving) ? undefined : serving.state;
    // Maintenance that reads the whole store can delay applying, so allow time for one such pass.
    const passMs = storePassMsMax(state.current.backend.sizeBytes().total);
    const stalledMs = Math.max(this.#wal.stalledMs, this.#store.stalledMs - passMs);
    const fault = this.#fault;
    return {
      // A quarantined member stops applying until it is repaired, which is not a disk stall.
      diskStalledMs: repair.isQuarantined ? 0 : Math.floor(stalledMs),
      ...((reason === "not applying" || reason === "reads unconfirmed") && { isStalled: true }),
      ...(fault && {
        diskFault: { kind: fault.kind, forMs: Math.floor(this.#checkedMs - fault.sinceMs) },
      }),
    };
  }
}
