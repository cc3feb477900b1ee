/** Samples the main thread's stack with V8's profiler. The inspector session opens no port. */
import type { Profiler } from "node:inspector";
import { Session } from "node:inspector/promises";
import type { ProfileSample, SampledProfile, Stack } from "./pprof.ts";

/** 100 samples a second, as in Go. */
const PERIOD_MICROSECONDS = 10_000;

/** Samples until `wait` settles. Rejects if `wait` rejects. */
export async function profileCpu(wait: () => Promise<void>): Promise<SampledProfile> {
  const session = new Session();
  session.connect();
  try {
    await session.post("Profiler.enable");
    await session.post("Profiler.setSamplingInterval", { interval: PERIOD_MICROSECONDS });
    await session.post("Profiler.start");
    const startMs = Date.now();
    await wait();
    const durationMs = Date.now() - startMs;
    const { profile } = await session.post("Profiler.stop");
    const cpu = ["cpu", "nanoseconds"] as const;
    return {
      types: [["samples", "count"], cpu],
      periodType: cpu,
      period: PERIOD_MICROSECONDS * 1_000,
      startMs,
      durationMs,
      samples: cpuSamplesOf(profile),
    };
  } finally {
    // Disconnecting also stops the profiler, if an error left it running.
    session.disconnect();
  }
}

/** Sums V8's samples into one sample per stack, omitting those taken while the thread was idle. */
export function* cpuSamplesOf({ nodes, samples = [], timeDeltas = [] }: Profiler.Profile) {
  const totals = new Map<number, { count: number; microseconds: number }>();
  // Skip the first sample, which measures the profiler's own startup.
  for (let at = 1; at < samples.length; at += 1) {
    const id = samples[at] as number;
    const total = totals.get(id) ?? { count: 0, microseconds: 0 };
    total.count += 1;
    total.microseconds += Math.max(timeDeltas[at] ?? 0, 0);
    totals.set(id, total);
  }
  // V8 lists each node before its children. The first node is the root, which is not a function.
  const callers = new Map<number, Stack>();
  for (const { id, callFrame: frame, children = [] } of nodes.slice(1)) {
    const stack = { frame, caller: callers.get(id) };
    for (const child of children) callers.set(child, stack);
    const total = totals.get(id);
    if (total === undefined || frame.functionName === "(idle)") continue;
    yield { stack, values: [total.count, total.microseconds * 1_000] } satisfies ProfileSample;
  }
}
