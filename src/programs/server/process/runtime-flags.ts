/** V8 tuning for the server process. */
import { getHeapStatistics, setFlagsFromString } from "node:v8";

/**
 * Raises the threshold for TurboFan, so that it compiles only the hottest functions. Maglev
 * compiles the rest at a fifth of the cost. With V8's default of 3 000 calls, TurboFan used a
 * quarter of a new member's CPU time. The price is that a saturated member is slower in its first
 * minute.
 */
const COMPILE_LESS = ["--invocation-count-for-turbofan=30000"];

const EXTERNAL_IN_LIMIT = "external-memory-accounted-in-global-limit";
/** Above this fraction of V8's heap limit, external memory stops counting toward that limit. */
const EXTERNAL_SHARE_MAX = 0.75;
const EXTERNAL_CHECK_MS = 1_000;

/**
 * Flags that make major GCs less frequent. Messages use short-lived buffers outside the heap. By
 * default V8 starts a major GC for every 8 MB of them, about once a second, and finds almost no
 * garbage.
 */
const COLLECT_LESS = [
  `--${EXTERNAL_IN_LIMIT}`,
  // Let the heap grow by only 25% between major GCs. By default V8 lets it grow up to fourfold, and
  // the garbage would exceed a member's memory budget.
  "--heap-growing-percent=25",
];

export const RUNTIME_FLAGS = [...COMPILE_LESS, ...COLLECT_LESS];

/** Sets the V8 flags, for all threads of the process. Called once the member serves clients. */
export function tuneRuntime(): void {
  for (const flag of RUNTIME_FLAGS) setFlagsFromString(flag);
  watchExternalMemory();
}

/**
 * Watches external memory (such as a large key index), and tells V8 to stop counting it once it
 * grows too large. V8 limits heap plus external memory to twice the old generation's limit. Near
 * that combined limit, every GC is a major GC.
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
 * Resets the young generation size that `bin/holdfast` set for the main thread. Otherwise V8 would
 * apply that size to every worker, and ignore the worker's `resourceLimits`.
 */
export function enableWorkerHeapLimits(): void {
  setFlagsFromString("--max-semi-space-size=0");
  setFlagsFromString("--min-semi-space-size=0");
}
