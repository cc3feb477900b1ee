/**
 * The helper process that execs the guarded command. It waits for a request from the watchdog,
 * which first arranges for the kernel to kill this process group if the watchdog dies. The helper
 * then restores the process state of the guard's caller, and execs the command.
 *
 * Its arguments are two file descriptors: one to read the request from, and a pipe for the error
 * code of a failed exec.
 */
import { lstatSync, readdirSync, readFileSync, writeSync } from "node:fs";
import {
  exitWithStatus,
  keepOutputBlocking,
  maskSignals,
  prepareExec,
  resetSignalActions,
  setForegroundGroup,
  setInherited,
  setOpenFilesLimit,
} from "#host/supervision";
import type { ExecRequest } from "./messages.ts";

const [requests, errors] = process.argv.slice(2).map(Number) as [number, number];

function execute({ command, env, caller, callerPid, takesTerminal }: ExecRequest): void {
  // systemd socket activation works only if LISTEN_PID is the command's own pid.
  const activated = `LISTEN_PID=${callerPid}`;
  const own = env.map((entry) => (entry === activated ? `LISTEN_PID=${process.pid}` : entry));
  const exec = prepareExec(command, own);
  keepOutputBlocking();
  if (takesTerminal) setForegroundGroup(process.pid);
  // Let the command inherit only the descriptors that the caller had open. This also closes the
  // /dev/null that Node opens in place of a closed stdin, stdout or stderr.
  for (const descriptor of readdirSync("/proc/self/fd").map(Number)) {
    const isOpen = lstatSync(`/proc/self/fd/${descriptor}`, { throwIfNoEntry: false });
    if (isOpen) setInherited(descriptor, caller.descriptors.includes(descriptor));
  }
  if (caller.openFilesLimit !== undefined) setOpenFilesLimit(caller.openFilesLimit);
  resetSignalActions(BigInt(`0x${caller.ignoredSignals}`));
  maskSignals("set", BigInt(`0x${caller.blockedSignals}`));
  exec();
}

try {
  // If the watchdog died first, the request is incomplete and this throws.
  execute(JSON.parse(readFileSync(requests, "utf8")) as ExecRequest);
} catch (error) {
  const { code, message } = error as NodeJS.ErrnoException;
  writeSync(errors, code ?? message);
  exitWithStatus(1);
}
