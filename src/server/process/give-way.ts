/**
 * A member that joins is missed less than those it joins. Where they share a machine, their puts
 * wait for the processors that it takes to load itself and a whole store
 * (docs/design/replication.md). So its threads are in the scheduler's class for what may wait,
 * SCHED_IDLE, until it serves: whoever else wakes up there runs at once.
 *
 * The kernel would take their class at the disk from that, and there it must not be the idle one:
 * what such a thread writes waits for seconds, and a log whose inode shares a block of the disk
 * with its file waits along. So that class is named: the usual one, with its lowest priority.
 *
 * On a machine that never rests SCHED_IDLE gets next to nothing: the process could not even see
 * that it starves. So a shell beside it, in the usual class, looks after it and brings it back.
 *
 * Node cannot ask for either class, util-linux's chrt and ionice can. Where they are missing, or
 * this process would not be allowed to come back (CAP_SYS_NICE, or RLIMIT_NICE), it stays as it is.
 *
 * Source: sched(7), ioprio_set(2), chrt(1), ionice(1); schedstat, below /proc, begins with the
 * nanoseconds that a thread ran.
 */
import { spawn } from "node:child_process";

/**
 * Back after two seconds in which it was ready to run and got less than a hundredth of them. A
 * shell reads byte by byte, and this one gives way to nobody: so it reads as little as it can.
 */
const LOOK_AFTER = `
case "$(chrt -p "$1")" in *SCHED_OTHER*) ;; *) exit ;; esac
chrt -i -p 0 $$ && chrt -o -p 0 $$ || exit
trap over=1 HUP INT TERM
ionice -t -c 2 -n 7 -p $(ls /proc/"$1"/task) || exit
chrt -a -i -p 0 "$1"
left=10
while [ -z "$over" ] && [ "$left" -gt 0 ] && sleep 0.2 && [ -e "/proc/$1" ]; do
  now=0
  for thread in /proc/"$1"/task/*; do
    read -r ran _ <"$thread/schedstat" && now=$((now + ran))
  done
  if [ $((now - before)) -lt 2000000 ] && grep -qs '^State:.R' /proc/"$1"/task/*/status; then
    left=$((left - 1))
  fi
  before=$now
done
until chrt -a -o -p 0 "$1" || [ ! -e "/proc/$1" ]; do sleep 1; done
ionice -t -c 0 -p $(ls /proc/"$1"/task)
`;

export interface GivingWay {
  /** Settles when the process is back in its class, or could not leave it. */
  readonly over: Promise<void>;
  end(): void;
}

/** For this process with all its threads. */
export function giveWay(): GivingWay {
  const parts = ["-c", LOOK_AFTER, "sh", String(process.pid)];
  const shell = spawn("sh", parts, { stdio: "ignore" });
  const over = new Promise<void>((resolve) => {
    shell.on("error", () => resolve());
    shell.on("exit", () => resolve());
  });
  return { over, end: () => void shell.kill() };
}
