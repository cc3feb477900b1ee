/**
 * Validates requests before they are proposed or read, with the same checks for a standalone
 * request and for one inside a transaction. Pure; each check returns an error or undefined.
 */
import { type EtcdError, errors } from "#errors";
import {
  AlarmAction,
  type AlarmRequest,
  AlarmType,
  type Compare,
  CompareResult,
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  SortOrder,
  SortTarget,
  type TxnRequest,
} from "#wire";
import { hasConflictingWrites } from "./write-conflicts.ts";

export type ValidationResult = EtcdError | undefined;

export function checkRange(request: RangeRequest): ValidationResult {
  if (request.key.length === 0) return errors.EmptyKey;
  const { sortOrder, sortTarget } = request;
  if (sortOrder < 0 || sortOrder > SortOrder.DESCEND) return errors.InvalidSortOption;
  if (sortTarget < 0 || sortTarget > SortTarget.VALUE) return errors.InvalidSortOption;
  return undefined;
}

export function checkPut(request: PutRequest): ValidationResult {
  if (request.key.length === 0) return errors.EmptyKey;
  if (request.ignoreValue && request.value.length !== 0) return errors.ValueProvided;
  if (request.ignoreLease && request.lease !== 0n) return errors.LeaseProvided;
  return undefined;
}

export function checkDeleteRange(request: DeleteRangeRequest): ValidationResult {
  return request.key.length === 0 ? errors.EmptyKey : undefined;
}

export function checkTxn(request: TxnRequest, operationsMax: number): ValidationResult {
  return (
    checkTxnShape(request, operationsMax) ??
    (hasConflictingWrites(request) ? errors.DuplicateKey : undefined)
  );
}

export function checkAlarm(request: AlarmRequest): ValidationResult {
  const { action, alarm } = request;
  if (action < AlarmAction.GET || action > AlarmAction.DEACTIVATE) return errors.InvalidAlarm;
  // Only members raise TIME_TRAVEL (a rolled-back disk), but an operator may list or disarm it.
  if (alarm === AlarmType.TIME_TRAVEL && action !== AlarmAction.ACTIVATE) return undefined;
  const isKnown = alarm >= AlarmType.NONE && alarm <= AlarmType.CORRUPT;
  return isKnown ? undefined : errors.InvalidAlarm;
}

/**
 * Validates a transaction's fields, and that none of its lists has more than `budget` entries. A
 * nested transaction's budget is reduced by the length of its parent's longest list (TX-02).
 */
function checkTxnShape(request: TxnRequest, budget: number): ValidationResult {
  const widest = Math.max(request.compare.length, request.success.length, request.failure.length);
  if (widest > budget) return errors.TooManyOps;
  for (const compare of request.compare) {
    const refusal = checkCompare(compare);
    if (refusal !== undefined) return refusal;
  }
  for (const branch of [request.success, request.failure]) {
    for (const op of branch) {
      const refusal = checkOp(op, budget - widest);
      if (refusal !== undefined) return refusal;
    }
  }
  return undefined;
}

/** The kind of operand that each target is compared with, indexed by `CompareTarget`. */
const OPERAND_KINDS = ["version", "createRevision", "modRevision", "value", "lease"] as const;

/** Refuses a comparison that would not check what its sender meant (TX-08, DV-12). */
function checkCompare({ key, result, target, operand }: Compare): ValidationResult {
  if (key.length === 0) return errors.EmptyKey;
  const kind = OPERAND_KINDS[target];
  if (kind === undefined || result < 0 || result > CompareResult.NOT_EQUAL) {
    return errors.InvalidCompare;
  }
  if (operand === undefined || operand.kind === kind) return undefined;
  // An operand of another kind is read as zero, which is right only if it is zero. Clients for PHP
  // and Crystal say "the key is absent" with the text "0" as the version.
  const isZero =
    operand.kind === "value" ? operand.value.every((byte) => byte === 0x30) : !operand.value;
  return isZero ? undefined : errors.InvalidCompare;
}

function checkOp(op: RequestOp, budget: number): ValidationResult {
  switch (op.kind) {
    case "range":
      return checkRange(op.range);
    case "put":
      return checkPut(op.put);
    case "deleteRange":
      return checkDeleteRange(op.deleteRange);
    case "txn":
      return checkTxnShape(op.txn, budget);
    case "none":
      return errors.KeyNotFound;
  }
}
