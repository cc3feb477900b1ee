import { RESPONSE_BYTES_MAX } from "#base";
import type { ResponseSettings } from "./response-records.ts";

/** Settings for responses and for the work done between yields. They never affect the state. */
export interface ApplySettings extends ResponseSettings {
  /** How many keys are deleted, compared or read before yielding to the event loop. */
  readonly sliceUnits: number;
}

export const DEFAULT_APPLY_SETTINGS: ApplySettings = {
  // This much work takes 2 to 4 ms.
  sliceUnits: 1_024,
  bytesMax: RESPONSE_BYTES_MAX,
  recordsMax: Number.POSITIVE_INFINITY,
};
