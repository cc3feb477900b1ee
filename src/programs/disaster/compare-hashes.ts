/** Checks that the survivors have the same data at the highest revision that they all have. */
import { openStoreReadOnly, scanInSlices } from "#backend";
import { closing } from "#base";
import { asMemberUser } from "#host";
import { hashRows } from "#mvcc";
import { pause, type Survivor } from "./survivor.ts";
import {
  divergentIn,
  type HashDisagreement,
  isIntact,
  mostAdvanced,
  sameTimeline,
} from "./verdict.ts";

const SCAN_BYTES = 4 * 1024 * 1024;

/**
 * Returns the survivors' hashes if they differ. Undefined if they agree or cannot be compared (one
 * member has compacted the revision that another ends at). Skips members that their cluster had
 * marked as corrupt.
 */
export async function compareHashes(
  survivors: readonly Survivor[],
): Promise<HashDisagreement | undefined> {
  const intact = survivors.filter(isIntact);
  const divergent = divergentIn(intact);
  const sound = intact.filter(({ log }) => !divergent.has(log.memberId));
  const best = mostAdvanced(sound);
  // Skip survivors on another side of a fork. They applied different writes, so their hashes differ
  // even if nothing is corrupt.
  const trusted = best === undefined ? [] : sameTimeline(best, sound);
  if (trusted.length < 2) return undefined;
  const revision = Math.min(...trusted.map(({ store }) => store.revision));
  // HashKV depends on the compaction revision, so hash all stores at the highest one.
  const compactRevision = Math.max(...trusted.map(({ store }) => store.compactRevision));
  const hashes = new Map<Survivor, number>();
  for (const survivor of trusted) {
    const hash = await asMemberUser(survivor, () =>
      hashAt(survivor.storeDirectory as string, revision, compactRevision),
    );
    if (hash !== undefined) hashes.set(survivor, hash);
  }
  return new Set(hashes.values()).size < 2 ? undefined : { revision, hashes };
}

/** Computes HashKV. Undefined if the revision is compacted or the store cannot be read. */
export async function hashAt(
  storeDirectory: string,
  revision: number,
  compactRevision: number,
): Promise<number | undefined> {
  try {
    return await closing(openStoreReadOnly(storeDirectory), async (backend) => {
      const open = () => scanInSlices(backend, "key", { pause, sliceBytes: SCAN_BYTES });
      const outcome = await hashRows({ open, revision, compactRevision });
      return typeof outcome === "string" ? undefined : outcome.hash;
    });
  } catch {
    return undefined;
  }
}
