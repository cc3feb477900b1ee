/** Binds C functions of this process: libc's, and those of libuv and zstd inside Node.js. */
import { createRequire } from "node:module";
import type Koffi from "koffi";
import { IS_LINUX } from "./platform.ts";

export { isHostRoot } from "./host-root.ts";
export { IS_LINUX };

export type NativeArgument = number | bigint | string | ArrayBufferView | null;
type NativeFunction = (...args: NativeArgument[]) => number | bigint;

export interface NativeLibrary<Name extends string> {
  readonly functions: Readonly<Record<Name, NativeFunction>>;
  addressOf(buffer: ArrayBufferView): bigint;
  errno(): number;
}

/** Loads koffi, the foreign function interface addon, on first use. */
const loadKoffi = () => createRequire(import.meta.url)("koffi") as typeof Koffi;

/**
 * Binds the C functions with the given signatures. Returns undefined if this platform or this build
 * of Node.js lacks one of them.
 */
export function bindNative<Name extends string>(
  signatures: Readonly<Record<Name, string>>,
): NativeLibrary<Name> | undefined {
  if (!IS_LINUX) return undefined;
  const koffi = loadKoffi();
  const library = koffi.load(null);
  const functions: Partial<Record<Name, NativeFunction>> = {};
  for (const name of Object.keys(signatures) as Name[]) {
    try {
      functions[name] = library.func(signatures[name]) as NativeFunction;
    } catch (error) {
      if (/cannot find function/i.test((error as Error).message)) return undefined;
      throw error;
    }
  }
  return {
    functions: functions as Record<Name, NativeFunction>,
    errno: () => koffi.errno(),
    addressOf: (buffer) => koffi.address(buffer),
  };
}

/** Wraps `handle` as a C function pointer of libuv's type `uv_signal_cb`. It is never freed. */
export function signalCallback(handle: (signal: number) => void): bigint {
  const koffi = loadKoffi();
  const type = koffi.pointer(koffi.proto("void", ["void *", "int"]));
  return koffi.register((_handle: unknown, signal: number) => handle(signal), type) as bigint;
}
export { realPathOf, withRealPaths } from "./real-path.ts";
