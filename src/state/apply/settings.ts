import { RESPONSE_BYTES_MAX } from "#base";
import type { ResponseSettings } from "./response-records.ts";

/** These shape responses and the size of slices. They never change the state. */
export interface ApplySettings extends ResponseSettings {
  /** Keys deleted, compared or read before the event loop runs again. */
  readonly sliceUnits: number;
}

export const DEFAULT_APPLY_SETTINGS: ApplySettings = {
  // 2 to 4 ms.
  sliceUnits: 1_024,
  bytesMax: RESPONSE_BYTES_MAX,
  recordsMax: Number.POSITIVE_INFINITY,
  keysOnlyWithLease: false,
};
