/** The internals of `client.guard` that the programs use. Not part of the public API. */
export { isOverRate } from "../error-table.ts";
export { ResetDetector } from "../cluster-reset.ts";
export { coversKey, sameValues } from "./conditions.ts";
export { isDefinite, MAX_STALE_MS_MIN } from "./guard.ts";
export { type Beat, parseBeat } from "./heartbeat.ts";
export { describeFailure, GuardMonitor } from "./monitor.ts";
export * from "./registrations.ts";
export {
  boundMsOf,
  FORGOTTEN_BOUND_MS_DEFAULT,
  parseRecord,
  parseRegistration,
  rangesOf,
  type Registration,
  REGISTRY_PREFIX_DEFAULT,
  registryKeys,
  type Settled,
  settledMsOf,
} from "./registry.ts";
export * from "./types.ts";
