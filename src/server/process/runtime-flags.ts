/** What a member asks of V8, beyond what any program gets. */
import { flushCompileCache } from "node:module";
import { getHeapStatistics, setFlagsFromString } from "node:v8";

/**
 * TurboFan is reserved for the hottest functions, and Maglev compiles the rest at a fifth of the
 * cost. With V8's threshold of 3 000 calls, TurboFan used a quarter of a new member's CPU time
 * (docs/design/runtime.md).
 */
const COMPILE_LESS = [
  "--invocation-count-for-turbofan=30000",
  // Four compiler threads would take the CPU from the main thread.
  "--concurrent-turbofan-max-threads=1",
];

const EXTERNAL_IN_LIMIT = "external-memory-accounted-in-global-limit";
/** Of the heap limit, which includes the young generation; see `watchExternalMemory`. */
const EXTERNAL_SHARE_MAX = 0.75;
const EXTERNAL_CHECK_MS = 1_000;

/**
 * Messages come and go in buffers outside the heap. V8 takes 8 MB more of them for a reason to go
 * through the whole heap, each second, where next to nothing is garbage (docs/design/runtime.md).
 */
const COLLECT_LESS = [
  `--${EXTERNAL_IN_LIMIT}`,
  // With V8's own factor of up to four, what may gather is more than a member has.
  "--heap-growing-percent=25",
];

/** V8 would allocate streams and calls in the old generation, which keeps their garbage alive. */
const NO_PRETENURING = "--no-allocation-site-pretenuring";

export const RUNTIME_FLAGS = [...COMPILE_LESS, ...COLLECT_LESS, NO_PRETENURING];

/**
 * Called when the member serves. The flags hold for the whole process, its threads included. Node
 * would write its compile cache only at a clean exit, which a member may never have.
 */
export function tuneRuntime(): void {
  for (const flag of RUNTIME_FLAGS) setFlagsFromString(flag);
  flushCompileCache();
  watchExternalMemory();
}

/**
 * V8 caps its global limit at twice the old generation's. The key index is external memory, and
 * once it nears that cap, every collection is a major one. So the accounting is switched off first.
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
 * The young heap that `bin/holdfast` asks for is meant for this thread, which has it by now. V8
 * would give it to each new one as well, whatever its `resourceLimits` say
 * (docs/design/runtime.md).
 */
export function letThreadsLimitTheirHeaps(): void {
  setFlagsFromString("--max-semi-space-size=0");
}
