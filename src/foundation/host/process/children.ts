/**
 * Linux system calls to spawn, reap and exec processes, for cases in which node:child_process gives
 * too little control.
 */
import { closeSync } from "node:fs";
import { constants } from "node:os";
import { call, O_CLOEXEC, O_NONBLOCK, systemError } from "../system/libc.ts";

const O_ASYNC = 0o20000;
const F_SETFD = 2;
const F_GETFL = 3;
const F_SETFL = 4;
const F_SETOWN = 8;
const F_SETSIG = 10;
const POLLOUT = 4;
const PR_SET_CHILD_SUBREAPER = 36;
const RLIMIT_NOFILE = 7;
const POSIX_SPAWN_SETPGROUP = 2;
/** Space for a posix_spawnattr_t, which takes 336 bytes in glibc and musl. */
const SPAWN_ATTRIBUTES_BYTES = 512;
const P_ALL = 0;
const P_PID = 1;
const WNOHANG = 1;
const WSTOPPED = 2;
const WEXITED = 4;
const WCONTINUED = 8;
/** siginfo_t on 64-bit systems, in 32-bit words. */
const SIGINFO = { words: 32, code: 2, pid: 4, status: 6 } as const;
const CLD_EXITED = 1;
const CLD_STOPPED = 5;
const CLD_CONTINUED = 6;

export type ChildEvent =
  /** `status` is the exit code, or minus the number of the signal that killed it. */
  | { readonly kind: "exited"; readonly pid: number; readonly status: number }
  | { readonly kind: "stopped"; readonly pid: number; readonly signal: number }
  | { readonly kind: "continued"; readonly pid: number };

/** Makes this process, instead of init, adopt its orphaned descendants. See `reapChildren`. */
export function becomeSubreaper(): void {
  call("prctl", PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
}

/**
 * Reports state changes of child processes, and returns whether any child is left. Do not call it
 * while a child started by node:child_process is running: Node must reap those itself.
 */
export function reapChildren(report?: (event: ChildEvent) => void): boolean {
  for (;;) {
    const info = new Int32Array(SIGINFO.words);
    try {
      call("waitid", P_ALL, 0, info, WEXITED | WSTOPPED | WCONTINUED | WNOHANG);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ECHILD") return false;
      throw error;
    }
    const [code, pid = 0, value = 0] = [SIGINFO.code, SIGINFO.pid, SIGINFO.status].map(
      (at) => info[at],
    );
    if (pid === 0) return true;
    if (code === CLD_STOPPED) report?.({ kind: "stopped", pid, signal: value });
    else if (code === CLD_CONTINUED) report?.({ kind: "continued", pid });
    else report?.({ kind: "exited", pid, status: code === CLD_EXITED ? value : -value });
  }
}

/** Reaps one adopted child, if it has exited. */
export function reapChild(pid: number): void {
  call("waitid", P_PID, pid, new Int32Array(SIGINFO.words), WEXITED | WNOHANG);
}

/** Opens a pipe whose two descriptors are close-on-exec. */
export function openPipe(flags = 0): [read: number, write: number] {
  const ends = new Int32Array(2);
  call("pipe2", ends, O_CLOEXEC | flags);
  return [...ends] as [number, number];
}

/** Sets whether the descriptor stays open across an exec. */
export function setInherited(descriptor: number, isInherited: boolean): void {
  call("fcntl", descriptor, F_SETFD, isInherited ? 0 : 1);
}

/**
 * Keeps stdout and stderr in blocking mode. If they are pipes, Node sets O_NONBLOCK on them at
 * their first use, which even closing a socket can trigger. Other processes that write to the same
 * pipe share the flag, and would get EAGAIN. This function therefore triggers the first use now,
 * and then clears the flag.
 */
export function keepOutputBlocking(): void {
  for (const { fd } of [process.stdout, process.stderr]) {
    call("fcntl", fd, F_SETFL, call("fcntl", fd, F_GETFL, 0) & ~O_NONBLOCK);
  }
}

/** Waits up to `waitMs` until a short write would not block. Returns false on timeout. */
export function isWritable(descriptor: number, waitMs: number): boolean {
  try {
    // A struct pollfd: the descriptor, then two shorts in little-endian order.
    return call("poll", Int32Array.of(descriptor, POLLOUT), 1, waitMs) > 0;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EINTR") return isWritable(descriptor, waitMs);
    throw error;
  }
}

/** Sets the soft limit on open files. At startup, Node raises it to the hard limit. */
export function setOpenFilesLimit(soft: number): void {
  const limits = new BigUint64Array(2);
  call("getrlimit", RLIMIT_NOFILE, limits);
  limits[0] = BigInt(soft);
  call("setrlimit", RLIMIT_NOFILE, limits);
}

/** Copies the strings to the C heap, and returns a NULL-terminated array of their addresses. */
function cStrings(strings: readonly string[], encoding: BufferEncoding): BigUint64Array {
  const copies = strings.map((text) => call("strdup", Buffer.from(`${text}\0`, encoding)));
  return BigUint64Array.from([...copies, 0], BigInt);
}

/**
 * Starts a program as the leader of a new process group in this session, with an empty environment.
 * Returns its pid. Wait for it with `reapChildren`, because node:child_process would report a child
 * killed by a real-time signal as successful.
 */
export function spawnGroupLeader(words: readonly [string, ...string[]]): number {
  const attributes = Buffer.alloc(SPAWN_ATTRIBUTES_BYTES);
  call("posix_spawnattr_init", attributes);
  call("posix_spawnattr_setflags", attributes, POSIX_SPAWN_SETPGROUP);
  const pid = new Int32Array(1);
  const argv = cStrings(words, "utf8");
  const errno = call("posix_spawn", pid, words[0], null, attributes, argv, cStrings([], "utf8"));
  for (const copy of argv) call("free", copy);
  if (errno !== 0) throw systemError("posix_spawn", errno);
  return pid[0] as number;
}

/**
 * Returns a function that replaces this process with the command line `words`, and throws if the
 * exec fails. It searches the PATH of `env` as a shell does. All strings must be latin1, with one
 * character for each byte.
 */
export function prepareExec(words: readonly string[], env: readonly string[]): () => void {
  const path = env.find((entry) => entry.startsWith("PATH="));
  if (path !== undefined) call("putenv", cStrings([path], "latin1")[0] as bigint);
  const program = Buffer.from(`${words[0]}\0`, "latin1");
  const [argv, envp] = [cStrings(words, "latin1"), cStrings(env, "latin1")];
  return () => void call("execvpe", program, argv, envp);
}

/**
 * Has the kernel send SIGKILL to a process group when this process ends in any way, or when the
 * returned function is called. It uses an O_ASYNC pipe, which signals the group on close.
 */
export function killGroupOnExit(groupId: number): () => void {
  const ends = openPipe();
  for (const end of ends) {
    call("fcntl", end, F_SETOWN, -groupId);
    call("fcntl", end, F_SETSIG, constants.signals.SIGKILL);
    call("fcntl", end, F_SETFL, O_ASYNC);
  }
  return () => {
    for (const end of ends) closeSync(end);
  };
}
