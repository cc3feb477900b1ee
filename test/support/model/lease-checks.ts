/**
 * Lease checks: a lease never expires early, and always expires eventually. All times are those of
 * one observer, who sees an expiry at or after the moment that it happens.
 */
import {
  type Call,
  type HistoryEvent,
  performed,
  type Problem,
  type RunRecord,
} from "./history.ts";
import { type Cause, name } from "./linearizable.ts";

export interface LeaseTruth {
  readonly causes: ReadonlyMap<number, Cause>;
  readonly events: ReadonlyMap<number, readonly HistoryEvent[]>;
  /** When a revision was first seen, in ms since the run began; undefined if it never was. */
  readonly seenMs: (revision: number) => number | undefined;
  /** Leases and leased keys that still exist after all should have expired. */
  readonly left: readonly string[];
  /** How far the members' and the observer's clocks may drift apart during a lease. */
  readonly toleranceMs: number;
}

interface Promised {
  /** The grant or renewal that guarantees that the lease exists during this interval. */
  readonly by: Call;
  readonly fromMs: number;
  readonly untilMs: number;
}

export function leaseProblems(record: RunRecord, truth: LeaseTruth): Problem[] {
  const problems: Problem[] = [];
  const complain = (text: string): void => void problems.push({ check: "lease", text });
  const promises = promisesOf(record.calls);
  for (const [revision, cause] of truth.causes) {
    if (cause.kind !== "lease" || cause.call !== undefined) continue;
    const seenMs = truth.seenMs(revision);
    if (seenMs === undefined || wasRevoked(record.calls, cause.lease, seenMs)) continue;
    const broken = (promises.get(cause.lease) ?? []).find(
      ({ fromMs, untilMs }) => fromMs < seenMs && seenMs + truth.toleranceMs < untilMs,
    );
    if (broken === undefined) continue;
    complain(
      `lease ${cause.lease} ended at revision ${revision}, seen at ${seenMs} ms; ` +
        `it was promised from ${broken.fromMs} to ${broken.untilMs} ms`,
    );
  }
  problems.push(...renewalProblems(record.calls, promises, truth.toleranceMs));
  problems.push(...useProblems(record.calls, truth.causes));
  for (const lease of truth.left) complain(`lease ${lease} is still there long after its time`);
  return problems.slice(0, 10);
}

/** A lease must exist from the response until the TTL has passed, counted from the call. */
function promisesOf(calls: readonly Call[]): Map<string, Promised[]> {
  const promises = new Map<string, Promised[]>();
  for (const call of calls) {
    const { request, outcome, calledMs, returnedMs } = call;
    if (outcome.kind !== "ok") continue;
    if (request.kind !== "grant" && request.kind !== "keepAlive") continue;
    const { ttlSeconds } = outcome.response;
    if (ttlSeconds <= 0) continue;
    const list = promises.get(request.lease) ?? [];
    promises.set(request.lease, list);
    list.push({ by: call, fromMs: returnedMs, untilMs: calledMs + ttlSeconds * 1_000 });
  }
  return promises;
}

function wasRevoked(calls: readonly Call[], lease: string, beforeMs: number): boolean {
  return calls.some(
    ({ request, outcome, calledMs }) =>
      request.kind === "revoke" &&
      request.lease === lease &&
      outcome.kind !== "refused" &&
      calledMs <= beforeMs,
  );
}

/** Finds renewals that reported a lease as gone while it had to exist. */
function renewalProblems(
  calls: readonly Call[],
  promises: ReadonlyMap<string, readonly Promised[]>,
  toleranceMs: number,
): Problem[] {
  const problems: Problem[] = [];
  for (const call of calls) {
    const { request, outcome, calledMs, returnedMs } = call;
    if (request.kind !== "keepAlive" || outcome.kind !== "ok") continue;
    if (outcome.response.ttlSeconds > 0) continue;
    if (wasRevoked(calls, request.lease, returnedMs)) continue;
    const held = (promises.get(request.lease) ?? []).find(
      ({ fromMs, untilMs }) => fromMs <= calledMs && returnedMs + toleranceMs < untilMs,
    );
    if (held === undefined) continue;
    const text =
      `${name(call)} was told at ${returnedMs} ms that it is gone; ` +
      `${name(held.by)} was promised it up to ${held.untilMs} ms`;
    problems.push({ check: "lease", text });
  }
  return problems;
}

/** Finds puts that attached a key to a lease after the lease had ended. */
function useProblems(calls: readonly Call[], causes: ReadonlyMap<number, Cause>): Problem[] {
  const endedAt = new Map<string, number>();
  for (const [revision, cause] of causes) {
    if (cause.kind === "lease") endedAt.set(cause.lease, revision);
  }
  const grants = new Map<string, number>();
  for (const { request, outcome } of calls) {
    // A second grant of the same ID creates a different lease.
    if (request.kind !== "grant" || outcome.kind === "refused") continue;
    grants.set(request.lease, (grants.get(request.lease) ?? 0) + 1);
  }
  const problems: Problem[] = [];
  for (const { request, outcome } of calls) {
    if (request.kind !== "kv" || outcome.kind !== "ok") continue;
    const { revision } = outcome.response;
    for (const [operation] of performed(request, outcome.response)) {
      if (operation.kind !== "put" || operation.lease === "0") continue;
      const ended = endedAt.get(operation.lease) ?? Number.POSITIVE_INFINITY;
      const isOnce = (grants.get(operation.lease) ?? 0) <= 1;
      if (!isOnce || revision <= ended) continue;
      const text = `${operation.key} was put on lease ${operation.lease} at ${revision}, ended at ${ended}`;
      problems.push({ check: "lease", text });
    }
  }
  return problems;
}
