/**
 * A range whose end is before its key holds no keys, and needs permission for its key. For such a
 * range, the check that we share with etcd depends on the order of the grants (permission-tree.ts).
 * It is exact for the empty range that ends at the key, so requests are rewritten to that.
 */
import type { Key } from "#base";
import type { RequestOp } from "#wire";

interface Range {
  readonly key: Key;
  rangeEnd: Key;
}

/** The end of the range, or its key if it is inverted. */
export function uninvertedEnd({ key, rangeEnd }: Readonly<Range>): Key {
  return rangeEnd !== "" && rangeEnd !== "\0" && rangeEnd < key ? key : rangeEnd;
}

/** Rewrites the inverted ranges of a request in place, at every depth. */
export function uninvertRanges(op: RequestOp): void {
  if (op.kind === "range") uninvert(op.range);
  else if (op.kind === "deleteRange") uninvert(op.deleteRange);
  else if (op.kind === "txn") {
    for (const compare of op.txn.compare) uninvert(compare);
    for (const nested of op.txn.success) uninvertRanges(nested);
    for (const nested of op.txn.failure) uninvertRanges(nested);
  }
}

function uninvert(range: Range): void {
  range.rangeEnd = uninvertedEnd(range);
}
