/**
 * The process that becomes the command. It waits for the watchdog's request, which comes only once
 * the kernel will kill this group together with the watchdog. Then it restores what the command
 * would have inherited from the guard's caller, and executes it.
 *
 * Its arguments are two descriptors: the request, and a pipe for the error code of a failed exec.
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
  // This also closes the /dev/null that Node opens in place of a closed standard descriptor.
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
