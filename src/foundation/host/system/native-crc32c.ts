/**
 * Loads a prebuilt addon that computes CRC-32C with a CPU instruction. It is four times as fast as
 * the JavaScript implementation.
 */
import { createRequire } from "node:module";
import { errorText, type NativeCrc32c, useNativeCrc32c } from "#base";
import { IS_LINUX } from "#native";

/**
 * Makes `crc32c` use the native addon on this thread. Does nothing except on Linux. If the addon
 * fails to load, returns the reason, and `crc32c` keeps using JavaScript.
 */
export function loadNativeCrc32c(): string | undefined {
  if (!IS_LINUX) return undefined;
  const require = createRequire(import.meta.url);
  try {
    useNativeCrc32c((require("@node-rs/crc32") as { crc32c: NativeCrc32c }).crc32c);
    return undefined;
  } catch (error) {
    return errorText(error);
  }
}
