/**
 * Optimistic updates: read the keys, compute new values, and write unless a key has changed.
 *
 * If a write's response is lost, its outcome is determined through an anchor: a key that the write
 * changes and that existed when it was read. The anchor never gets its old mod revision back, so
 * the transaction can succeed only once and is safe to send again. If that retry fails, the
 * anchor's first change after the read shows whether another writer came first. If that change
 * equals ours, the outcome stays unknown: two increments write the same value.
 */
import { Code } from "#errors";
import { backoffMs, sleep } from "#io";
import { untilAborted } from "../abort.ts";
import { readBytes } from "../arguments.ts";
import { ClientError, deadlineExceeded } from "../error.ts";
import { CONFLICT_MS_MAX, CONFLICT_MS_MIN } from "../limits.ts";
import type { Store } from "../store.ts";
import { compare, type Op, op, type TxnParts } from "../txn.ts";
import type { CallOptions, KeyValue, NewValue, TxnResponse, UpdateOptions } from "../types.ts";
import { FINISHED, type PatternContext, scopeOf } from "./context.ts";
import { failureOf, OutcomeUnknownError, write } from "./outcome.ts";
import { Turns } from "./turns.ts";

type Values = (Buffer | undefined)[];
export type UpdateFunction = (values: Values) => unknown;

/**
 * One key of an update: the pair that was read, and the new value. A new value of null deletes the
 * key, and undefined leaves it unchanged.
 */
interface Step {
  readonly key: Buffer;
  readonly before: KeyValue | undefined;
  readonly after: Buffer | null | undefined;
}

/** What the attempts of one update have in common. */
export interface Run extends UpdateOptions {
  readonly signal: AbortSignal;
  /**
   * Whether an earlier attempt may have been applied. Set if a repeatable write was resent and then
   * hit a conflict, which the first send may have caused.
   */
  mayBeApplied: boolean;
}

export class Updater {
  readonly turns: Turns;
  readonly #context: PatternContext;
  readonly #store: Store;

  constructor(context: PatternContext) {
    this.#context = context;
    this.#store = context.store;
    this.turns = new Turns(context.core.timers);
  }

  async update(keys: Buffer[], change: UpdateFunction, options: UpdateOptions) {
    const names = keys.map((key) => key.toString("latin1"));
    if (names.length === 0 || new Set(names).size < names.length) {
      throw new TypeError("update needs at least one key, and each key only once");
    }
    const { core } = this.#context;
    const { clock, timers } = core;
    const timeoutMs = options.timeoutMs ?? core.options.timeoutMs;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    const turn = this.turns.take(names);
    const scope = scopeOf(core, options.signal);
    let timer = timers.after(timeoutMs, () => scope.abort(timedOutInQueue(keys)));
    const run: Run = { ...options, signal: scope.signal, mayBeApplied: false };
    const giveUp = (): void =>
      scope.abort(timedOut(Code.DEADLINE_EXCEEDED, keys, "before its function returned"));
    const changeInTime: UpdateFunction = async (values) => {
      const endMs = clock.monotonicMs() + timeoutMs;
      timer = timers.after(timeoutMs, giveUp);
      const changed = await change(values);
      timer.cancel();
      // The timer cannot fire while the function blocks the event loop.
      if (clock.monotonicMs() >= endMs) giveUp();
      return changed;
    };
    try {
      await untilAborted(turn.ready, scope.signal);
      timer.cancel();
      if (clock.monotonicMs() >= deadlineMs) throw timedOutInQueue(keys);
      turn.begin(timeoutMs);
      for (let conflicts = 1; ; conflicts += 1) {
        const result = await this.attempt(keys, changeInTime, run);
        if (result !== undefined) return result;
        const delayMs = this.delayAfter(conflicts);
        if (clock.monotonicMs() + delayMs >= deadlineMs) throw conflicted(keys, conflicts, run);
        await sleep(timers, delayMs, scope.signal);
      }
    } catch (error) {
      throw failureOf(error, run.mayBeApplied);
    } finally {
      timer.cancel();
      turn.end();
      scope.abort(FINISHED);
    }
  }

