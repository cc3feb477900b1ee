/** Process statistics that Node.js does not report. A value is NaN if it is unavailable. */
import { readdirSync, readFileSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { IS_LINUX } from "#native";

const DESCRIPTORS = IS_LINUX ? "/proc/self/fd" : "/dev/fd";

export function orNaN(read: () => number): number {
  try {
    return read();
  } catch (error) {
    // A system error is expected if /proc is not mounted or the process is out of descriptors.
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return Number.NaN;
  }
}

export function openDescriptors(): number {
  return orNaN(() => readdirSync(DESCRIPTORS).length);
}

export function virtualMemoryBytes(): number {
  if (!IS_LINUX) return Number.NaN;
  return orNaN(() => {
    const status = readFileSync("/proc/self/status", "latin1");
    return Number(/^VmSize:\s+(\d+) kB$/m.exec(status)?.[1]) * 1024;
  });
}

/** Like `openDescriptors`, but off the event loop, since there may be very many. */
export async function countDescriptors(): Promise<number> {
  // Return NaN if /proc is not mounted, or if the process is out of file descriptors.
  return (await readdir(DESCRIPTORS).catch(() => undefined))?.length ?? Number.NaN;
}
