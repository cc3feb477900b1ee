/** Names that releases up to 0.2.0 used, and that users still rely on. */

/** Where they serve /health/details. */
export const FORMER_DETAILS_PATH = "/care";

/** The backup metrics had "image" for a snapshot and "piece" for a segment. */
export function formerMetricName(name: string): string {
  return name.replace("snapshot", "image").replace("segment", "piece");
}

/** Two fields of the JSON that `health` prints. */
export function formerHealthFields(now: { failureTolerance: number; problems: unknown }): object {
  return { spare: now.failureTolerance, troubles: now.problems };
}

/** Two kinds of repair event are still stored, sent and logged under their former names. */
const DISPLAY_NAMES = new Map([
  ["room", "space recovered"],
  ["time travel", "disk rollback"],
]);

/** The name of a kind of repair event in `repair log`, the console and the metrics. */
export function eventKindName(storedKind: string): string {
  return DISPLAY_NAMES.get(storedKind) ?? storedKind;
}
