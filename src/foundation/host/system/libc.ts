/** Calls into libc and Node's libuv, on Linux. The native binding is loaded on first use. */
import { createRequire } from "node:module";
import { constants } from "node:os";
import type Koffi from "koffi";
import { IS_LINUX } from "./platform.ts";

export const O_NONBLOCK = 0o4000;
export const O_CLOEXEC = 0o2000000;

const SIGNATURES = {
  socket: "int socket(int, int, int)",
  sendto: "long sendto(int, const void *, size_t, int, const void *, unsigned int)",
  prctl: "int prctl(int, unsigned long, unsigned long, unsigned long, unsigned long)",
  waitid: "int waitid(int, unsigned int, void *, int)",
  pipe2: "int pipe2(void *, int)",
  poll: "int poll(void *, unsigned long, int)",
  fcntl: "int fcntl(int, int, long)",
  syscall: "long syscall(long, long, void *, void *, long)",
  pthread_sigmask: "int pthread_sigmask(int, const void *, void *)",
  getrlimit: "int getrlimit(int, void *)",
  setrlimit: "int setrlimit(int, const void *)",
  getpgid: "int getpgid(int)",
  setpgid: "int setpgid(int, int)",
  tcgetpgrp: "int tcgetpgrp(int)",
  tcsetpgrp: "int tcsetpgrp(int, int)",
  posix_spawnattr_init: "int posix_spawnattr_init(void *)",
  posix_spawnattr_setflags: "int posix_spawnattr_setflags(void *, short)",
  posix_spawn: "int posix_spawn(void *, const char *, void *, void *, void *, void *)",
  putenv: "int putenv(uintptr_t)",
  execvpe: "int execvpe(const void *, void *, void *)",
  _exit: "void _exit(int)",
  strdup: "uintptr_t strdup(const void *)",
  free: "void free(uintptr_t)",
  malloc_trim: "int malloc_trim(size_t)",
  calloc: "uintptr_t calloc(size_t, size_t)",
  uv_handle_size: "size_t uv_handle_size(int)",
  uv_default_loop: "uintptr_t uv_default_loop()",
  uv_signal_init: "int uv_signal_init(uintptr_t, uintptr_t)",
  uv_signal_start: "int uv_signal_start(uintptr_t, void *, int)",
  uv_unref: "void uv_unref(uintptr_t)",
} as const;

type Name = keyof typeof SIGNATURES;
type Argument = number | bigint | string | ArrayBufferView | null;

let binding: { koffi: typeof Koffi; libc: ReturnType<typeof Koffi.load> } | undefined;
const functions = new Map<Name, (...args: Argument[]) => number>();

function load(name: string): NonNullable<typeof binding> {
  if (!IS_LINUX) throw new Error(`${name}: only supported on Linux`);
  if (binding === undefined) {
    const koffi = createRequire(import.meta.url)("koffi") as typeof Koffi;
    binding = { koffi, libc: koffi.load(null) };
  }
  return binding;
}

/** If the result is -1, throws an Error with the `code` of errno, as Node's own calls do. */
export function call(name: Name, ...args: Argument[]): number {
  const { koffi, libc } = load(name);
  const native = functions.get(name) ?? libc.func(SIGNATURES[name]);
  functions.set(name, native);
  const result = native(...args) as number;
  if (result !== -1) return result;
  throw systemError(name, koffi.errno());
}

export function systemError(name: string, errno: number): NodeJS.ErrnoException {
  const code = Object.entries(constants.errno).find(([, value]) => value === errno)?.[0];
  return Object.assign(new Error(`${name}: ${code ?? errno}`), { code: code ?? String(errno) });
}

/** A `uv_signal_cb` that lasts as long as the process. */
export function signalCallback(handle: (signal: number) => void): bigint {
  const { koffi } = load("uv_signal_start");
  const type = koffi.pointer(koffi.proto("void", ["void *", "int"]));
  return koffi.register((_handle: unknown, signal: number) => handle(signal), type) as bigint;
}
