/**
 * Compresses and decompresses single values with a dictionary.
 *
 * Calls the zstd library inside Node.js directly if its symbols are exported, and otherwise uses
 * `node:zlib`. Both produce the same frames, but `node:zlib` reloads the dictionary for each value,
 * which costs several times as much as the compression.
 */
import zlib from "node:zlib";
import { bindNative, type NativeLibrary } from "#native";

const LEVEL = 3;

const SIGNATURES = {
  createCCtx: "uintptr_t ZSTD_createCCtx()",
  freeCCtx: "size_t ZSTD_freeCCtx(uintptr_t)",
  createCDict: "uintptr_t ZSTD_createCDict(const void *, size_t, int)",
  freeCDict: "size_t ZSTD_freeCDict(uintptr_t)",
  compress:
    "int64_t ZSTD_compress_usingCDict(uintptr_t, void *, size_t, const void *, size_t, uintptr_t)",
  createDCtx: "uintptr_t ZSTD_createDCtx()",
  freeDCtx: "size_t ZSTD_freeDCtx(uintptr_t)",
  createDDict: "uintptr_t ZSTD_createDDict(const void *, size_t)",
  freeDDict: "size_t ZSTD_freeDDict(uintptr_t)",
  decompress:
    "int64_t ZSTD_decompress_usingDDict(" +
    "uintptr_t, void *, size_t, const void *, size_t, uintptr_t)",
} as const;

type Functions = NativeLibrary<keyof typeof SIGNATURES>["functions"];

export interface Zstd {
  /** Compresses into `target`. Returns the compressed size, or undefined if it does not fit. */
  compress(value: Uint8Array, target: Uint8Array): number | undefined;
  /** Decompresses into `target`. Returns false unless `frame` is valid and fills it exactly. */
  decompress(frame: Uint8Array, target: Uint8Array): boolean;
  /** Frees memory that the garbage collector does not manage. */
  close(): void;
}

let native: { readonly functions: Functions | undefined } | undefined;

/**
 * Creates a zstd codec. `dictionary` is raw content, and must not begin with zstd's dictionary
 * magic number.
 */
export function openZstd(dictionary: Buffer): Zstd {
  native ??= { functions: bindNative(SIGNATURES)?.functions };
  const { functions } = native;
  return functions === undefined ? portableZstd(dictionary) : new NativeZstd(functions, dictionary);
}

interface Handles {
  readonly context: number | bigint;
  readonly dictionary: number | bigint;
}

class NativeZstd implements Zstd {
  readonly #zstd: Functions;
  readonly #dictionary: Buffer;
  #compressor: Handles | undefined;
  #decompressor: Handles | undefined;

  constructor(zstd: Functions, dictionary: Buffer) {
    this.#zstd = zstd;
    this.#dictionary = dictionary;
  }

  compress(value: Uint8Array, target: Uint8Array): number | undefined {
    const zstd = this.#zstd;
    const { context, dictionary } = (this.#compressor ??= {
      context: allocated(zstd.createCCtx()),
      dictionary: allocated(zstd.createCDict(this.#dictionary, this.#dictionary.length, LEVEL)),
    });
    const size = zstd.compress(context, target, target.length, value, value.length, dictionary);
    // Error codes are negative.
    return size < 0 ? undefined : Number(size);
  }

  decompress(frame: Uint8Array, target: Uint8Array): boolean {
    const zstd = this.#zstd;
    const { context, dictionary } = (this.#decompressor ??= {
      context: allocated(zstd.createDCtx()),
      dictionary: allocated(zstd.createDDict(this.#dictionary, this.#dictionary.length)),
    });
    const size = zstd.decompress(context, target, target.length, frame, frame.length, dictionary);
    return size === target.length;
  }

  close(): void {
    if (this.#compressor !== undefined) {
      this.#zstd.freeCCtx(this.#compressor.context);
      this.#zstd.freeCDict(this.#compressor.dictionary);
    }
    if (this.#decompressor !== undefined) {
      this.#zstd.freeDCtx(this.#decompressor.context);
      this.#zstd.freeDDict(this.#decompressor.dictionary);
    }
    this.#compressor = undefined;
    this.#decompressor = undefined;
  }
}

function allocated(pointer: number | bigint): number | bigint {
  if (Number(pointer) === 0) throw new RangeError("zstd: out of memory");
  return pointer;
}

export function portableZstd(dictionary: Buffer): Zstd {
  const params = { [zlib.constants.ZSTD_c_compressionLevel]: LEVEL };
  return {
    compress: (value, target) => {
      const frame = zlib.zstdCompressSync(value, { dictionary, params });
      return frame.length > target.length ? undefined : frame.copy(target);
    },
    decompress: (frame, target) => {
      try {
        const maxOutputLength = Math.max(1, target.length);
        const value = zlib.zstdDecompressSync(frame, { dictionary, maxOutputLength });
        return value.copy(target) === target.length;
      } catch (error) {
        const { code = "" } = error as { code?: string };
        if (/^(ZSTD_|Z_BUF_ERROR|ERR_BUFFER_TOO_LARGE)/.test(code)) return false;
        throw error;
      }
    },
    close: () => {},
  };
}
