/**
 * Runs all checks on a recorded run: one order explains all responses, every member holds every
 * acknowledged write, watches are ordered, complete and resumable, leases expire neither early nor
 * never, and exactly the compacted revisions are rejected.
 *
 * To add one, write a function from `RunRecord` to `Problem[]`, call it in `checkRun`, and test one
 * run that it accepts and one that it rejects.
 */
import { compactionProblems, compactedRevision } from "./compaction-checks.ts";
import type { Problem, RunRecord } from "./history.ts";
import { leaseProblems } from "./lease-checks.ts";
import { explain } from "./linearizable.ts";
import { refusalProblems } from "./refusal-checks.ts";
import { type StoreContent, storeProblems } from "./store-checks.ts";
import { watchProblems } from "./watch-checks.ts";

export interface Ending {
  /** Leases and leased keys that still exist after all should have expired. */
  readonly leasesLeft: readonly string[];
  readonly leaseToleranceMs: number;
  /** The highest revision that unrecorded callers may have compacted. */
  readonly compactedRevision: number;
  /** The contents of each member's store. */
  readonly stores: readonly StoreContent[];
}

/** Returns the run's problems. The first is the one closest to the root cause. */
export function checkRun(record: RunRecord, ending: Ending): Problem[] {
  const explained = explain(record);
  const { problems, replay, causes, events } = explained;
  // The other checks need a consistent history to compare against.
  if (problems.length > 0) return [...problems];
  const compacted = Math.max(ending.compactedRevision, compactedRevision(record.calls));
  return [
    ...storeProblems(ending.stores, replay),
    ...refusalProblems(record.calls, explained),
    ...compactionProblems(record.calls, ending.compactedRevision),
    ...watchProblems(record.watches, {
      events,
      replay,
      endRevision: record.endRevision,
      compactedRevision: compacted,
    }),
    ...leaseProblems(record, {
      causes,
      events,
      seenMs: firstSeen(record),
      left: ending.leasesLeft,
      toleranceMs: ending.leaseToleranceMs,
    }),
  ];
}

/** When a watch first showed each revision. */
function firstSeen(record: RunRecord): (revision: number) => number | undefined {
  const seen = new Map<number, number>();
  for (const { responses } of record.watches) {
    for (const { events, atMs } of responses) {
      for (const { pair } of events) {
        const before = seen.get(pair.modRevision) ?? Number.POSITIVE_INFINITY;
        seen.set(pair.modRevision, Math.min(before, atMs));
      }
    }
  }
  return (revision) => seen.get(revision);
}
