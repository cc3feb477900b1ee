/** What a member asks of V8, beyond what any program gets. */
import { setFlagsFromString } from "node:v8";

/**
 * Hot functions are compiled after less than half of the calls that V8 usually waits for
 * (docs/design/runtime.md). A put runs through the same few hundred functions on each member: what
 * they do is clear early, and a client alone would wait minutes for them to become fast.
 */
const COMPILE_SOONER = [
  "--invocation-count-for-feedback-allocation=2",
  "--baseline-batch-compilation-threshold=1024",
  "--invocation-count-for-maglev=100",
  "--invocation-count-for-turbofan=1200",
  "--minimum-invocations-after-ic-update=100",
  "--max-inlined-bytecode-size-cumulative=2500",
  // By default four threads of each member compile, and take the processors from those who serve.
  "--concurrent-turbofan-max-threads=1",
];

/**
 * Messages come and go in buffers outside the heap. V8 takes 8 MB more of them for a reason to go
 * through the whole heap, each second, where next to nothing is garbage (docs/design/runtime.md).
 */
const COLLECT_LESS = [
  "--external-memory-accounted-in-global-limit",
  // With V8's own factor of up to four, what may gather is more than a member has.
  "--heap-growing-percent=25",
];

export const RUNTIME_FLAGS = [...COMPILE_SOONER, ...COLLECT_LESS];

/**
 * For the whole process, its threads included. Called when the member serves, not at its start:
 * what runs once there is not worth compiling.
 */
export function setRuntimeFlags(): void {
  for (const flag of RUNTIME_FLAGS) setFlagsFromString(flag);
}

/**
 * The young heap that `bin/holdfast` asks for is meant for this thread, which has it by now. V8
 * would give it to each new one as well, whatever its `resourceLimits` say
 * (docs/design/runtime.md).
 */
export function letThreadsLimitTheirHeaps(): void {
  setFlagsFromString("--max-semi-space-size=0");
}
