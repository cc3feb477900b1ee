/** Reads a span of keys from the cluster, in pages. */
import { bytesFromLatin1 as bytesOf, type Key } from "#base";
import { type CallOptions, type Client, ClientError, type GetOptions } from "#client";
import { Code } from "#errors";
import { endOf } from "#key-view";
import { type EarlierState, type Pair, type UndoRange, UndoRefused } from "./types.ts";

/**
 * Page sizes for reading keys. The first page has `keysFirst` keys. Each later page aims for
 * `bytes`, based on the size of the previous page, and has at most `keysMax` keys.
 */
const PAGE = { keysFirst: 16, keysMax: 4_000, bytes: 4 * 1024 * 1024 };

export interface Cluster {
  readonly client: Client;
  /** The options for every call to the cluster. */
  readonly options: CallOptions;
}

/** A cluster's identity, incarnation and current revision. */
export interface Position {
  readonly revision: number;
  readonly clusterId: bigint;
  /** The cluster's incarnation ID. Undefined for etcd, which has none. */
  readonly incarnation: string | undefined;
}

export function prefixSpan(prefix: Buffer): UndoRange {
  // The server rejects an empty key, so start at the smallest one.
  return { from: prefix.toString("latin1") || "\0", to: endOf(prefix).toString("latin1") };
}

export function keySpan(key: Buffer): UndoRange {
  return { from: key.toString("latin1"), to: `${key.toString("latin1")}\0` };
}

export function isInSpan({ from, to }: UndoRange, key: Key): boolean {
  return key >= from && (to === "" || key < to);
}

/**
 * Reads the cluster's ID, incarnation and revision. It does so by reading the span's first key, so
 * that the user needs no permission outside the span.
 */
export async function positionOf({ client, options }: Cluster, span: UndoRange): Promise<Position> {
  const request = { ...options, countOnly: true, withIncarnation: true };
  const { header, incarnation } = await client.kv.get(bytesOf(span.from), request);
  const { revision, clusterId } = header;
  return { revision, clusterId, incarnation: incarnation || undefined };
}

/** Throws UndoRefused if the cluster was wiped or restored between `before` and `now`. */
export function checkSameTimeline(before: Position, now: Position): void {
  const isSame =
    now.clusterId === before.clusterId &&
    now.incarnation === (before.incarnation ?? now.incarnation) &&
    now.revision >= before.revision;
  if (isSame) return;
  throw new UndoRefused("the cluster was wiped or restored since the preview; start again");
}

/**
 * The cluster's own state at `revision`. Iterating its pairs rejects with the error Compacted once
 * the revision is compacted.
 */
export function stateInHistory(cluster: Cluster, span: UndoRange, revision: number): EarlierState {
  return { revision, isForeign: false, pairs: () => readPairs(cluster, span, { revision }) };
}

/** Yields the pairs in key order. Without a revision, each page is read at the latest one. */
export async function* readPairs(
  { client, options }: Cluster,
  span: UndoRange,
  request: Pick<GetOptions, "revision" | "keysOnly">,
): AsyncGenerator<Pair, undefined> {
  const end = span.to === "" ? { fromKey: true } : { rangeEnd: bytesOf(span.to) };
  let limit = PAGE.keysFirst;
  for (let from = span.from; ;) {
    const page = await client.kv
      .get(bytesOf(from), { ...options, ...request, ...end, limit })
      .catch((error: unknown) => {
        if (limit > 1 && exceedsMessageLimit(error)) return undefined;
        throw error;
      });
    if (page === undefined) {
      limit = Math.ceil(limit / 4);
      continue;
    }
    let bytes = 1;
    for (const { key: keyBytes, value, lease, createRevision, modRevision } of page.kvs) {
      const key = keyBytes.toString("latin1");
      bytes += key.length + value.length;
      from = `${key}\0`;
      yield { key, value, lease, createRevision, modRevision };
    }
    if (!page.more) return;
    limit = Math.min(Math.ceil((limit * PAGE.bytes) / bytes), limit * 4, PAGE.keysMax);
  }
}

/** Whether a request or response was over the gRPC message limit of the client or the server. */
export function exceedsMessageLimit(error: unknown): boolean {
  return (
    error instanceof ClientError &&
    error.code === Code.RESOURCE_EXHAUSTED &&
    error.message.includes("larger than max")
  );
}
