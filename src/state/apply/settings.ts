import { RESPONSE_BYTES_MAX } from "#base";
import type { ResponseSettings } from "./response-records.ts";

/**
 * Limits on the size of a response, and on the work done before yielding to the event loop. Members
 * may use different values, because these limits never affect the replicated state.
 */
export interface ApplySettings extends ResponseSettings {
  /** How many keys are deleted, compared or read before yielding to the event loop. */
  readonly sliceUnits: number;
}

export const DEFAULT_APPLY_SETTINGS: ApplySettings = {
  // This much work takes 2 to 4 ms.
  sliceUnits: 1_024,
  bytesMax: RESPONSE_BYTES_MAX,
  recordsMax: Number.POSITIVE_INFINITY,
  unmeasuredRecordsMax: 1,
};
