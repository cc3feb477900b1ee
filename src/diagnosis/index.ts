export { type Finding, findingText, parseFindings, type Severity } from "./finding.ts";
export { diagnose, type IncarnationSide, type StateName } from "./states.ts";
