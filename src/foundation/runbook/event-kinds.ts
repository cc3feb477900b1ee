/** Two kinds of repair event are stored, sent and logged under the names that 0.2.0 gave them. */
const DISPLAY_NAMES = new Map([
  ["room", "space recovered"],
  ["time travel", "disk rollback"],
]);

/** The name of a kind of repair event in `repair log`, the console and the metrics. */
export function eventKindName(storedKind: string): string {
  return DISPLAY_NAMES.get(storedKind) ?? storedKind;
}
