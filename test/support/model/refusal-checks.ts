/** Checks that a request is refused for its content only where the specification refuses it. */
import type { Call, KvRequest, Problem } from "./history.ts";
import { type Explained, name } from "./linearizable.ts";
import { whyInvalid } from "./specification.ts";

/** The texts of the errors for a request that no state makes valid. */
const INVALID = /key is not provided|(value|lease) is provided|duplicate key|invalid (sort|compar)/;
const KEY_NOT_FOUND = "key not found";

/** Whether the error says that the request's content is at fault, so that it had no effect. */
export function blamesRequest(error: string): boolean {
  return INVALID.test(error) || error.includes(KEY_NOT_FOUND);
}

export function refusalProblems(calls: readonly Call[], explained: Explained): Problem[] {
  const problems: Problem[] = [];
  for (const call of calls) {
    const { request, outcome } = call;
    if (request.kind !== "kv" || outcome.kind !== "refused") continue;
    if (!blamesRequest(outcome.error)) continue;
    const isDue = INVALID.test(outcome.error)
      ? whyInvalid(request) !== undefined
      : missesKey(call, request, calls, explained);
    if (!isDue) problems.push({ check: "refusal", text: `${name(call)}: ${outcome.error}` });
  }
  return problems.slice(0, 10);
}

/** Whether the request lacks a key in one of the states that existed while the call ran. */
function missesKey(
  { calledAt, returnedAt }: Call,
  request: KvRequest,
  calls: readonly Call[],
  { replay, causes }: Explained,
): boolean {
  let revision = 1;
  for (const earlier of calls) {
    if (earlier.outcome.kind !== "ok" || earlier.returnedAt > calledAt) continue;
    revision = Math.max(revision, earlier.outcome.response.revision);
  }
  for (; revision <= replay.revision; revision += 1) {
    if ((causes.get(revision)?.call?.calledAt ?? 0) > returnedAt) break;
    if (replay.execute(request, revision).error === KEY_NOT_FOUND) return true;
  }
  return false;
}
