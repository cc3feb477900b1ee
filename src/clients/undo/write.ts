/**
 * Writes the changes of an undo in transactions. Each change applies only if its key is unchanged
 * since it was planned, so a concurrent write causes only that key to be skipped. Servers do not
 * publish their size limits, so a refused transaction is split in two and retried.
 */
import { assert, bytesFromLatin1 as bytesOf } from "#base";
import { ClientError, compare, isRefusal, op, type TxnParts } from "#client";
import { PREFIX_QUOTA_EXCEEDED } from "#errors";
import { type Cluster, exceedsMessageLimit } from "./read.ts";
import type { UndoChange, SkipReason, UndoStep } from "./types.ts";

/**
 * Limits on one transaction. They fit etcd's default --max-txn-ops (128, of which nesting uses one)
 * and --max-request-bytes.
 */
const CHANGES_MAX = 127;
const BYTES_MAX = 1024 * 1024;
/** The encoded size of one change's comparison and operation, apart from its key and value. */
const CHANGE_OVERHEAD_BYTES = 64;

export class UndoWriter {
  /** The revision of the last transaction that changed a key; undefined before the first. */
  lastRevision: number | undefined;
  readonly #cluster: Cluster;
  readonly #report: (outcome: UndoStep) => void;
  #changesMax = CHANGES_MAX;
  #bytesMax = BYTES_MAX;

  /** `report` is called with each change once it is made, or with a skip if it was not made. */
  constructor(cluster: Cluster, report: (outcome: UndoStep) => void) {
    this.#cluster = cluster;
    this.#report = report;
  }

  /**
   * Applies the plan's changes, and ignores its skips. If `stop` is aborted, throws its reason
   * before the next transaction. After a ClientError, the changes of one transaction may have been
   * made and not reported.
   */
  async write(plan: Iterable<UndoStep>, stop?: AbortSignal): Promise<void> {
    let batch: UndoChange[] = [];
    let bytes = 0;
    for (const step of plan) {
      if (step.action === "skip") continue;
      const isFull = batch.length >= this.#changesMax || bytes + sizeOf(step) > this.#bytesMax;
      if (isFull && batch.length > 0) {
        await this.#commitOrSplit(batch, stop);
        batch = [];
        bytes = 0;
      }
      batch.push(step);
      bytes += sizeOf(step);
    }
    if (batch.length > 0) await this.#commitOrSplit(batch, stop);
  }

  async #commitOrSplit(batch: readonly UndoChange[], stop: AbortSignal | undefined): Promise<void> {
    stop?.throwIfAborted();
    const reason = await this.#commit(batch).then(() => undefined, refusalOrThrow);
    if (reason === undefined) return;
    const [first] = batch as [UndoChange];
    if (batch.length === 1) return this.#report({ action: "skip", key: first.key, reason });
    const half = Math.ceil(batch.length / 2);
    if (reason === "too-large") {
      // The limit on operations or on bytes was hit. Lower both for the batches that follow.
      const bytes = batch.reduce((sum, change) => sum + sizeOf(change), 0);
      this.#changesMax = Math.min(this.#changesMax, half);
      this.#bytesMax = Math.min(this.#bytesMax, bytes / 2);
    }
    await this.#commitOrSplit(batch.slice(0, half), stop);
    await this.#commitOrSplit(batch.slice(half), stop);
  }

  async #commit(batch: readonly UndoChange[]): Promise<void> {
    const { client, options } = this.#cluster;
    const guarded = batch.map(guardedTxnOf);
    const nested = { compare: [], success: guarded.map((txn) => op.txn(txn)), failure: [] };
    const isNested = batch.length > 1;
    // Each change is conditional, so a retry is safe, for example after a leader change.
    const response = await client.kv.commit(isNested ? nested : (guarded[0] as TxnParts), {
      ...options,
      isRepeatable: true,
    });
    const succeeded = isNested
      ? response.responses.map((result) => result.kind === "txn" && result.txn.succeeded)
      : [response.succeeded];
    assert(succeeded.length === batch.length, "a transaction has one result per operation");
    for (const [at, change] of batch.entries()) {
      if (succeeded[at] === true || (await this.#isInPlace(change))) {
        this.lastRevision = response.header.revision;
        this.#report(change);
      } else {
        this.#report({ action: "skip", key: change.key, reason: "written-later" });
      }
    }
  }

  /**
   * Whether the key already has the intended state. This tells a concurrent write from a retry: a
   * change's comparison also fails if an earlier attempt of the same transaction made the change.
   */
  async #isInPlace({ action, key, value, lease }: UndoChange): Promise<boolean> {
    const { client, options } = this.#cluster;
    const [now] = (await client.kv.get(bytesOf(key), options)).kvs;
    if (now === undefined) return action === "delete";
    return action !== "delete" && now.lease === lease && now.value.equals(value);
  }
}

function guardedTxnOf({ action, key, value, lease, modRevision }: UndoChange): TxnParts {
  const bytes = bytesOf(key);
  const write = action === "delete" ? op.delete(bytes) : op.put(bytes, value, { lease });
  return { compare: [compare.modRevision(bytes, "=", modRevision)], success: [write], failure: [] };
}

function sizeOf({ key, value }: UndoChange): number {
  return 2 * key.length + value.length + CHANGE_OVERHEAD_BYTES;
}

/**
 * Converts an error that a single key can cause, such as a denied permission, into the reason for
 * skipping that key. Rethrows any other error.
 */
function refusalOrThrow(error: unknown): SkipReason {
  if (isRefusal(error, "PermissionDenied")) return "denied";
  if (isRefusal(error, "LeaseNotFound")) return "lease-gone";
  if (error instanceof ClientError && error.message.startsWith(PREFIX_QUOTA_EXCEEDED)) {
    return "over-quota";
  }
  const isTooLarge = isRefusal(error, "TooManyOps") || isRefusal(error, "RequestTooLarge");
  if (isTooLarge || exceedsMessageLimit(error)) return "too-large";
  throw error;
}
