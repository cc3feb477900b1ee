/** Linux system calls that Node does not expose. The native binding is loaded on first use. */
import { closeSync } from "node:fs";
import { createRequire } from "node:module";
import { constants } from "node:os";
import type Koffi from "koffi";

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const O_NONBLOCK = 0o4000;
const O_ASYNC = 0o20000;
const O_CLOEXEC = 0o2000000;
const F_SETFL = 4;
const F_SETOWN = 8;
const F_SETSIG = 10;
const PR_SET_CHILD_SUBREAPER = 36;
const P_ALL = 0;
const WNOHANG = 1;
const WEXITED = 4;
const WNOWAIT = 0x1000000;
const SUN_PATH_BYTES = 108;
const SIGINFO_BYTES = 128;
/** On 64-bit systems. */
const SI_PID_OFFSET = 16;

const SIGNATURES = {
  socket: "int socket(int, int, int)",
  sendto: "long sendto(int, const void *, size_t, int, const void *, unsigned int)",
  prctl: "int prctl(int, unsigned long, unsigned long, unsigned long, unsigned long)",
  waitid: "int waitid(int, unsigned int, void *, int)",
  waitpid: "int waitpid(int, void *, int)",
  pipe2: "int pipe2(void *, int)",
  fcntl: "int fcntl(int, int, long)",
} as const;

type Name = keyof typeof SIGNATURES;
type Argument = number | Buffer | Int32Array | null;

let binding: { koffi: typeof Koffi; libc: ReturnType<typeof Koffi.load> } | undefined;
const functions = new Map<Name, (...args: Argument[]) => number>();

/** Throws an Error with the `code` of errno, as Node's own calls do. */
function call(name: Name, ...args: Argument[]): number {
  if (process.platform !== "linux") throw new Error(`${name}: only supported on Linux`);
  if (binding === undefined) {
    const koffi = createRequire(import.meta.url)("koffi") as typeof Koffi;
    binding = { koffi, libc: koffi.load(null) };
  }
  const native = functions.get(name) ?? binding.libc.func(SIGNATURES[name]);
  functions.set(name, native);
  const result = native(...args) as number;
  if (result !== -1) return result;
  const errno = binding.koffi.errno();
  const code = Object.entries(constants.errno).find(([, value]) => value === errno)?.[0] ?? errno;
  throw Object.assign(new Error(`${name}: ${code}`), { code });
}

/** Sends one datagram without blocking. `address` is a path, or "@name" for an abstract socket. */
export function sendUnixDatagram(address: string, message: string): void {
  const path = Buffer.from(address.replace(/^@/, "\0"));
  if (path.length >= SUN_PATH_BYTES) throw new Error("the socket address is too long");
  const target = Buffer.concat([Buffer.from(Uint16Array.of(AF_UNIX).buffer), path]);
  const body = Buffer.from(message);
  const socket = call("socket", AF_UNIX, SOCK_DGRAM | O_NONBLOCK | O_CLOEXEC, 0);
  try {
    call("sendto", socket, body, body.length, 0, target, target.length);
  } finally {
    closeSync(socket);
  }
}

/** Orphaned descendants become children of this process instead of init. See `reapOrphans`. */
export function becomeSubreaper(): void {
  call("prctl", PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
}

/**
 * Reaps the children that have exited, and returns whether any child is left. `spawnedPid` is left
 * to Node, which started it; call again when Node has reported its exit.
 */
export function reapOrphans(spawnedPid: number | undefined): boolean {
  for (;;) {
    const info = Buffer.alloc(SIGINFO_BYTES);
    try {
      call("waitid", P_ALL, 0, info, WEXITED | WNOHANG | WNOWAIT);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ECHILD") return false;
      throw error;
    }
    const pid = info.readInt32LE(SI_PID_OFFSET);
    if (pid === 0 || pid === spawnedPid) return true;
    call("waitpid", pid, null, WNOHANG);
  }
}

/**
 * Has the kernel send SIGKILL to a process group when this process ends, however it ends, or when
 * the returned function is called. Closing either end of a pipe signals the owner of the other.
 */
export function killGroupOnExit(groupId: number): () => void {
  const ends = new Int32Array(2);
  call("pipe2", ends, O_CLOEXEC);
  for (const end of ends) {
    call("fcntl", end, F_SETOWN, -groupId);
    call("fcntl", end, F_SETSIG, constants.signals.SIGKILL);
    call("fcntl", end, F_SETFL, O_ASYNC);
  }
  return () => {
    for (const end of ends) closeSync(end);
  };
}
