/** Binds C functions of this process: those of libc, and of the zstd library inside Node.js. */
import { createRequire } from "node:module";
import type Koffi from "koffi";

export type NativeArgument = number | bigint | ArrayBufferView;
type NativeFunction = (...args: NativeArgument[]) => number | bigint;

export interface NativeLibrary<Name extends string> {
  readonly functions: Readonly<Record<Name, NativeFunction>>;
  addressOf(buffer: ArrayBufferView): bigint;
  errno(): number;
}

/** Undefined if this platform or this build of Node.js lacks one of the functions. */
export function bindNative<Name extends string>(
  signatures: Readonly<Record<Name, string>>,
): NativeLibrary<Name> | undefined {
  if (process.platform !== "linux" || process.env["HOLDFAST_PORTABLE"] === "1") return undefined;
  const koffi = createRequire(import.meta.url)("koffi") as typeof Koffi;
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
