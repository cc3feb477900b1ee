/** In a rolling upgrade, only health reports show the earlier release's compaction. Pure. */
import type { Retention } from "#member";
import { fingerprint } from "./fingerprints.ts";

interface Own {
  readonly isVoter: boolean;
  readonly hasCompactedForSpace: boolean;
  readonly candidates: readonly Retention[];
}

/**
 * The candidate that most voters run with. `others` has the fingerprints of each other voter's
 * settings, or undefined if it has not responded.
 */
export function retentionOfVoters(
  others: readonly (Readonly<Record<string, string>> | undefined)[],
  own: Own,
): Retention | undefined {
  const shown = others.flatMap((settings) => settings?.["--auto-compaction-retention"] ?? []);
  const half = (others.length + Number(own.isVoter)) / 2;
  return own.candidates.find((candidate) => {
    // A member that does not know its mode shows this one too.
    if (candidate.mode === "off") return false;
    const agreeing = shown.filter((one) => one === fingerprint(candidate)).length;
    // The member counts too, if its store agrees and no voter contradicts it.
    const fitsStore = candidate.mode !== "space" || own.hasCompactedForSpace;
    const counts = own.isVoter && fitsStore && agreeing > 0 && agreeing === shown.length;
    return agreeing + Number(counts) > half;
  });
}
