/** Reads all keys under a prefix in pages, at one revision. */
import { bytesFromLatin1, endOfPrefix } from "#base";
import { optionsReader, readCount, readFlag, readPositive } from "../arguments.ts";
import { ResetDetector } from "../cluster-reset.ts";
import { isRefusal } from "../error.ts";
import { PAGE_KEYS_DEFAULT } from "../limits.ts";
import { CALL } from "../option-rules.ts";
import type { Store } from "../store.ts";
import type { CallOptions, KeyValue, ResponseHeader } from "../types.ts";
import { CompactedError } from "../watch.ts";

/** Options of {@link Kv.pages}. `timeoutMs` applies to the request for each page. */
export interface PagesOptions extends CallOptions {
  /** The maximum number of keys in a page. Lower it for large values. Default 1 000. */
  readonly pageSize?: number | undefined;
  /** The revision to read at. Default: the current one when the first page is read. */
  readonly revision?: number | undefined;
  /** Returns the keys without their values. */
  readonly keysOnly?: boolean | undefined;
}

/** One page of {@link Kv.pages}. */
export interface Page {
  /** The member that responded. `revision` is that of the read, and the same in every page. */
  readonly header: ResponseHeader;
  /** The pairs, sorted by key. Empty only if the prefix has no keys. */
  readonly kvs: readonly KeyValue[];
  /** The cluster's incarnation ID, for a watch that continues the read. */
  readonly incarnation: string | undefined;
}

export const readPagesOptions = optionsReader<PagesOptions>({
  ...CALL,
  pageSize: readPositive,
  revision: readCount,
  keysOnly: readFlag,
});

export async function* pagesOf(
  store: Store,
  prefix: Buffer,
  { pageSize: limit = PAGE_KEYS_DEFAULT, revision = 0, ...options }: PagesOptions,
): AsyncGenerator<Page, void, void> {
  const rangeEnd = bytesFromLatin1(endOfPrefix(prefix.toString("latin1")));
  const resetDetector = new ResetDetector();
  for (let from = prefix; ;) {
    const { header, kvs, more, incarnation } = await store
      .get(from, { ...options, rangeEnd, limit, revision, withIncarnation: true })
      .catch((error: unknown) => {
        throw isRefusal(error, "Compacted") ? new CompactedError(0) : error;
      });
    const reset = resetDetector.checkIdentity(header, incarnation);
    if (reset !== undefined) throw reset;
    revision ||= header.revision;
    const last = kvs.at(-1);
    if (last !== undefined) from = Buffer.concat([last.key, Buffer.of(0)]);
    yield { header: { ...header, revision }, kvs, incarnation };
    if (!more || last === undefined) return;
  }
}
