/** Measures this process's memory use, and returns unused memory to the operating system. */
import { existsSync, openSync, readSync } from "node:fs";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { errorText } from "#base";
import type { Logger, ProcessMemory } from "#io";
import { IS_LINUX } from "#native";
import { call } from "../system/libc.ts";
import type { YoungMemory } from "./free-young-buffers.ts";
import type { TrimmableMemory } from "./trim-memory.ts";

const STATUS = "/proc/self/status";
/**
 * Matches the sizes of anonymous memory and of page tables in /proc's status file. Page tables
 * matter because the memory-mapped store needs 2 MB of them for each GB that is read.
 */
const USED = /^(?:RssAnon|VmPTE):\s+(\d+) kB$/gm;

/**
 * The process's status file in /proc. It stays open, so that memory can be measured even when the
 * process has run out of file descriptors.
 */
let status: { readonly descriptor: number; readonly buffer: Buffer } | undefined;
type Collector = (options?: typeof SHRINKING | typeof MINOR) => void;
/** Options for a much slower garbage collection that also frees V8's empty heap pages. */
const SHRINKING = { type: "major", execution: "sync", flavor: "last-resort" };
const MINOR = { type: "minor" };
let collectGarbage: Collector | undefined;

export function openProcessMemory(logger: Logger): ProcessMemory & TrimmableMemory {
  if (IS_LINUX && status === undefined && existsSync(STATUS)) {
    status = { descriptor: openSync(STATUS, "r"), buffer: Buffer.alloc(16 * 1024) };
  }
  let canTrim = true;
  const trim = (): void => {
    try {
      // Without a trim, malloc keeps freed buffers, and they still count against the memory limit.
      if (canTrim) call("malloc_trim", 0);
    } catch (error) {
      canTrim = false;
      logger.warn("cannot return free memory to the system", { error: errorText(error) });
    }
  };
  /** The largest size of the heap since it was last shrunk. */
  let heapBytesMax = 0;
  const heapBytes = (): number => getHeapStatistics().total_physical_size;
  const reclaim = (targetBytes: number): void => {
    collectGarbage ??= exposeCollector();
    heapBytesMax = Math.max(heapBytesMax, heapBytes());
    collectGarbage();
    trim();
    const excessBytes = usedBytes() - targetBytes;
    if (excessBytes < 0 || excessBytes >= heapBytesMax - heapBytes()) return;
    heapBytesMax = 0;
    collectGarbage(SHRINKING);
    trim();
  };
  return { usedBytes, reclaim, trim };
}

export const youngMemory: YoungMemory = {
  bufferBytes: () => getHeapStatistics().external_memory,
  collectYoung: () => (collectGarbage ??= exposeCollector())(MINOR),
};

function usedBytes(): number {
  let bytes = 0;
  if (status !== undefined) {
    const { descriptor, buffer } = status;
    const text = buffer.latin1Slice(0, readSync(descriptor, buffer, 0, buffer.length, 0));
    for (const [, kiB] of text.matchAll(USED)) bytes += Number(kiB) * 1024;
  }
  if (bytes > 0) return bytes;
  // Fall back to V8's figures if /proc is unavailable. RSS would include the mapped store.
  const { heapTotal, external } = process.memoryUsage();
  return heapTotal + external;
}

function exposeCollector(): Collector {
  // Make V8 free dead buffers before a collection returns, instead of later on another thread.
  setFlagsFromString("--no-concurrent-array-buffer-sweeping");
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as Collector;
}
