/**
 * The backups of one timeline: the directories `<timeline>-<member>` of members that share a Raft
 * log. Their files combine into one chain, so one member can continue where another stopped.
 */
import { codeOf } from "#base";
import type { ObjectStore } from "#io";
import {
  type Chain,
  compareSegments,
  compareSnapshots,
  endOf,
  lastFileOf,
  newestRevisionOf,
  planRestore,
  readChain,
  type RestorePlan,
  type RestoreTarget,
  type SnapshotFile,
} from "../location/chain.ts";
import { timelineOf, memberIdOf } from "../format/directory-names.ts";
import { DirectoryStore } from "../location/directory-store.ts";
import { BackupRefused } from "../errors.ts";

export interface MemberChain {
  readonly memberId: bigint;
  /** The directory's name in the store. */
  readonly name: string;
  readonly chain: Chain;
}

/**
 * Lists the directory `own`, and those of the same timeline whose member IDs pass `isWanted`. Only
 * file names that sort after `after` are listed. Another member's directory that this user may not
 * read is left out.
 */
export async function readTimeline(
  store: ObjectStore,
  own: string,
  isWanted: (memberId: bigint) => boolean = () => true,
  after?: string,
): Promise<MemberChain[]> {
  const found: MemberChain[] = [];
  for (const name of new Set([own, ...(await store.list("")).directories])) {
    const memberId = memberIdOf(name);
    if (memberId === undefined || timelineOf(name) !== timelineOf(own)) continue;
    if (name !== own && !isWanted(memberId)) continue;
    try {
      found.push({ memberId, name, chain: await readChain(store, name, after) });
    } catch (error) {
      const isForeign = name !== own && store instanceof DirectoryStore;
      if (!isForeign || (codeOf(error) !== "EACCES" && codeOf(error) !== "ENOENT")) throw error;
    }
  }
  return found;
}

/** Combines the chains of one timeline. There must be at least one. */
export function joinChains(chains: readonly Chain[]): Chain {
  const [first] = chains as [Chain];
  if (chains.length === 1) return first;
  return {
    directory: `${timelineOf(first.directory)}-*`,
    snapshots: chains.flatMap(({ snapshots }) => snapshots).sort(compareSnapshots),
    segments: chains.flatMap(({ segments }) => segments).sort(compareSegments),
    lineages: chains.flatMap(({ lineages = [] }) => lineages),
  };
}

/**
 * Plans a restore from the chains of one timeline. Uses the first directory that can restore the
 * target state by itself, and otherwise combines the directories. Throws BackupRefused.
 */
export function planTimeline(chains: readonly Chain[], target: RestoreTarget): RestorePlan {
  const joined = joinChains(chains);
  if (chains.length === 1) return planRestore(joined, target);
  const lastIndex = target.timeMs === undefined ? Infinity : indexAt(chains, joined, target.timeMs);
  // No snapshot is that old. This call throws an error that mentions the oldest snapshot.
  if (lastIndex === undefined) return planRestore(joined, target);
  const plan = (chain: Chain): RestorePlan =>
    planRestore(upTo(chain, lastIndex), lastIndex === Infinity ? target : {});
  const whole = target.revision === undefined ? plan(joined) : undefined;
  for (const chain of chains) {
    try {
      const own = plan(chain);
      if (whole === undefined || endOf(lastFileOf(own)) === endOf(lastFileOf(whole))) {
        return { ...own, newestRevision: newestRevisionOf(joined) };
      }
    } catch (error) {
      // Ignore a refusal: another directory, or all of them combined, may have the missing files.
      if (!(error instanceof BackupRefused)) throw error;
    }
  }
  return { ...(whole ?? plan(joined)), newestRevision: newestRevisionOf(joined) };
}

/**
 * The highest log index that was backed up by `timeMs`. File times are unreliable: clocks differ,
 * and a member that catches up archives old entries under the current time. So an entry that any
 * member archived after `timeMs` counts as too late.
 */
function indexAt(chains: readonly Chain[], joined: Chain, timeMs: number): number | undefined {
  const isDisputed = ({ index }: SnapshotFile): boolean =>
    chains.some(
      ({ segments }) =>
        (segments.at(-1)?.last ?? 0) >= index &&
        (segments.findLast(({ last }) => last <= index)?.timeMs ?? 0) > timeMs,
    );
  const earlier = joined.snapshots.filter((snapshot) => snapshot.timeMs <= timeMs);
  const base = earlier.findLast((snapshot) => !isDisputed(snapshot)) ?? earlier[0];
  if (base === undefined) return undefined;
  const following = joined.segments.filter(({ last }) => last > base.index);
  let firstLater = Infinity;
  for (const file of following)
    if (file.timeMs > timeMs) firstLater = Math.min(firstLater, file.last);
  let index = base.index;
  for (const { last } of following) if (last < firstLater) index = Math.max(index, last);
  return index;
}

function upTo(chain: Chain, lastIndex: number): Chain {
  return {
    directory: chain.directory,
    snapshots: chain.snapshots.filter(({ index }) => index <= lastIndex),
    segments: chain.segments.filter(({ last }) => last <= lastIndex),
  };
}
