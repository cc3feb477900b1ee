/**
 * Ends the process for certain. `process.exit` first stops threads and runs the exit hooks of
 * native code, and one that waits for a lock of a thread that was stopped never returns: a helper
 * process then ends this one.
 */
import { spawn } from "node:child_process";
import { IS_LINUX } from "../../host/supervision.ts";

/** An exit takes a few milliseconds, but on a starved machine it must still keep its code. */
const EXIT_SECONDS_MAX = 3;

/** Container images often lack ps. */
const FIND_PARENT = IS_LINUX
  ? "read -r pid name state parent rest < /proc/$$/stat"
  : "parent=$(ps -o ppid= -p $$ | tr -d ' ')";

/** Kills its parent, if that is still the process that started it. */
const HELPER = `sleep "$2"
${FIND_PARENT}
[ "$parent" = "$1" ] && kill -9 "$1"`;

/** Exits with `code`, or by SIGKILL if the exit takes longer than `secondsMax`. */
export function endProcess(code: number, secondsMax = EXIT_SECONDS_MAX): never {
  try {
    const pid = String(process.pid);
    const helper = spawn("/bin/sh", ["-c", HELPER, "sh", pid, String(secondsMax)], {
      cwd: "/",
      detached: true,
      stdio: "ignore",
    });
    helper.on("error", () => {});
  } catch {
    // No process can be started: the exit alone.
  }
  process.exit(code);
}
