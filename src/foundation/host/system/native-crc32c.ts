/** CRC-32C with the processor's own instruction, from a prebuilt addon: four times as fast. */
import { createRequire } from "node:module";
import { errorText, type NativeCrc32c, useNativeCrc32c } from "#base";
import { IS_LINUX } from "#native";

/**
 * Speeds up `crc32c` on this thread, on Linux. If the addon does not load, it returns the reason,
 * and `crc32c` goes on in JavaScript.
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
