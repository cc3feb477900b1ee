/** The name by which ps, pgrep and killall find this process. Node.js calls it MainThread. */
import { writeFileSync } from "node:fs";
import { IS_LINUX } from "#native";

/** Takes the name that the launcher was called by. `process.title` would erase the arguments. */
export function nameProcess(): void {
  const name = process.env["HOLDFAST_PROCESS_NAME"] || "holdfast";
  delete process.env["HOLDFAST_PROCESS_NAME"];
  if (!IS_LINUX) return;
  try {
    writeFileSync("/proc/self/comm", name, { flag: "r+" });
  } catch {
    // Without a writable /proc the process keeps its name, which nothing here depends on.
  }
}
