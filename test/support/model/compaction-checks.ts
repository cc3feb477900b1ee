/** Compaction checks: compacted revisions are never served, and no others are refused. */
import { type Call, type KvRequest, type Outcome, performed, type Problem } from "./history.ts";
import { name } from "./linearizable.ts";
import { leavesOf } from "./specification.ts";

/** The highest revision that anyone asked to compact, acknowledged or not. */
export function compactedRevision(calls: readonly Call[]): number {
  let highest = 0;
  for (const { request, outcome } of calls) {
    if (request.kind !== "compact" || outcome.kind === "refused") continue;
    highest = Math.max(highest, request.revision);
  }
  return highest;
}

/** `byOthers` is the revision up to which unrecorded callers may have compacted, at any time. */
export function compactionProblems(calls: readonly Call[], byOthers: number): Problem[] {
  const compactions = calls.filter(({ request }) => request.kind === "compact");
  const problems: Problem[] = [];
  const complain = (text: string): void => void problems.push({ check: "compaction", text });
  for (const call of calls) {
    if (call.request.kind !== "kv") continue;
    const revision = oldestRead(call.request, call.outcome);
    if (call.outcome.kind === "ok" && !call.request.isSerializable && Number.isFinite(revision)) {
      const done = highest(compactions, (one) => {
        return one.outcome.kind === "ok" && one.returnedAt < call.calledAt;
      });
      if (revision < done) complain(`${name(call)} was answered, ${done} was compacted before`);
    }
    if (call.outcome.kind === "refused" && /compacted/.test(call.outcome.error)) {
      const asked = highest(compactions, (one) => {
        return one.outcome.kind !== "refused" && one.calledAt < call.returnedAt;
      });
      if (revision >= Math.max(asked, byOthers))
        complain(`${name(call)} was refused as compacted, asked was ${asked}`);
    }
  }
  return problems.slice(0, 10);
}

/** The oldest revision that a call read, or may have tried to read. Infinity if there is none. */
function oldestRead(request: KvRequest, outcome: Outcome): number {
  const operations =
    outcome.kind === "ok"
      ? performed(request, outcome.response).map(([operation]) => operation)
      : leavesOf([...request.success, ...request.failure]);
  return Math.min(
    ...operations.flatMap((one) => (one.kind === "range" && one.revision > 0 ? one.revision : [])),
  );
}

function highest(compactions: readonly Call[], counts: (call: Call) => boolean): number {
  let revision = 0;
  for (const call of compactions) {
    if (call.request.kind !== "compact" || !counts(call)) continue;
    revision = Math.max(revision, call.request.revision);
  }
  return revision;
}
