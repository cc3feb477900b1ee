export { type Finding, findingText, parseFindings } from "./finding.ts";
export { type ForkSide, type IncarnationSide, writesText } from "./member-states.ts";
export { type Place, RUNNERS } from "./place.ts";
export { diagnose, failing, relationsOf, STATE_NAMES, type StateName } from "./states.ts";
export type { AbsentHostFacts, Work } from "./reach-states.ts";
export { type FaultCheck, KINDS } from "./relations.ts";
export type { CompactionFacts } from "./row.ts";
export type { SyncDelay } from "./resource-states.ts";
