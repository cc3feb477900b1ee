/**
 * Samples allocations on the main thread's V8 heap. V8 allows one heap sampler per thread, so all
 * members in a process share it.
 */
import type { HeapProfiler } from "node:inspector";
import { Session } from "node:inspector/promises";
import type { ProfileSample, SampledProfile, Stack } from "./pprof.ts";

/** One allocation is sampled for this many bytes on average, as in Go. */
const PERIOD_BYTES = 512 * 1024;

class HeapSampler {
  #session: Session | undefined = undefined;
  #users = 0;
  #startMs = 0;

  /** Starts sampling live objects. Sampling stops when every `acquire` has had its `release`. */
  async acquire(): Promise<void> {
    this.#users += 1;
    if (this.#users === 1) await this.#restart(false);
  }

  release(): void {
    this.#users -= 1;
    if (this.#users === 0) this.#stop();
  }

  /** The sampled objects that are still alive. V8 runs a full garbage collection to find them. */
  inUse(): Promise<SampledProfile> {
    return this.#read("inuse_space");
  }

  /**
   * Profiles all allocations until `wait` settles, including objects that are collected meanwhile.
   * This mode is temporary, because samples of dead objects pile up. It restarts the sampler, so
   * `inUse` no longer reports objects that were allocated earlier.
   */
  async allocations(wait: () => Promise<void>): Promise<SampledProfile> {
    try {
      await this.#restart(true);
      await wait();
      return await this.#read("alloc_space");
    } finally {
      if (this.#users > 0) await this.#restart(false);
      else this.#stop();
    }
  }

  async #restart(keepsDead: boolean): Promise<void> {
    this.#stop();
    this.#session = new Session();
    this.#session.connect();
    this.#startMs = Date.now();
    const options = {
      samplingInterval: PERIOD_BYTES,
      includeObjectsCollectedByMajorGC: keepsDead,
      includeObjectsCollectedByMinorGC: keepsDead,
    };
    await this.#session.post("HeapProfiler.startSampling", options);
  }

  /** Ends the inspector session, which makes V8 stop the sampler and free its samples. */
  #stop(): void {
    this.#session?.disconnect();
    this.#session = undefined;
  }

  async #read(type: string): Promise<SampledProfile> {
    if (this.#session === undefined) throw new Error("the heap sampler is not running");
    const { profile } = await this.#session.post("HeapProfiler.getSamplingProfile");
    return {
      types: [[type, "bytes"]],
      periodType: ["space", "bytes"],
      period: PERIOD_BYTES,
      startMs: this.#startMs,
      durationMs: Date.now() - this.#startMs,
      samples: heapSamplesOf(profile),
    };
  }
}

export const heapSampler = new HeapSampler();

/**
 * Converts V8's heap profile to samples. The sizes need no scaling, because V8 has already
 * extrapolated them from the sampled objects to all objects.
 */
function* heapSamplesOf({ head }: HeapProfiler.SamplingHeapProfile): Generator<ProfileSample> {
  const open = head.children.map((node) => ({ node, caller: undefined as Stack | undefined }));
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const { callFrame: frame, selfSize, children } = next.node;
    const stack = { frame, caller: next.caller };
    for (const node of children) open.push({ node, caller: stack });
    if (selfSize > 0) yield { stack, values: [selfSize] };
  }
}
