import type { V2Api } from "./api.ts";
import { StoreStats } from "./stats.ts";
import type { V2Options } from "./types.ts";
import { V2Writer } from "./writer.ts";

/**
 * Replaces the v2 API while that API is off. It serves no requests, but still expires v2 keys while
 * this member is the leader.
 */
export function openV2Expiry(options: V2Options): V2Api {
  const writer = new V2Writer(options, false);
  const counts = new StoreStats().counts(0);
  return { handle: () => undefined, counts: () => counts, close: () => writer.close() };
}
