/**
 * Sets the name by which ps, pgrep and killall find this process. Node.js would otherwise name it
 * "MainThread".
 */
import { writeFileSync } from "node:fs";
import { isSea } from "node:sea";
import { IS_LINUX } from "#native";

let commandName = "holdfast";

/** The name that the program was run as, such as "etcdutl". */
export function calledAs(): string {
  return commandName;
}

/**
 * Sets the process name to the command name that the launcher script was run as. The server passes
 * its `serverArguments`, which stay visible in `ps` when the title is replaced.
 */
export function nameProcess(serverArguments?: readonly string[]): void {
  const name = process.env["HOLDFAST_PROCESS_NAME"] || "holdfast";
  commandName = name;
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
    // Ignore the error: /proc may not be writable, and Holdfast does not depend on the name.
  }
}
