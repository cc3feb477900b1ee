/** What a location can restore, from a listing alone. It reads no file, so it needs no identity. */
import { type Coverage, coverageOf } from "./coverage.ts";
import { historyOf, joinChains } from "./history.ts";
import { ambiguityOf, groupByIncarnation } from "./incarnations.ts";
import { chainsIn } from "./locate.ts";
import type { BackupLocation } from "./location.ts";

export interface HistoryInventory extends Coverage {
  readonly incarnation: string;
  /** The full paths or URLs of the members' directories. */
  readonly directories: readonly string[];
}

export interface Inventory {
  /** Oldest first. An incarnation has several if it was put back from a copy of its data. */
  readonly histories: readonly HistoryInventory[];
  /** Describes the incarnations, if a restore must be told which one to use. */
  readonly ambiguity: string | undefined;
}

/** Rejects with BackupRefused if the location holds no backups or cannot be listed completely. */
export async function readInventory(location: BackupLocation): Promise<Inventory> {
  const incarnations = groupByIncarnation(await chainsIn(location, {}));
  const histories = incarnations.flatMap(({ id, chains }) =>
    [...Map.groupBy(chains, ({ directory }) => historyOf(directory))]
      .sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }))
      .map(([, own]) => ({
        incarnation: id,
        directories: own.map(({ directory }) => directory).sort(),
        ...coverageOf(joinChains(own)),
      })),
  );
  return { histories, ambiguity: ambiguityOf(incarnations) };
}
