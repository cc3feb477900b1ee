/** Defines the function that `failpoints.ts` injects calls to. Preloaded in each member thread. */
import { existsSync, renameSync } from "node:fs";
import { join } from "node:path";

const directory = process.env.HOLDFAST_FAILPOINTS ?? "";

/** Kills the process if the failpoint's file exists. The first member to rename the file dies. */
function failpoint(name: string): void {
  const path = join(directory, name);
  if (!existsSync(path)) return;
  try {
    renameSync(path, `${path}.met`);
  } catch {
    // Another member hit the failpoint first.
    return;
  }
  process.kill(process.pid, "SIGKILL");
  // The signal may take a moment to arrive, and nothing may run until then.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}

Object.assign(globalThis, { failpoint });
