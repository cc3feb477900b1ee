/** The table of zones in `holdfast health` and `fleet status`. */
import { columnBlock } from "#cli";
import type { ZoneTolerance } from "#quorum";

const HEAD = ["ZONE", "VOTERS", "IF THE ZONE IS LOST"];

/** Formats the zone table as lines, followed by a blank line. Returns [] if there are no zones. */
export function zoneTable(zones: readonly ZoneTolerance[], voterCount: number): string[] {
  if (zones.length === 0) return [];
  const rows = zones.map(({ zone, voters, remainingVoters, survivesLoss }) => {
    const outcome = survivesLoss ? "the cluster survives" : "the quorum is lost";
    return [zone, voters.join(","), `${outcome}: ${remainingVoters} of ${voterCount} voters left`];
  });
  return columnBlock([HEAD, ...rows]);
}
