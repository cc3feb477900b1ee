/** The name by which ps, pgrep and killall find this process. Node.js calls it MainThread. */
import { writeFileSync } from "node:fs";
import { isSea } from "node:sea";
import { IS_LINUX } from "#native";

/**
 * Names the process after the launcher's command name. Only the server passes `serverArguments`.
 */
export function nameProcess(serverArguments?: readonly string[]): void {
  const name = process.env["HOLDFAST_PROCESS_NAME"] || "holdfast";
  delete process.env["HOLDFAST_PROCESS_NAME"];
  // Scripts find etcd by the start of its command line, so set the title here; the launcher is a
  // POSIX shell script and cannot. Setting the title merges all arguments into one, so do it only
  // for a server that was started as etcd.
  if (name === "etcd" && serverArguments !== undefined && !isSea()) {
    process.title = [name, ...serverArguments].join(" ");
  }
  if (!IS_LINUX) return;
  try {
    writeFileSync("/proc/self/comm", name, { flag: "r+" });
  } catch {
    // Without a writable /proc the process keeps its name, which nothing here depends on.
  }
}
