export { eventKindName } from "./event-kinds.ts";
export { type Finding, findingText, parseFindings } from "./finding.ts";
export { diagnose, type IncarnationSide, type StateName } from "./states.ts";
