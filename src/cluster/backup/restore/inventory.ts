/**
 * Reports which revisions can be restored from a backup location. It reads only file names and the
 * unencrypted lineage files, so it needs no decryption key.
 */
import { type Coverage, coverageOf } from "../location/coverage.ts";
import { joinChains } from "../timelines/timeline.ts";
import { groupByTimeline, groupByIncarnation } from "../timelines/incarnations.ts";
import { chainsIn } from "./locate.ts";
import type { BackupLocation } from "../location/location.ts";
import { timelinesOf } from "../timelines/read-timelines.ts";
import { chooseTimeline, AMBIGUITY_REASONS } from "../timelines/succession.ts";

export interface TimelineInventory extends Coverage {
  readonly incarnation: string;
  /**
   * The `--incarnation` value for this timeline, with `.<n>` if the incarnation has several
   * timelines.
   */
  readonly id: string;
  /** The full paths or URLs of the members' directories. */
  readonly directories: readonly string[];
}

export interface Inventory {
  /** Oldest first. An incarnation has several if copies of its data have forked. */
  readonly timelines: readonly TimelineInventory[];
  /** If set, explains why a restore cannot choose a timeline without `--incarnation`. */
  readonly ambiguity: string | undefined;
}

/** Rejects with BackupRefused if the location holds no backups or cannot be listed completely. */
export async function readInventory(location: BackupLocation): Promise<Inventory> {
  const listed = await chainsIn(location, {});
  const incarnations = groupByIncarnation(listed);
  const timelines = incarnations.flatMap(({ id: incarnation, chains }) =>
    groupByTimeline(chains)
      .sort((a, b) => a.id.localeCompare(b.id, "en", { numeric: true }))
      .map(({ id, chains: own }, _, all) => ({
        incarnation,
        id: all.length === 1 ? incarnation : id,
        directories: own.map(({ directory }) => directory).sort(),
        ...coverageOf(joinChains(own)),
      })),
  );
  const { ambiguity } = chooseTimeline(await timelinesOf(location.store, listed));
  return { timelines, ambiguity: ambiguity && AMBIGUITY_REASONS[ambiguity] };
}
