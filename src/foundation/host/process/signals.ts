/**
 * Handles, blocks and raises Linux signals by number. Node's own API cannot handle real-time
 * signals or change the signal mask.
 */
import { signalCallback } from "#native";
import { call } from "../system/libc.ts";

const SIGNAL_MAX = 64;
const SIGKILL = 9;
const SIGSTOP = 19;
const SIG_IGN = 1n;
const MASK_ACTIONS = { block: 0, unblock: 1, set: 2 } as const;
/** libc's sigset_t has 1 024 bits; the kernel reads the first 64. */
const SIGSET_WORDS = 16;
const KERNEL_SIGSET_BYTES = 8;
const SYS_RT_SIGACTION = process.arch === "x64" ? 13 : 134;
const UV_SIGNAL = 16;
const PR_SET_DUMPABLE = 4;

/** Builds a signal mask in which bit n - 1 stands for signal n, as in /proc/PID/status. */
export function signalSet(...signals: readonly number[]): bigint {
  return signals.reduce((set, signal) => set | (1n << BigInt(signal - 1)), 0n);
}

/** Changes the mask of the calling thread, and returns the previous one. */
export function maskSignals(action: keyof typeof MASK_ACTIONS, set: bigint): bigint {
  const [wanted, previous] = [new BigUint64Array(SIGSET_WORDS), new BigUint64Array(SIGSET_WORDS)];
  wanted[0] = set;
  call("pthread_sigmask", MASK_ACTIONS[action], wanted, previous);
  return previous[0] as bigint;
}

/** Sets a signal's action and returns the old one. Bypasses libc, which reserves some signals. */
function swapAction(signal: number, action: BigUint64Array): BigUint64Array {
  const previous = new BigUint64Array(action.length);
  if (signal === SIGKILL || signal === SIGSTOP) return previous;
  call("syscall", SYS_RT_SIGACTION, signal, action, previous, KERNEL_SIGSET_BYTES);
  return previous;
}

/** The kernel's struct sigaction: handler, flags, restorer and mask. */
function actionOf(isIgnored: boolean): BigUint64Array {
  return BigUint64Array.of(isIgnored ? SIG_IGN : 0n, 0n, 0n, 0n);
}

/**
 * Prepares for an exec: ignores the signals in `ignored`, and resets all others to their default
 * action.
 */
export function resetSignalActions(ignored: bigint): void {
  for (let signal = 1; signal <= SIGNAL_MAX; signal += 1) {
    swapAction(signal, actionOf((ignored & signalSet(signal)) !== 0n));
  }
}

/** Unblocks `signals`, and calls `handle` for them from the event loop until the process exits. */
export function handleSignals(signals: readonly number[], handle: (signal: number) => void): void {
  // Defer the handler, so that an exception from it does not unwind through libuv.
  const callback = signalCallback((signal) => setImmediate(handle, signal));
  for (const signal of signals) {
    const watcher = call("calloc", 1, call("uv_handle_size", UV_SIGNAL));
    const error =
      call("uv_signal_init", call("uv_default_loop"), watcher) ||
      call("uv_signal_start", watcher, callback, signal);
    if (error !== 0) throw new Error(`cannot handle signal ${signal}: libuv error ${error}`);
    call("uv_unref", watcher);
  }
  maskSignals("unblock", signalSet(...signals));
}

/**
 * Sends a signal to `target`, which is this process or its group (0), and lets it take its default
 * action here. For a stop signal this returns when the process is continued.
 */
export function raiseWithDefaultAction(target: number, signal: number): void {
  const action = swapAction(signal, actionOf(false));
  const mask = maskSignals("unblock", signalSet(signal));
  process.kill(target, signal);
  maskSignals("set", mask);
  swapAction(signal, action);
}

/**
 * Ends this process with exit code `status` or, if `status` is negative, by signal `-status`
 * without a core dump. It bypasses Node's own exit, which would undo the changes that other
 * processes have made to the terminal's settings.
 */
export function exitWithStatus(status: number): void {
  if (status < 0) {
    call("prctl", PR_SET_DUMPABLE, 0, 0, 0, 0);
    raiseWithDefaultAction(process.pid, -status);
  }
  // PID 1 is not killed by its own signals, so fall back to the exit code 128 + signal.
  call("_exit", status < 0 ? 128 - status : status);
}
