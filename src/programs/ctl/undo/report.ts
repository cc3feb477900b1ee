/** What `undo` prints: text for people, or with `-w json` one object per line. */
import { bytesFromLatin1, shellWord } from "#base";
import { shown } from "#key-view";
import { SKIP_REASONS, type SkipReason, type UndoStep, Tally } from "#undo";
import type { Context } from "../context.ts";
import { hexText } from "../output.ts";
import { goJson } from "../print/json.ts";
import type { UndoPlan } from "./plan.ts";

/** How many keys a preview lists for each action. A dry run and JSON output list every key. */
const PREVIEW_KEYS = 20;

const REMEDIES: Partial<Record<SkipReason, string>> = {
  leased: "see --leased",
  "lease-gone": "--leased=all restores such keys without a lease",
  "too-large": "see --max-request-bytes",
  "over-quota": "see quota list; this undo's deletes may have freed space for another run",
};

export interface UndoOutcome {
  readonly tally: Tally;
  readonly isComplete: boolean;
  /**
   * The revisions needed to revert this undo. `toRevision` is the revision before the undo's first
   * write, and `keepAfter` is the revision of its last write. Undefined if nothing was written.
   */
  readonly revert: { readonly toRevision: number; readonly keepAfter: number } | undefined;
}

export class Report {
  readonly #context: Context;
  readonly #isJson: boolean;

  constructor(context: Context) {
    const format = context.requireFormat("simple", "json");
    this.#context = context;
    this.#isJson = format === "json";
  }

  /** Prints the plan, and returns its counts. */
  plan({ steps, revision, source, keepAfter, timeMs }: UndoPlan, isDryRun: boolean): Tally {
    const time = timeMs === undefined ? undefined : new Date(timeMs).toISOString();
    const archived = time === undefined ? "" : ` (archived at ${time})`;
    this.#text(`Going back to revision ${revision}${archived}, from ${source}:`);
    const tally = new Tally();
    let unlisted = 0;
    for (const step of steps) {
      tally.add(step);
      if (isDryRun || this.#isJson || tally[step.action] <= PREVIEW_KEYS) this.step("step", step);
      else unlisted += 1;
    }
    if (unlisted > 0) this.#text(`  ... and ${unlisted} more; --dry-run lists all`);
    const { create, change, delete: deletes } = tally;
    this.#text(`${create} to create, ${change} to change, ${deletes} to delete.`);
    this.#skips(tally);
    this.#json({ type: "plan", revision, time, source, keep_after: keepAfter, ...countsOf(tally) });
    return tally;
  }

  /** Prints a step of the plan, or a planned change that was not made. */
  step(type: "step" | "not-written", step: UndoStep): void {
    const key = bytesFromLatin1(step.key);
    const reason = step.action === "skip" ? step.reason : undefined;
    if (this.#isJson) return this.#json({ type, action: step.action, key, reason });
    const name = this.#context.isHex ? hexText(key) : shown(key);
    const why = reason === undefined ? "" : `  (${SKIP_REASONS[reason]})`;
    this.#text(`  ${step.action.padEnd(6)}  ${name}${why}`);
  }

  /**
   * Prints the result of the undo, and a command that reverts it. `words` are appended to that
   * command, so that it targets the same cluster and keys.
   */
  outcome({ tally, isComplete, revert }: UndoOutcome, words: readonly string[]): void {
    const { create, change, delete: deletes } = tally;
    const counts = `${create} created, ${change} changed, ${deletes} deleted.`;
    this.#text(`${isComplete ? "Done" : "Stopped"}: ${counts}`);
    this.#skips(tally);
    if (revert !== undefined) {
      const flags = `--to-revision ${revert.toRevision} --keep-after ${revert.keepAfter}`;
      this.#text(`To revert this: holdfast ctl undo ${flags} ${words.map(shellWord).join(" ")}`);
    }
    this.#json({
      type: "result",
      complete: isComplete,
      ...countsOf(tally),
      revert: revert && { to_revision: revert.toRevision, keep_after: revert.keepAfter },
    });
  }

  #skips({ skipped }: Tally): void {
    for (const [reason, count] of Object.entries(skipped) as [SkipReason, number][]) {
      const remedy = REMEDIES[reason] === undefined ? "" : `; ${REMEDIES[reason]}`;
      this.#text(`${count} skipped: ${SKIP_REASONS[reason]}${remedy}.`);
    }
  }

  #text(line: string): void {
    if (!this.#isJson) this.#context.out(`${line}\n`);
  }

  #json(fields: Parameters<typeof goJson>[0]): void {
    if (this.#isJson) this.#context.out(`${goJson(fields)}\n`);
  }
}

function countsOf({ create, change, delete: deletes, skipped }: Tally) {
  return { create, change, delete: deletes, skipped };
}
