export { LEASE_FEATURE, type LeaseResult } from "./feature.ts";
export { openLessor } from "./lessor.ts";
export type * from "./types.ts";
