/**
 * When a store outgrows its memory map, lmdb-js creates a map of twice the size and keeps the old
 * one. It does not check whether the mapping succeeded, and crashes if it did not. So before each
 * write, this module tests that the kernel will grant the address space.
 */
import { bindNative, IS_LINUX, type NativeLibrary } from "#native";
import { BackendFailed } from "./errors.ts";
import { type Environment, mapUse } from "./lmdb-env.ts";

const SIGNATURES = {
  map: "intptr_t mmap(intptr_t, size_t, int, int, int, long)",
  unmap: "int munmap(intptr_t, size_t)",
} as const;
const [READ, SHARED] = [1, 1];
const MIB = 1024 * 1024;
/**
 * The most bytes that LMDB copies per byte written. It is high because an operation of a few bytes
 * can make LMDB copy a leaf page and a branch page.
 */
const COPIED_PER_BYTE = 1024;
/** Bytes of file growth per byte written. Pages can be half empty, and each row has a header. */
const ADDED_PER_BYTE = 3;

let library: NativeLibrary<keyof typeof SIGNATURES> | undefined;

/**
 * Throws BackendFailed if the memory map could not grow to hold `bytes` more bytes of rows. Call
 * before each write transaction.
 */
export function requireMapSpace(environment: Environment, descriptor: number, bytes: number): void {
  const { used, mapped } = mapUse(environment);
  const added = ADDED_PER_BYTE * bytes + MIB;
  const usedMax = used + Math.min(used, COPIED_PER_BYTE * bytes) + added;
  if (usedMax < mapped || !IS_LINUX) return;
  library ??= bindNative(SIGNATURES);
  if (library === undefined) return;
  let wanted = added;
  for (let size = mapped; size <= usedMax; size *= 2) wanted += 2 * size;
  const address = library.functions.map(0, wanted, READ, SHARED, descriptor, 0);
  if (Number(address) !== -1) return void library.functions.unmap(address, wanted);
  throw new BackendFailed(
    `the kernel refuses ${Math.ceil(wanted / MIB)} MiB more for the store's memory map; ` +
      "raise the limit on address space (ulimit -v, LimitAS) or vm.max_map_count",
    "ENOMEM",
  );
}
