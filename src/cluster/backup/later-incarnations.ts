/** Notices that a restored copy of the running cluster backs up to the same location. */
import { errorText } from "#base";
import { newestRevisionOf } from "./chain.ts";
import { type MemberChain, readHistory } from "./history.ts";
import { catchUp, lastIndexOf } from "./log-match.ts";
import { writeMarker } from "./marker-files.ts";
import type { BackupParts } from "./types.ts";

/**
 * Returns those of `histories`, which are of other incarnations, that were written beside the
 * member's `own` backups and have a higher revision. A restore would take them for the cluster's
 * successors if it is idle, so they are also recorded in the member's directory.
 */
export async function findLaterIncarnations(
  { source, location: { store }, logger }: Pick<BackupParts, "source" | "location" | "logger">,
  own: readonly MemberChain[],
  histories: readonly string[],
): Promise<string[]> {
  const snapshots = own.flatMap(({ chain }) => chain.snapshots);
  if (snapshots.length === 0) return [];
  const firstMs = snapshots.reduce((least, { timeMs }) => Math.min(least, timeMs), Infinity);
  const after = new Date(firstMs).toISOString();
  const mine = own.find((one) => one.memberId === source.id && lastIndexOf([one]) > 0);
  const later: string[] = [];
  for (const history of histories) {
    try {
      const found = await readHistory(store, `${history}-0`, undefined, after);
      const revision = Math.max(0, ...found.map(({ chain }) => newestRevisionOf(chain)));
      // Without a quorum, this is what is left of a cluster that the later one has replaced.
      if (revision <= source.position.revision || !(await catchUp(source))) continue;
      later.push(history);
      if (mine !== undefined) await writeMarker(store, mine.name, { relation: "beside", history });
    } catch (error) {
      const fields = { backups: `${store.describe(history)}-*`, error: errorText(error) };
      logger.warn("cannot check the backups of another cluster incarnation", fields);
    }
  }
  return later;
}
