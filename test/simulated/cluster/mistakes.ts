/**
 * Injects apply faults from outside a member, by replacing what its state machine does with one
 * entry. Production code has no hooks for this.
 */
import type { ApplyOutcome, Machine } from "#apply";
import type { Backend } from "#backend";
import { errors } from "#errors";
import type { RaftOperation, RaftRequest, RequestOp } from "#wire";

/** A member's state machine and the backend that it writes to. */
export interface Applying {
  readonly machine: Machine;
  readonly backend: Backend;
}

/** Runs instead of the normal apply; `apply` is the state machine's original method. */
type Misapply = (
  parts: Applying,
  apply: Machine["apply"],
  index: number,
  term: number,
  request: RaftRequest,
) => ApplyOutcome;

const WRONG_VALUE = Buffer.from("broken");

function withWrongValue(operation: RaftOperation): RaftOperation {
  if (operation.kind === "put") {
    return { kind: "put", put: { ...operation.put, value: WRONG_VALUE } };
  }
  if (operation.kind !== "txn") return operation;
  const wrong = (op: RequestOp): RequestOp =>
    op.kind === "put" ? { kind: "put", put: { ...op.put, value: WRONG_VALUE } } : op;
  const { txn } = operation;
  const [success, failure] = [txn.success.map(wrong), txn.failure.map(wrong)];
  return { kind: "txn", txn: { ...txn, success, failure } };
}

export const MISTAKES = {
  leftOut: ({ machine }, _apply, index, term) => {
    machine.advance(index, term);
    return errors.NoSpace;
  },
  wrongValue: (_parts, apply, index, term, request) => {
    const operation = withWrongValue(request.operation);
    return apply(index, term, { ...request, operation }, true);
  },
  twice: ({ backend }, apply, index, term, request) => {
    const { setApplied } = backend;
    // The entry is applied twice at the same index, so advance the applied index only once.
    backend.setApplied = () => undefined;
    const outcome = apply(index, term, request, true);
    backend.setApplied = setApplied;
    apply(index, term, request, true);
    return outcome;
  },
} as const satisfies Readonly<Record<string, Misapply>>;

export type Mistake = keyof typeof MISTAKES;

/** Requests that may change keys. Another member's apply shows whether a request really did. */
const CHANGING = new Set(["put", "deleteRange", "txn"]);

export function canGoWrong({ operation }: RaftRequest): boolean {
  return CHANGING.has(operation.kind);
}
