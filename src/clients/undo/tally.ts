import type { SkipReason, UndoStep } from "./types.ts";

/**
 * Counts the keys that an undo creates, changes, deletes or skips. Skipped keys are also counted by
 * reason.
 */
export class Tally {
  create = 0;
  change = 0;
  delete = 0;
  skip = 0;
  readonly skipped: Partial<Record<SkipReason, number>> = {};

  get changes(): number {
    return this.create + this.change + this.delete;
  }

  add(step: UndoStep): void {
    this[step.action] += 1;
    if (step.action === "skip") this.skipped[step.reason] = (this.skipped[step.reason] ?? 0) + 1;
  }
}
