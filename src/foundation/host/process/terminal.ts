/** Process groups, and the foreground group of the controlling terminal. Linux only. */
import { closeSync, constants as files, openSync } from "node:fs";
import { constants } from "node:os";
import { call } from "../system/libc.ts";
import { maskSignals, signalSet } from "./signals.ts";

/** Errors that mean: no controlling terminal, one that was hung up, or a group that is gone. */
const UNAVAILABLE = ["ENXIO", "ENOENT", "EACCES", "EIO", "ENOTTY", "EPERM", "ESRCH"];

export function ownProcessGroup(): number {
  return call("getpgid", 0);
}

/** Leaves the parent's process group, but not its session. */
export function leadProcessGroup(): void {
  call("setpgid", 0, 0);
}

/** The terminal's foreground process group, or undefined without a controlling terminal. */
export function foregroundGroup(): number | undefined {
  return withTerminal((terminal) => call("tcgetpgrp", terminal));
}

/**
 * Makes `group` the terminal's foreground process group. Does nothing without a controlling
 * terminal, or if the group is gone.
 */
export function setForegroundGroup(group: number): void {
  // Block SIGTTOU, with which the kernel would stop a background process that calls tcsetpgrp.
  const mask = maskSignals("block", signalSet(constants.signals.SIGTTOU));
  withTerminal((terminal) => call("tcsetpgrp", terminal, group));
  maskSignals("set", mask);
}

function withTerminal(use: (terminal: number) => number): number | undefined {
  let terminal: number | undefined;
  try {
    terminal = openSync("/dev/tty", files.O_RDONLY | files.O_NONBLOCK);
    return use(terminal);
  } catch (error) {
    if (UNAVAILABLE.includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  } finally {
    if (terminal !== undefined) closeSync(terminal);
  }
}
