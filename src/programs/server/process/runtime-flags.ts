/** V8 tuning for the server process. */
import { getHeapStatistics, setFlagsFromString } from "node:v8";

/**
 * TurboFan is reserved for the hottest functions, and Maglev compiles the rest at a fifth of the
 * cost. With V8's threshold of 3 000 calls, TurboFan used a quarter of a new member's CPU time. A
 * saturated member is slower in its first minute, and as fast afterwards.
 */
const COMPILE_LESS = ["--invocation-count-for-turbofan=30000"];

const EXTERNAL_IN_LIMIT = "external-memory-accounted-in-global-limit";
/** Above this fraction of V8's heap limit, external memory stops counting toward that limit. */
const EXTERNAL_SHARE_MAX = 0.75;
const EXTERNAL_CHECK_MS = 1_000;

/**
 * Messages use short-lived buffers outside the heap. By default V8 starts a major GC for every 8 MB
 * of them, about once a second, and finds almost no garbage.
 */
const COLLECT_LESS = [
  `--${EXTERNAL_IN_LIMIT}`,
  // V8's default factor of up to four would let garbage exceed a member's memory budget.
  "--heap-growing-percent=25",
];

/**
 * Once the heap exists, this only sets the amount of new buffers that starts a minor GC: about 8 MB
 * instead of 128. Dead buffers are then freed before they add up to a major GC. The V8 of Node.js
 * 26 has no such flag, and would print a warning.
 */
const FREE_BUFFERS_EARLY = process.versions.node.startsWith("24.")
  ? ["--scavenger-max-new-space-capacity-mb=2"]
  : [];

export const RUNTIME_FLAGS = [...COMPILE_LESS, ...COLLECT_LESS, ...FREE_BUFFERS_EARLY];

/** Called when the member serves. The flags hold for the whole process, its threads included. */
export function tuneRuntime(): void {
  for (const flag of RUNTIME_FLAGS) setFlagsFromString(flag);
  watchExternalMemory();
}

/**
 * V8 limits heap plus external memory to twice the old generation's limit. The key index is
 * external, and near that limit every GC is a major one. So stop counting external memory earlier.
 */
function watchExternalMemory(): void {
  const isOutgrown = (): boolean => {
    const { external_memory: externalBytes, heap_size_limit: limitBytes } = getHeapStatistics();
    return externalBytes > EXTERNAL_SHARE_MAX * limitBytes;
  };
  const check = (): void => {
    if (isOutgrown()) setFlagsFromString(`--no-${EXTERNAL_IN_LIMIT}`);
    else setTimeout(check, EXTERNAL_CHECK_MS).unref();
  };
  check();
}

/**
 * The young generation size set by `bin/holdfast` is meant for the main thread only. Reset it, or
 * V8 would apply it to every worker, ignoring `resourceLimits`.
 */
export function enableWorkerHeapLimits(): void {
  setFlagsFromString("--max-semi-space-size=0");
  setFlagsFromString("--min-semi-space-size=0");
}
