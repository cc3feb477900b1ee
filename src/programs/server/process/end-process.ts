/**
 * Exits the process even where `process.exit` would hang, if necessary by having a helper process
 * kill it.
 *
 * `process.exit` can hang in two ways. Its native exit hooks can wait for a lock held by a thread
 * that it has already stopped. It also waits for pending file operations, which never finish on a
 * hung mount or a stopped terminal.
 */
import { spawn } from "node:child_process";
import { exitWithStatus, IS_LINUX } from "#host/supervision";

/**
 * How long the exit may take before SIGKILL. It is generous, so that a slow exit on an overloaded
 * host still gives the intended exit code.
 */
const EXIT_SECONDS_MAX = 3;
/**
 * The time before SIGKILL when the exit is expected to hang. A stop must stay under five seconds in
 * all.
 */
const STUCK_EXIT_SECONDS = 0.4;

/**
 * Shell code that sets `parent` to the parent's pid. It avoids ps on Linux, since container images
 * often lack it.
 */
const FIND_PARENT = IS_LINUX
  ? "read -r pid name state parent rest < /proc/$$/stat"
  : "parent=$(ps -o ppid= -p $$ | tr -d ' ')";

/** A shell script that sleeps, then kills its parent if that is still the process that ran it. */
const HELPER = `sleep "$2"
${FIND_PARENT}
[ "$parent" = "$1" ] && kill -9 "$1"`;

export function isFileRequestPending(): boolean {
  return process.getActiveResourcesInfo().some((kind) => /^(FSReq|CloseReq)/.test(kind));
}

/** Exits with `code`, or by SIGKILL if the exit hangs. */
export function endProcess(code: number): never {
  return isFileRequestPending() ? endAtOnce(code) : exitWithin(EXIT_SECONDS_MAX, code);
}

/** Exits with `code` without waiting for any thread, and without running exit hooks. */
export function endAtOnce(code: number): never {
  try {
    if (IS_LINUX) exitWithStatus(code);
  } catch {
    // libc cannot be called, so only the ordinary exit is left.
  }
  return exitWithin(STUCK_EXIT_SECONDS, code);
}

function exitWithin(secondsMax: number, code: number): never {
  try {
    const pid = String(process.pid);
    const helper = spawn("/bin/sh", ["-c", HELPER, "sh", pid, String(secondsMax)], {
      cwd: "/",
      detached: true,
      stdio: "ignore",
    });
    helper.on("error", () => {});
  } catch {
    // The helper cannot be spawned, so exit without it.
  }
  process.exit(code);
}
