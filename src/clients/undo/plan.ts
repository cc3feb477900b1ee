/** Compares an earlier state with the cluster, and yields the steps that lead back to it. */
import { bytesFromLatin1, type Key } from "#base";
import { isRefusal } from "#client";
import { shown } from "#key-view";
import { decide } from "./decide.ts";
import { Cursor, joinPairs } from "./join.ts";
import { type Cluster, readPairs } from "./read.ts";
import {
  type EarlierState,
  type Pair,
  type Rules,
  type UndoRange,
  type UndoStep,
  UndoRefused,
} from "./types.ts";

/** The most leases whose state is cached. The cache is cleared when it is full. */
const LEASES_MAX = 100_000;

export interface PlanOptions extends Rules {
  readonly cluster: Cluster;
  readonly span: UndoRange;
  readonly earlier: EarlierState;
  /** Called if `keepAfter` is compacted. Keys that were deleted after it will be restored too. */
  readonly onDeletesUnknown?: () => void;
}

/**
 * Yields the steps in key order, holding one page of each state in memory. It writes nothing.
 * Throws UndoRefused if the cluster contradicts `earlier`, and ClientError if a read fails.
 */
export async function* planUndo(options: PlanOptions): AsyncGenerator<UndoStep, undefined> {
  const { cluster, span } = options;
  const keptModRevisionOf = modRevisionReader(options);
  const isGone = leaseChecker(cluster);
  for await (const pairs of joinPairs(options.earlier.pairs(), readPairs(cluster, span, {}))) {
    const { key } = pairs;
    checkCommonPast(options.earlier, key, pairs.earlier, pairs.now);
    const lease = pairs.earlier?.lease ?? 0n;
    const isLeaseGone = lease !== 0n && options.leased !== "skip" && (await isGone(lease));
    const history = { ...pairs, keptModRevision: await keptModRevisionOf(key) };
    const step = decide(history, options, isLeaseGone);
    if (step !== undefined) yield step;
  }
}

/**
 * Checks that the earlier state is from this cluster's past: a key that has not been written since
 * that state's revision must be identical in the state and in the cluster.
 */
function checkCommonPast(state: EarlierState, key: Key, earlier?: Pair, now?: Pair): void {
  if (state.isForeign || now === undefined || now.modRevision > state.revision) return;
  if (earlier?.modRevision === now.modRevision && earlier.value.equals(now.value)) return;
  throw new ForeignState(
    `the cluster wrote ${shown(bytesFromLatin1(key))} at revision ${now.modRevision}, but the ` +
      `state at revision ${state.revision} does not have that write`,
  );
}

/** The earlier state is not from this cluster's past. The message gives the evidence. */
export class ForeignState extends UndoRefused {}

/**
 * Returns a function that looks up the mod revision that a key had at the revision `keepAfter`. The
 * function must be called with keys in ascending order.
 */
function modRevisionReader({ cluster, span, keepAfter, onDeletesUnknown }: PlanOptions) {
  let cursor: Cursor<Pair> | undefined;
  let isCompacted = false;
  return async (key: Key): Promise<number | undefined> => {
    if (isCompacted) return undefined;
    try {
      const request = { revision: keepAfter, keysOnly: true };
      cursor ??= await Cursor.open(readPairs(cluster, span, request));
      return (await cursor.take(key))?.modRevision ?? 0;
    } catch (error) {
      if (!isRefusal(error, "Compacted")) throw error;
      isCompacted = true;
      onDeletesUnknown?.();
      return undefined;
    }
  };
}

function leaseChecker({ client, options }: Cluster): (lease: bigint) => Promise<boolean> {
  const known = new Map<bigint, boolean>();
  return async (lease) => {
    const isGone =
      known.get(lease) ?? (await client.lease.timeToLive(lease, options)).ttlSeconds < 0;
    if (known.size === LEASES_MAX) known.clear();
    known.set(lease, isGone);
    return isGone;
  };
}
