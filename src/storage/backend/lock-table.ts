/**
 * Moves LMDB's table of readers from its lock file into anonymous memory. LMDB memory-maps that
 * file, and every read transaction writes to it. On a frozen file system the write would block the
 * main thread, and the member could not even redirect its clients to other members.
 *
 * No other process needs the table, because whoever opens a store holds the directory's lock. The
 * threads of this process share one LMDB environment, and so one table.
 */
import { existsSync, readFileSync } from "node:fs";
import { bindNative, IS_LINUX, type NativeLibrary, realPathOf } from "#native";
import { BackendFailed } from "./errors.ts";

const SIGNATURES = {
  map: "intptr_t mmap(intptr_t, size_t, int, int, int, long)",
  copy: "intptr_t memcpy(intptr_t, intptr_t, size_t)",
  move: "intptr_t mremap(intptr_t, size_t, size_t, int, intptr_t)",
} as const;
const MAPS = "/proc/self/maps";
const READ_WRITE = 0x3;
const PRIVATE_ANONYMOUS = 0x22;
const MOVE_TO_FIXED = 0x3;

let library: NativeLibrary<keyof typeof SIGNATURES> | undefined;

/**
 * Replaces the mapping of a store's lock file by memory with the same address and content. Call it
 * right after the store is opened, before another thread uses it. Later calls do nothing.
 */
export function detachLockTable(storePath: string): void {
  if (!IS_LINUX) return;
  library ??= bindNative(SIGNATURES);
  if (library === undefined || !existsSync(MAPS)) return;
  const name = ` ${realPathOf(`${storePath}-lock`)}`;
  const line = readFileSync(MAPS, "utf8")
    .split("\n")
    .find((one) => one.endsWith(name));
  if (line === undefined) return;
  const [start = 0n, end = 0n] = line.split(/[- ]/, 2).map((hex) => BigInt(`0x${hex}`));
  const bytes = end - start;
  const { map, copy, move } = library.functions;
  const memory = map(0, bytes, READ_WRITE, PRIVATE_ANONYMOUS, -1, 0);
  if (Number(memory) !== -1) {
    copy(memory, start, bytes);
    if (BigInt(move(memory, bytes, bytes, MOVE_TO_FIXED, start)) === start) return;
  }
  throw new BackendFailed(`no memory for the lock table of ${storePath}`, "ENOMEM");
}
