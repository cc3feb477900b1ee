/** What a location can restore, from a listing and the lineages. It needs no identity. */
import { type Coverage, coverageOf } from "./coverage.ts";
import { joinChains } from "./history.ts";
import { groupByHistory, groupByIncarnation } from "./incarnations.ts";
import { chainsIn } from "./locate.ts";
import type { BackupLocation } from "./location.ts";
import { historiesOf } from "./read-histories.ts";
import { chooseHistory, AMBIGUITY_REASONS } from "./succession.ts";

export interface HistoryInventory extends Coverage {
  readonly incarnation: string;
  /** What selects it in `--incarnation`: with `.<n>` if the incarnation has several histories. */
  readonly id: string;
  /** The full paths or URLs of the members' directories. */
  readonly directories: readonly string[];
}

export interface Inventory {
  /** Oldest first. An incarnation has several if copies of its data have diverged. */
  readonly histories: readonly HistoryInventory[];
  /** Describes the incarnations, if a restore must be told which one to use. */
  readonly ambiguity: string | undefined;
}

/** Rejects with BackupRefused if the location holds no backups or cannot be listed completely. */
export async function readInventory(location: BackupLocation): Promise<Inventory> {
  const listed = await chainsIn(location, {});
  const incarnations = groupByIncarnation(listed);
  const histories = incarnations.flatMap(({ id: incarnation, chains }) =>
    groupByHistory(chains)
      .sort((a, b) => a.id.localeCompare(b.id, "en", { numeric: true }))
      .map(({ id, chains: own }, _, all) => ({
        incarnation,
        id: all.length === 1 ? incarnation : id,
        directories: own.map(({ directory }) => directory).sort(),
        ...coverageOf(joinChains(own)),
      })),
  );
  const { ambiguity } = chooseHistory(await historiesOf(location.store, listed));
  return { histories, ambiguity: ambiguity && AMBIGUITY_REASONS[ambiguity] };
}
