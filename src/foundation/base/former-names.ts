/** Names that changed after release 0.2.0. The old names are kept because users rely on them. */

/** The path at which releases up to 0.2.0 serve what is now /health/details. */
export const FORMER_DETAILS_PATH = "/care";

/** The old name of a backup metric, with "image" for snapshot and "piece" for segment. */
export function formerMetricName(name: string): string {
  return name.replace("snapshot", "image").replace("segment", "piece");
}

/** Repeats two fields of `health`'s JSON output under their old names. */
export function formerHealthFields(now: { failureTolerance: number; problems: unknown }): object {
  return { spare: now.failureTolerance, troubles: now.problems };
}

/**
 * Maps the former names of two kinds of repair event to their current names. The events are still
 * stored, sent and logged under the former names.
 */
const DISPLAY_NAMES = new Map([
  ["room", "space recovered"],
  ["time travel", "disk rollback"],
]);

/** The name of a kind of repair event in `repair log`, the console and the metrics. */
export function eventKindName(storedKind: string): string {
  return DISPLAY_NAMES.get(storedKind) ?? storedKind;
}
