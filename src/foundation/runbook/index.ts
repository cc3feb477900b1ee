export { type Finding, findingText, parseFindings } from "./finding.ts";
export type { IncarnationSide } from "./member-states.ts";
export { diagnose, type StateName } from "./states.ts";
export type { History } from "./row.ts";
