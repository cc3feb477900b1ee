/**
 * Where Holdfast deliberately answers differently from etcd 3.4.23, even with `--compat 3.4`. The
 * list in docs/compatibility.md is checked against this one.
 */
import type { Difference } from "./compare.ts";
import { correctedRefusal, sortsAfterLimit } from "./corrections.ts";
import { plain } from "./normalise.ts";

export interface KnownDifference {
  /** The ID of the item in the API checklist, tools/lint/surface-table.txt. */
  readonly id: string;
  readonly what: string;
  /** Whether an observed difference matches this entry. Absent if no test request triggers it. */
  readonly explains?: (difference: Difference) => boolean;
}

function withoutHashRevision(line: string): string {
  return line.replace(/,"hashRevision":"\d+"/, "");
}

function isCurrentHash(line: string): boolean {
  return /"hashRevision":"(\d+)","header":\{"revision":"\1"/.test(line);
}

function asksKeysOnly(operation: Difference["operation"]): boolean {
  return JSON.stringify(plain(operation)).includes('"keysOnly":true');
}

/** etcd 3.7 drops the lease of a key without its value. The run against 3.4 compares that lease. */
function withoutKeyLeases(line: string): string {
  return line.replace(/"value":"","lease":"-?\d+"/g, '"value":""');
}

function isCorrected(id: string): (difference: Difference) => boolean {
  return ({ operation, left, right }) =>
    operation.kind === "txn" &&
    correctedRefusal(operation.request) === id &&
    [left, right].some((answer) => answer.startsWith("refused"));
}

/** Bugs that every etcd release has. etcd-bugs.test.ts shows the right results. */
const CORRECTIONS: readonly KnownDifference[] = [
  {
    id: "KV-02",
    what: "with a sort target and no order, the whole range is sorted before the limit applies",
    explains: ({ operation, left, right }) =>
      (operation.kind === "range" || operation.kind === "txn") &&
      sortsAfterLimit(operation.request) &&
      ![left, right].some((answer) => answer.startsWith("refused")),
  },
  {
    id: "TX-04",
    what: "nested transactions that put and then delete one key are refused",
    explains: isCorrected("TX-04"),
  },
  {
    id: "TX-08",
    what: "a comparison with an unknown operator or target, or the wrong operand, is refused",
    explains: isCorrected("TX-08"),
  },
  {
    id: "TX-11",
    what: "a negative revision in a transaction means the current one, as in a plain range",
    explains: isCorrected("TX-11"),
  },
];

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  ...CORRECTIONS,
  {
    id: "KV-04",
    what: "an unknown sort order or target is refused; etcd 3.4 ends its process",
  },
  {
    id: "WA-05",
    what: "a negative start revision is refused; etcd 3.4 starts at the oldest it has",
  },
  {
    id: "WA-08",
    what: "cancelling a watch that compaction ended does nothing; etcd answers once more",
  },
  {
    id: "TX-13",
    what: "the first refusal in order is given, as in 3.7; etcd 3.4 checks all puts first, and a key before its lease",
    explains: ({ operation, left, right }) =>
      operation.kind === "txn" &&
      /^refused .*(requested lease|key) not found$/.test(left) &&
      /^refused .*(revision has been compacted|is a future revision|lease not found)$/.test(right),
  },
  {
    id: "CP-03",
    what: "a tombstone exactly at the compacted revision is kept, which HashKV shows",
  },
  {
    id: "MA-06",
    what:
      "HashKV tells hash_revision, answers at the last ten compacted revisions, and takes a " +
      "negative one for the current; etcd 3.4 has no such field, refuses, and hashes nothing",
    explains: ({ operation, left, right, compactions }) => {
      if (operation.kind !== "hashKv") return false;
      const revision = operation.request.revision ?? 0n;
      if (revision > 0n && compactions.slice(-10).includes(revision)) {
        const isAnswered = right.includes(`"hashRevision":"${revision}"`);
        return left.includes("has been compacted") && isAnswered;
      }
      if (revision < 0n) return !right.startsWith("refused");
      return withoutHashRevision(left) === withoutHashRevision(right);
    },
  },
  {
    id: "MA-01",
    what: "an unknown alarm action is refused with InvalidArgument; etcd 3.4 ends its process",
  },
  {
    id: "CL-02",
    what: "a voter may be added while a quorum is connected, the new one counting as down, as in 3.7",
  },
  {
    id: "CL-06",
    what: "an update keeps a learner a learner, and refuses URLs that lead nowhere",
  },
  {
    id: "WA-13",
    what: "a progress request is answered when every watch of the stream is synced, not before",
  },
];

export function explainFor34(difference: Difference): string | undefined {
  return KNOWN_DIFFERENCES.find((known) => known.explains?.(difference) === true)?.id;
}

/** Like `explainFor34`, for the newest etcd. */
export function explainForNewest(difference: Difference): string | undefined {
  const { operation, left, right, compactions } = difference;
  const corrected = CORRECTIONS.find((known) => known.explains?.(difference) === true);
  if (corrected !== undefined) return corrected.id;
  const compacted = compactions.at(-1) ?? -1n;
  if (asksKeysOnly(operation) && withoutKeyLeases(left) === withoutKeyLeases(right)) return "KV-06";
  // For a negative revision etcd hashes no keys; Holdfast, since 0.1, hashes the current revision.
  if (operation.kind === "hashKv" && (operation.request.revision ?? 0n) < 0n) {
    return isCurrentHash(right) && left.includes('"hashRevision":"-') ? "MA-06" : undefined;
  }
  // After a compaction at revision 0, etcd returns that compaction's cached hash as the current.
  if (operation.kind === "hashKv" && (operation.request.revision ?? 0n) === 0n) {
    if (compacted >= 0n && left.includes('"hashRevision":"0"') && isCurrentHash(right))
      return "MA-06";
  }
  // At exactly the compacted revision etcd returns the hash that it took before that compaction.
  const isAtCompaction = operation.kind === "hashKv" && operation.request.revision === compacted;
  return isAtCompaction && !`${left}${right}`.includes("refused") ? "MA-06" : undefined;
}
