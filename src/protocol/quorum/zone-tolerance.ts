import { quorumSize } from "./quorum-size.ts";

export interface ZonedVoter {
  readonly name: string;
  /** The voter's zone; empty if it has none or the zone is unknown. */
  readonly zone: string;
  /** Whether the voter counts toward a quorum at present. */
  readonly isAvailable: boolean;
}

/** The effect of losing one zone, in addition to the voters that are already unavailable. */
export interface ZoneTolerance {
  readonly zone: string;
  /** The names of the zone's voters. */
  readonly voters: readonly string[];
  /** The number of available voters in other zones. */
  readonly remainingVoters: number;
  readonly survivesLoss: boolean;
}

/**
 * Works out, for each zone, whether the cluster would keep its quorum if that zone failed. The
 * result is sorted by zone name. It is empty if an available voter has no zone, because that voter
 * could be in any zone.
 */
export function zoneTolerance(voters: readonly ZonedVoter[]): ZoneTolerance[] {
  const available = voters.filter(({ isAvailable }) => isAvailable);
  if (available.some(({ zone }) => zone === "")) return [];
  const zones = new Set(voters.map(({ zone }) => zone).filter((zone) => zone !== ""));
  return [...zones].sort().map((zone) => {
    const names = voters.filter((voter) => voter.zone === zone).map(({ name }) => name);
    const remainingVoters = available.filter((voter) => voter.zone !== zone).length;
    const survivesLoss = remainingVoters >= quorumSize(voters.length);
    return { zone, voters: names.sort(), remainingVoters, survivesLoss };
  });
}

/** The names of the zones whose loss would end the quorum. */
export function fatalZones(zones: readonly ZoneTolerance[]): string[] {
  return zones.filter(({ survivesLoss }) => !survivesLoss).map(({ zone }) => zone);
}
