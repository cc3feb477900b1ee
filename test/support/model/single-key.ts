/**
 * Checks whether a history of single-key reads and writes is linearizable, using Wing and Gong's
 * search with Lowe's memoization: each operation takes effect at one instant between its call and
 * its response. A write with an unknown outcome may take effect any time after its call, or never.
 */

export interface Operation {
  readonly kind: "read" | "write";
  readonly key: string;
  /** The value written or read; undefined if the key did not exist. */
  value: string | undefined;
  /** The call's sequence number in the order of all calls and responses. */
  readonly calledAt: number;
  /** Infinity if the outcome is unknown. */
  answeredAt: number;
}

/** Records client operations. Failed reads and definitely failed writes are not checked. */
export class History {
  operations: Operation[] = [];
  #position = 0;

  call(kind: "read" | "write", key: string, value?: string): Operation {
    this.#position += 1;
    const answeredAt = Number.POSITIVE_INFINITY;
    const operation = { kind, key, value, calledAt: this.#position, answeredAt };
    this.operations.push(operation);
    return operation;
  }

  answered(operation: Operation, value?: string): void {
    this.#position += 1;
    operation.answeredAt = this.#position;
    if (operation.kind === "read") operation.value = value;
  }

  /** Drops an operation that definitely did not take effect. */
  withdraw(operation: Operation): void {
    this.operations = this.operations.filter((other) => other !== operation);
  }

  /** The keys whose history is not linearizable. */
  faults(): string[] {
    const byKey = new Map<string, Operation[]>();
    for (const operation of this.operations) {
      const isUnread = operation.kind === "read" && !Number.isFinite(operation.answeredAt);
      if (isUnread) continue;
      const list = byKey.get(operation.key) ?? [];
      byKey.set(operation.key, list);
      list.push(operation);
    }
    return [...byKey].filter(([, list]) => !isLinearizable(list)).map(([key]) => key);
  }
}

interface Step {
  readonly at: number;
  readonly done: bigint;
  readonly value: string | undefined;
}

/** Checks the operations on one key, which does not exist initially. */
export function isLinearizable(history: readonly Operation[]): boolean {
  const operations = [...history].sort((a, b) => a.calledAt - b.calledAt);
  const wanted = operations.reduce(
    (mask, { answeredAt }, at) => (Number.isFinite(answeredAt) ? mask | (1n << BigInt(at)) : mask),
    0n,
  );
  const seen = new Set<string>();
  const stack: Step[] = [{ at: 0, done: 0n, value: undefined }];
  for (let step = stack.pop(); step !== undefined; step = stack.pop()) {
    if ((step.done & wanted) === wanted) return true;
    for (const next of nextSteps(operations, step)) {
      const name = `${next.done.toString(36)} ${next.value ?? ""}`;
      if (seen.has(name)) continue;
      seen.add(name);
      stack.push(next);
    }
  }
  return false;
}

/** The operations that may come next: those called before any remaining one returned. */
function nextSteps(operations: readonly Operation[], step: Step): Step[] {
  const steps: Step[] = [];
  let at = step.at;
  while (isDone(step, at)) at += 1;
  let firstAnswer = Number.POSITIVE_INFINITY;
  for (let next = at; next < operations.length; next += 1) {
    const operation = operations[next] as Operation;
    if (operation.calledAt > firstAnswer) break;
    if (isDone(step, next)) continue;
    firstAnswer = Math.min(firstAnswer, operation.answeredAt);
    const isPossible = operation.kind === "write" || operation.value === step.value;
    const done = step.done | (1n << BigInt(next));
    if (isPossible) steps.push({ at, done, value: operation.value });
  }
  return steps;
}

function isDone(step: Step, at: number): boolean {
  return ((step.done >> BigInt(at)) & 1n) === 1n;
}
