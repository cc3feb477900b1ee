/** Short descriptions of client calls and their outcomes, for the trace. */
import type {
  Compare,
  Operation,
  Outcome,
  Request,
  Result,
  Transaction,
  WatchRequest,
  WatchResponse,
} from "../../support/model/history.ts";

export function briefly(request: Request): string {
  switch (request.kind) {
    case "kv":
      return `${request.isSerializable ? "serializable " : ""}${transactionText(request)}`;
    case "grant":
      return `grant lease ${request.lease} for ${request.ttlSeconds} s`;
    case "revoke":
    case "keepAlive":
      return `${request.kind} lease ${request.lease}`;
    case "compact":
      return `compact up to ${request.revision}`;
    default:
      return request.kind;
  }
}

export function outcomeText(outcome: Outcome): string {
  if (outcome.kind !== "ok") return `${outcome.kind}: ${outcome.error}`;
  const { revision, isSuccess, results, ttlSeconds } = outcome.response;
  const parts = [`ok at ${revision}`, ...results.map(resultText)];
  if (!isSuccess) parts.push("else");
  if (ttlSeconds > 0) parts.push(`ttl ${ttlSeconds} s`);
  return parts.join(" ");
}

export function watchText({ key, rangeEnd, startRevision }: WatchRequest): string {
  return `[${key}, ${visible(rangeEnd)}) from ${startRevision === 0 ? "now" : startRevision}`;
}

export function responseText(response: Omit<WatchResponse, "at" | "atMs">): string {
  const { revision, events, isProgress, isCanceled, compactRevision } = response;
  if (isCanceled) return `canceled at ${revision}, compacted up to ${compactRevision}`;
  if (isProgress) return `progress up to ${revision}`;
  const texts = events.map(({ type, pair: { key, value, modRevision } }) =>
    type === "put" ? `${key}=${value}@${modRevision}` : `${key} deleted@${modRevision}`,
  );
  return texts.join(" ");
}

function transactionText({ compares, success, failure }: Transaction): string {
  const [then, otherwise] = [success, failure].map((list) => list.map(operationText).join(", "));
  if (compares.length === 0) return `${then}`;
  return `if ${compares.map(compareText).join(" and ")} then ${then} else ${otherwise}`;
}

function operationText(operation: Operation): string {
  if (operation.kind === "txn") return `(${transactionText(operation)})`;
  const { kind, key } = operation;
  if (kind === "put") {
    return `put ${key}=${operation.value}${operation.lease === "0" ? "" : ` lease ${operation.lease}`}`;
  }
  const keys = operation.rangeEnd === "" ? key : `[${key}, ${visible(operation.rangeEnd)})`;
  if (kind === "delete") return `delete ${keys}`;
  const revision = operation.revision === 0 ? "" : ` at ${operation.revision}`;
  return `range ${keys}${revision}${operation.limit === 0 ? "" : ` limit ${operation.limit}`}`;
}

function compareText({ target, key, operator = "equal", value }: Compare): string {
  return `${target} of ${key} is ${operator === "equal" ? "" : `${operator} `}${value}`;
}

function resultText(result: Result): string {
  if (result.kind === "put") return "";
  if (result.kind === "txn") return `(${result.results.map(resultText).join(" ")})`;
  if (result.kind === "delete") return `deleted ${result.deleted}`;
  const pairs = result.pairs.map(({ key, value, modRevision }) => `${key}=${value}@${modRevision}`);
  return `{${pairs.join(" ")}}`;
}

/** Escapes control characters, such as the zero byte that means "to the end of the keyspace". */
function visible(key: string): string {
  return JSON.stringify(key).slice(1, -1);
}
