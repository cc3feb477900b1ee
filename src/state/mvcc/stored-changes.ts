/**
 * Reads past changes from the store, for watchers that are catching up. Reads stop at the last
 * completed revision, so they never see the writes of an open transaction.
 */
import { type Backend, keyAfter } from "#backend";
import type { Wait } from "#base";
import { CHANGES_BYTES_MAX, LISTED_CHANGES_MAX } from "./limits.ts";
import { changeOf } from "./records.ts";
import { lowestKey, mainOf, revisionKey, subOf } from "./revision.ts";
import type { Change, RevisionChanges } from "./types.ts";

/**
 * How many extra rows to prefetch so that the last revision is complete. This is the default of
 * --max-txn-ops. Revisions with more changes mostly consist of tombstones, which take few pages.
 */
const USUAL_REVISION_CHANGES = 128;

/** Prefetches for `readRevisions` or `readChanges`. */
export function prefetchChanges(
  backend: Backend,
  { main, sub }: { readonly main: number; readonly sub: number },
  maxChanges: number,
): Wait {
  const from = revisionKey(Math.max(0, main), sub, false);
  // Prefetch beyond `maxChanges`, because `readRevisions` continues to the end of a revision.
  return backend.prefetchScan(
    from,
    2 * (maxChanges + 1) + USUAL_REVISION_CHANGES,
    CHANGES_BYTES_MAX,
  );
}

/** Reads the changes of whole revisions from `lo` to `last`. See `Store.changesFrom`. */
export function readRevisions(
  backend: Backend,
  { lo, last }: { readonly lo: number; readonly last: number },
  maxChanges: number,
): RevisionChanges[] | "large" {
  const found: RevisionChanges[] = [];
  const hi = lowestKey(last + 1);
  let changes: Change[] = [];
  let main = 0;
  let count = 0;
  let bytes = 0;
  let from: Buffer = lowestKey(Math.max(0, lo));
  while (lo <= last) {
    const rows = backend.scan("key", from, hi, maxChanges + 1, CHANGES_BYTES_MAX);
    for (const row of rows) {
      const next = mainOf(row.key);
      if (next !== main) {
        if (count >= maxChanges || bytes >= CHANGES_BYTES_MAX) return found;
        changes = [];
        main = next;
        found.push({ revision: main, changes });
      }
      if (changes.length === LISTED_CHANGES_MAX) {
        return found.length === 1 ? "large" : found.slice(0, -1);
      }
      changes.push(changeOf(row, main, subOf(row.key)));
      count += 1;
      bytes += row.value.length;
    }
    const end = rows.at(-1);
    if (end === undefined) break;
    from = keyAfter(end.key);
  }
  return found;
}

/** Changes from `sub` of revision `main` on, up to revision `last`; see `Store.changesWithin`. */
export function readChanges(
  backend: Backend,
  { main, sub, last }: { readonly main: number; readonly sub: number; readonly last: number },
  maxChanges: number,
): RevisionChanges[] {
  const found: { readonly revision: number; readonly changes: Change[] }[] = [];
  if (main > last) return found;
  const from = revisionKey(main, sub, false);
  for (const row of backend.scan("key", from, lowestKey(last + 1), maxChanges, CHANGES_BYTES_MAX)) {
    const revision = mainOf(row.key);
    if (found.at(-1)?.revision !== revision) found.push({ revision, changes: [] });
    found.at(-1)?.changes.push(changeOf(row, revision, subOf(row.key)));
  }
  return found;
}
