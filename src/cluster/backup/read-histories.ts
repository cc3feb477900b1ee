/** Reads what is compared of the histories in a location. It needs no identity. */
import type { ObjectStore } from "#io";
import { type Chain, newestRevisionOf } from "./chain.ts";
import { nameHistory, readHistoryName } from "./directory-names.ts";
import { groupByHistory, historyIdOf, namesOf } from "./incarnations.ts";
import { readLineage } from "./lineage-files.ts";
import type { BackupHistory } from "./succession.ts";

/** Each chain must hold a file. */
export async function historiesOf(
  store: ObjectStore,
  all: readonly Chain[],
): Promise<BackupHistory[]> {
  const histories: BackupHistory[] = [];
  for (const group of groupByHistory(all)) {
    const { id, chains, lastRevision, ...files } = group;
    histories.push({
      name: nameHistory(readHistoryName(id)),
      incarnation: readHistoryName(id).incarnation,
      lineage: await readLineage(store, chains),
      revision: lastRevision,
      markers: chains.flatMap(({ markers = [] }) => markers),
      lacksSnapshot: chains.every(({ snapshots }) => snapshots.length === 0),
      files: { ...files, names: namesOf(group) },
    });
  }
  return histories;
}

/** The directories of a history, with the one that reaches furthest first. */
export function chainsOf({ name }: BackupHistory, all: readonly Chain[]): Chain[] {
  return all
    .filter((chain) => nameHistory(historyIdOf(chain)) === name)
    .sort((a, b) => newestRevisionOf(b) - newestRevisionOf(a));
}
