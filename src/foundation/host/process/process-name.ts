/** The name by which ps, pgrep and killall find this process. Node.js calls it MainThread. */
import { writeFileSync } from "node:fs";
import { isSea } from "node:sea";
import { IS_LINUX } from "#native";

/** Takes the name that the launcher was called by. Pass `serverArguments` if it runs the server. */
export function nameProcess(serverArguments?: readonly string[]): void {
  const name = process.env["HOLDFAST_PROCESS_NAME"] || "holdfast";
  delete process.env["HOLDFAST_PROCESS_NAME"];
  // Scripts find etcd by the start of its command line, which a POSIX shell cannot set. The title
  // joins the arguments into one, so the other programs keep theirs.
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
