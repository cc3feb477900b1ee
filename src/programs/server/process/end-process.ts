/**
 * Exits the process reliably. `process.exit` stops threads and then runs native exit hooks, which
 * can wait forever for a lock that a stopped thread holds. A helper process then kills this one.
 */
import { spawn } from "node:child_process";
import { IS_LINUX } from "#host/supervision";

/** Time for the exit before SIGKILL. Generous, so that an overloaded host keeps the exit code. */
const EXIT_SECONDS_MAX = 3;

/** Container images often lack ps. */
const FIND_PARENT = IS_LINUX
  ? "read -r pid name state parent rest < /proc/$$/stat"
  : "parent=$(ps -o ppid= -p $$ | tr -d ' ')";

/** A shell script that sleeps, then kills its parent if that is still the process that ran it. */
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
    // The helper cannot be spawned, so exit without it.
  }
  process.exit(code);
}
