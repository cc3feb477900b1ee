/** Which members of a cluster under faults compress their values. */
import assert from "node:assert/strict";
import type { Kind } from "./process.ts";

const MODE = process.env.COMPRESSION ?? "mixed";
assert.match(MODE, /^(on|off|mixed)$/, `COMPRESSION is "${MODE}", not on, off or mixed`);

/** Makes a value long and repetitive enough to be stored compressed. */
export const VALUE_PADDING = " padding".repeat(12);

/** For `ClusterOptions.flagsOf`. In a mixed cluster, m1, m4 and so on compress. */
export function compressionFlagsOf(kind: Kind): (name: string) => string[] {
  return (name) => {
    const isChosen = MODE === "mixed" ? Number(name.slice(1)) % 3 === 1 : MODE === "on";
    return isChosen && kind === "holdfast" ? ["--value-compression"] : [];
  };
}
