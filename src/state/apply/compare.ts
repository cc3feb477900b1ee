/**
 * Evaluates a transaction's comparisons (TX-05 to TX-08). Holdfast refuses a comparison with an
 * unknown target or operator, but etcd can commit one, and a stored log may hold one. It must then
 * do what it does there: an unknown target has equal operands, and an unknown operator is true
 * (DV-12).
 */
import type { Sliced, WorkBudget } from "#base";
import type { RecordRef } from "#mvcc";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type EncodedKeyValue,
  keyValueLease,
  keyValueValue,
} from "#wire";
import { type PagedView, RangePages, RecordsAhead, unitsToRead } from "./range-pages.ts";

const EMPTY = Buffer.alloc(0);

/** Whether all comparisons hold at the revision of `view`. */
export function* holdAll(
  view: PagedView,
  compares: readonly Compare[],
  budget: WorkBudget,
): Sliced<boolean> {
  for (const compare of compares) {
    const { key, rangeEnd, target } = compare;
    // Revisions and versions are in the in-memory key index, so comparing them reads no record.
    const keysOnly = target !== CompareTarget.VALUE && target !== CompareTarget.LEASE;
    const query = { key, rangeEnd, revision: view.revision, limit: 0, countOnly: false, keysOnly };
    const pages = new RangePages(view, query);
    let isMissing = true;
    while (!pages.isAtEnd) {
      const page = pages.next();
      if (pages.isCut) yield;
      isMissing &&= page.length === 0;
      const ahead = new RecordsAhead(view.prefetching, page);
      for (let at = 0; at < page.length; at += 1) {
        const wait = ahead.reach(at);
        if (wait !== undefined) yield wait;
        const ref = page[at] as RecordRef;
        const kv = keysOnly ? undefined : ref.read();
        if (budget.spend(kv === undefined ? 1 : unitsToRead(kv))) yield;
        const order = kv === undefined ? orderOfIndexed(compare, ref) : orderOfStored(compare, kv);
        if (!hasResult(compare.result, order)) return false;
      }
    }
    if (!isMissing) continue;
    if (!holdsForMissing(compare)) return false;
    if (budget.spend(1)) yield;
  }
  return true;
}

/**
 * Whether the comparison is true for a key that does not exist. Such a key has no value to compare,
 * and all its other fields are zero (TX-06).
 */
function holdsForMissing(compare: Compare): boolean {
  switch (compare.target) {
    case CompareTarget.VALUE:
      return false;
    case CompareTarget.LEASE:
      return hasResult(compare.result, orderOf(0n, leaseOperand(compare)));
    default:
      return hasResult(compare.result, orderOf(0, numberOperand(compare)));
  }
}

function orderOfStored(compare: Compare, kv: EncodedKeyValue): number {
  return compare.target === CompareTarget.VALUE
    ? Buffer.compare(keyValueValue(kv), valueOperand(compare))
    : orderOf(keyValueLease(kv), leaseOperand(compare));
}

function orderOfIndexed(compare: Compare, ref: RecordRef): number {
  switch (compare.target) {
    case CompareTarget.VERSION:
      return orderOf(ref.version, numberOperand(compare));
    case CompareTarget.CREATE:
      return orderOf(ref.createRevision, numberOperand(compare));
    case CompareTarget.MOD:
      return orderOf(ref.modRevision, numberOperand(compare));
    default:
      return 0;
  }
}

/** The number to compare against; zero if the operand's kind does not match the target (TX-08). */
function numberOperand(compare: Compare): number {
  const operand = compare.operand;
  if (operand === undefined) return 0;
  switch (compare.target) {
    case CompareTarget.VERSION:
      return operand.kind === "version" ? operand.value : 0;
    case CompareTarget.CREATE:
      return operand.kind === "createRevision" ? operand.value : 0;
    case CompareTarget.MOD:
      return operand.kind === "modRevision" ? operand.value : 0;
    default:
      return 0;
  }
}

function valueOperand(compare: Compare): Buffer {
  return compare.operand?.kind === "value" ? compare.operand.value : EMPTY;
}

function leaseOperand(compare: Compare): bigint {
  return compare.operand?.kind === "lease" ? compare.operand.value : 0n;
}

function orderOf<T extends number | bigint>(a: T, b: T): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

function hasResult(result: number, order: number): boolean {
  switch (result) {
    case CompareResult.EQUAL:
      return order === 0;
    case CompareResult.NOT_EQUAL:
      return order !== 0;
    case CompareResult.GREATER:
      return order > 0;
    case CompareResult.LESS:
      return order < 0;
    default:
      return true;
  }
}
