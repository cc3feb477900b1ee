/** Calls into libc and Node's libuv, on Linux. Each function is bound on first use. */
import { constants } from "node:os";
import { bindNative, type NativeArgument, type NativeLibrary } from "#native";

export const O_NONBLOCK = 0o4000;
export const O_CLOEXEC = 0o2000000;

const SIGNATURES = {
  socket: "int socket(int, int, int)",
  sendto: "long sendto(int, const void *, size_t, int, const void *, unsigned int)",
  getsockopt: "int getsockopt(int, int, int, void *, void *)",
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

const bound = new Map<Name, NativeLibrary<"run">>();

/**
 * Calls a C function. If it returns -1, throws an Error whose `code` is the name of errno, as
 * Node's own calls do.
 */
export function call(name: Name, ...args: NativeArgument[]): number {
  const library = bound.get(name) ?? bindNative({ run: SIGNATURES[name] });
  if (library === undefined) throw new Error(`${name}: not available on this system`);
  bound.set(name, library);
  const result = library.functions.run(...args) as number;
  if (result !== -1) return result;
  throw systemError(name, library.errno());
}

export function systemError(name: string, errno: number): NodeJS.ErrnoException {
  const code = Object.entries(constants.errno).find(([, value]) => value === errno)?.[0];
  return Object.assign(new Error(`${name}: ${code ?? errno}`), { code: code ?? String(errno) });
}
