/** Mutants that give a wrong result for an unusual request. Only the specification shows them. */
import type { Mutant } from "./mutant.ts";

const SPECIFICATION = {
  kind: "test",
  file: "test/simulated/cluster/specification.test.ts",
} as const;

export const RESULTS: readonly Mutant[] = [
  {
    name: "comparison-without-read-index",
    story:
      "etcd and Holdfast 0.7.0: a transaction without operations counts as serializable, so its comparisons see a follower's stale data.",
    patches: [
      {
        file: "src/api/rpc/turns.ts",
        search: "  if (success.length + failure.length === 0) return false;\n",
        replace: "",
      },
    ],
    trial: SPECIFICATION,
  },
  {
    name: "limit-before-sort",
    story:
      "etcd and Holdfast 0.7.0: with a sort target and no order, only the first keys are sorted.",
    patches: [
      {
        file: "src/state/apply/selection.ts",
        search: "  return request.limit <= 0 || needsSelection(request) ? 0 : request.limit;",
        replace: `  if (request.limit <= 0 || hasRevisionFilter(request)) return 0;
  if (request.sortTarget === SortTarget.KEY) return request.limit;
  return request.sortOrder === SortOrder.NONE ? request.limit + 1 : 0;`,
      },
    ],
    trial: SPECIFICATION,
  },
  {
    name: "put-keeps-deleted-value",
    story:
      "Holdfast 0.7.0: a put with ignore_value after an open-ended delete is accepted, and empties the value.",
    patches: [
      {
        file: "src/api/rpc/write-conflicts.ts",
        search: " || openDeleteAfter(txn, undefined) === false",
        replace: "",
      },
    ],
    trial: SPECIFICATION,
  },
  {
    name: "nested-put-then-delete",
    story:
      "etcd and Holdfast 0.7.0: one nested transaction may put a key that a later one deletes.",
    patches: [
      {
        file: "src/api/rpc/write-conflicts.ts",
        search: " || joinDeletes([], nested.toReversed()) === undefined",
        replace: "",
      },
    ],
    trial: SPECIFICATION,
  },
  {
    name: "unknown-operator-holds",
    story: "etcd and Holdfast 0.7.0: a comparison with an unknown operator is true.",
    patches: [
      {
        file: "src/api/rpc/validate.ts",
        search: " || result < 0 || result > CompareResult.NOT_EQUAL",
        replace: "",
      },
    ],
    trial: SPECIFICATION,
  },
  {
    name: "negative-revision-is-compacted",
    story:
      "etcd and Holdfast 0.7.0: a negative revision is refused as compacted, but only in a transaction.",
    patches: [
      { file: "src/api/rpc/kv.ts", search: "  clearNegativeRevisions(request);\n", replace: "" },
    ],
    trial: SPECIFICATION,
  },
  {
    name: "compaction-drops-first-of-two-changes",
    story:
      "Holdfast 0.7.0: of two changes to a key in the compacted revision, a watch gets only the last.",
    patches: [
      {
        file: "src/state/mvcc/key-index.ts",
        search: "if (main > revision || this.history.main(older) === revision) {",
        replace: "if (main > revision) {",
      },
    ],
    trial: SPECIFICATION,
  },
];