  /** Reads, calls `change` and writes, once. Resolves to undefined after a conflict. */
  async attempt(keys: Buffer[], change: UpdateFunction, run: Run) {
    const reads = { compare: [], success: keys.map((key) => op.get(key)), failure: [] };
    const read = await this.#store.commit(reads, {
      ...run,
      isRepeatable: true,
      withIncarnation: true,
    });
    const pairs = pairsOf(read);
    // Pass copies of the values, since `change` may modify them in place.
    const values = pairs.map((pair) => pair && Buffer.from(pair.value));
    const changed = await untilAborted(Promise.resolve(change(values)), run.signal);
    const steps = stepsOf(keys, pairs, changed);
    const revision = await this.#commit(steps, read, run);
    return revision === undefined ? undefined : { values: steps.map(valueAfter), revision };
  }

  delayAfter(conflicts: number): number {
    const { jitter } = this.#context.core.options;
    return jitter(backoffMs(conflicts - 1, CONFLICT_MS_MIN, CONFLICT_MS_MAX));
  }

  /**
   * Writes the new values unless a key has changed since `read`. Returns the resulting revision, or
   * undefined after a conflict.
   */
  async #commit(steps: readonly Step[], read: TxnResponse, options: Run) {
    const txn: TxnParts = {
      compare: steps.map(({ key, before }) =>
        compare.modRevision(key, "=", before?.modRevision ?? 0),
      ),
      success: steps.flatMap((step) => writesOf(step, options.lease)),
      failure: [],
    };
    if (txn.success.length === 0) return read.header.revision;
    try {
      const { response, wasRepeated } = await write(
        options,
        (call) => this.#store.commit(txn, call),
        () => this.#isUnchanged(steps, read, options),
      );
      if (response.succeeded) return response.header.revision;
      options.mayBeApplied ||= wasRepeated;
      return undefined;
    } catch (error) {
      if (!(error instanceof OutcomeUnknownError) || options.isRepeatable === true) throw error;
      const settled = await this.#settle(steps, txn, read, options).catch((failure: unknown) => {
        throw failure instanceof ClientError ? error : failure;
      });
      if (settled === "unknown") throw error;
      return settled === "conflict" ? undefined : settled;
    }
  }

  /** Reads the keys again, and returns whether that proves that the update was not applied. */
  async #isUnchanged(steps: readonly Step[], read: TxnResponse, options: CallOptions) {
    const success = steps.map(({ key }) => op.get(key, { keysOnly: true }));
    const reads = { compare: [], success, failure: [] };
    const [again] = await Promise.allSettled([
      this.#store.commit(reads, { ...options, isRepeatable: true }),
    ]);
    if (again.status === "rejected") return false;
    const now = pairsOf(again.value);
    // A key that is still absent may have been created and deleted, so it proves nothing unless the
    // store's revision is unchanged.
    if (again.value.header.revision === read.header.revision) return true;
    return steps.some(
      (step, at) => isAnchor(step) && step.before?.modRevision === now[at]?.modRevision,
    );
  }

  /**
   * Determines the outcome of `txn`, whose response was lost, by sending it again (see the top of
   * the file). Returns the revision of the write, "conflict" or "unknown".
   */
  async #settle(steps: readonly Step[], txn: TxnParts, read: TxnResponse, options: CallOptions) {
    const anchor = steps.find(isAnchor);
    if (anchor === undefined) return "unknown";
    const failure = steps.map(({ key }) => op.get(key, { keysOnly: true }));
    const copy = await this.#store.commit({ ...txn, failure }, { ...options, isRepeatable: true });
    if (copy.succeeded) return copy.header.revision;
    const now = pairsOf(copy);
    const changed = steps.filter(
      ({ before }, at) => before !== undefined && before.modRevision !== now[at]?.modRevision,
    );
    // If no key that existed has changed, the retry failed only because a missing key was created.
    // The outcome is then unknown: if that key is deleted again, the delayed first attempt can
    // still succeed.
    if (changed.length === 0) return "unknown";
    if (!changed.includes(anchor)) return "conflict";
    const next = await this.#nextChange(anchor.key, read, options);
    const isAlike = next === null ? anchor.after === null : anchor.after?.equals(next) === true;
    return isAlike ? "unknown" : "conflict";
  }

  /** The first value that `key` got after `read`, or null if it was deleted. */
  async #nextChange(key: Buffer, read: TxnResponse, options: CallOptions): Promise<Buffer | null> {
    const { core } = this.#context;
    const { header, incarnation } = read;
    const { signal, endpoint, timeoutMs = core.options.timeoutMs } = options;
    const from = { startRevision: header.revision + 1, incarnation, signal, endpoint };
    const watch = this.#context.watch(key, { ...from, overlap: "always" });
    watch.continues(header);
    const timer = core.timers.after(timeoutMs, () => watch.cancel());
    try {
      const next = (await watch.next()).value?.events[0];
      if (next === undefined) throw deadlineExceeded();
      return next.type === "put" ? next.kv.value : null;
    } finally {
      timer.cancel();
      watch.cancel();
    }
  }
}

function isAnchor({ before, after }: Step): boolean {
  return before !== undefined && after !== undefined;
}

export function timedOutInQueue(keys: Buffer[]): ClientError {
  return timedOut(Code.DEADLINE_EXCEEDED, keys, "behind this client's earlier updates");
}

/** Returns the error for an update that hit a conflict and has no time left to try again. */
export function conflicted(keys: Buffer[], conflicts: number, run: Run): ClientError {
  if (run.mayBeApplied) return deadlineExceeded();
  return timedOut(Code.ABORTED, keys, `after ${conflicts} conflicts`);
}

function timedOut(code: Code, keys: Buffer[], how: string): ClientError {
  const text = `the update of "${keys.join('", "')}" timed out ${how}, and wrote nothing`;
  return new ClientError(code, text, { isUnprocessed: true });
}

function pairsOf({ responses }: TxnResponse): (KeyValue | undefined)[] {
  return responses.map((one) => (one.kind === "range" ? one.range.kvs[0] : undefined));
}

function stepsOf(keys: Buffer[], pairs: (KeyValue | undefined)[], changed: unknown): Step[] {
  if (changed !== undefined && (!Array.isArray(changed) || changed.length !== keys.length)) {
    throw new TypeError(`the update function must return an array of ${keys.length} values`);
  }
  return keys.map((key, at) => {
    const value = (changed as readonly NewValue[] | undefined)?.[at];
    const before = pairs[at];
    if (value === undefined) return { key, before, after: undefined };
    if (value === null) return { key, before, after: before === undefined ? undefined : null };
    return { key, before, after: readBytes(value, `the new value of "${String(key)}"`) };
  });
}

function writesOf({ key, before, after }: Step, lease: bigint | undefined): Op[] {
  if (after === undefined) return [];
  if (after === null) return [op.delete(key)];
  return [op.put(key, after, { lease, ignoreLease: lease === undefined && before !== undefined })];
}

function valueAfter({ before, after }: Step): Buffer | undefined {
  return after === undefined ? before?.value : (after ?? undefined);
}
