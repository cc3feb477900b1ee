/** Figures about this process that Node.js does not report. NaN where the system does not tell. */
import { readdirSync, readFileSync } from "node:fs";
import { IS_LINUX } from "#native";

function orNaN(read: () => number): number {
  try {
    return read();
  } catch (error) {
    // No /proc is mounted, or no descriptor is left to read it with.
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return Number.NaN;
  }
}

export function openDescriptors(): number {
  return orNaN(() => readdirSync(IS_LINUX ? "/proc/self/fd" : "/dev/fd").length);
}

export function virtualMemoryBytes(): number {
  if (!IS_LINUX) return Number.NaN;
  return orNaN(() => {
    const status = readFileSync("/proc/self/status", "latin1");
    return Number(/^VmSize:\s+(\d+) kB$/m.exec(status)?.[1]) * 1024;
  });
}
