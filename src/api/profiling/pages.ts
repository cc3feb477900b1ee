/** The pages below /debug/pprof/ (HT-09). The caller must have checked that the client is root. */
import { getHeapStatistics } from "node:v8";
import { humanBytes } from "#base";
import { type HttpRequest, type HttpResponse, plainResponse, type Timers } from "#io";
import { profileCpu } from "./cpu-profile.ts";
import { heapSampler } from "./heap-sampler.ts";
import { encodePprof, type SampledProfile } from "./pprof.ts";

const PREFIX = "/debug/pprof/";
const GO_ONLY = ["block", "goroutine", "mutex", "symbol", "threadcreate", "trace"];

const INDEX = `Profiles of the main thread, for "go tool pprof":

profile?seconds=30  Where it spends its time
heap                The live objects on its heap, by the function that allocated them
allocs?seconds=5    All that it allocates in that time. Restarts the sampling for heap.
cmdline             The command line

Only Go programs have: ${GO_ONLY.join(", ")}
`;

interface Kind {
  /**
   * The default and maximum duration; absent for a point-in-time profile. There is a maximum
   * because V8 keeps every sample in memory.
   */
  readonly seconds?: { readonly usual: number; readonly max: number };
  /** Estimates how long the member pauses while V8 walks the whole heap for this profile. */
  readonly pauseMs: (heapMiB: number) => number;
  readonly take: (wait: () => Promise<void>) => Promise<SampledProfile>;
}

const listCodeMs = (heapMiB: number): number => 75 + 2 * heapMiB;
const collectGarbageMs = (heapMiB: number): number => 20 + heapMiB / 2;

const KINDS: ReadonlyMap<string, Kind> = new Map([
  ["profile", { seconds: { usual: 30, max: 300 }, pauseMs: listCodeMs, take: profileCpu }],
  ["heap", { pauseMs: collectGarbageMs, take: () => heapSampler.inUse() }],
  [
    "allocs",
    {
      seconds: { usual: 5, max: 30 },
      pauseMs: collectGarbageMs,
      take: (wait) => heapSampler.allocations(wait),
    },
  ],
]);

/**
 * The samplers in use, which all members of a process share. `heap` and `allocs` use the same
 * sampler.
 */
const busy = new Set<"CPU" | "heap">();

/** Ends a request with this status and text. */
class Refusal extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export interface ProfileOptions {
  readonly timers: Timers;
  /** A profile that may pause the member for longer is taken only with `force=1`. */
  readonly pauseMsMax: number;
}

export class ProfilePages {
  readonly #options: ProfileOptions;
  /** One function for each running profile, which aborts it. */
  readonly #aborts = new Set<(refusal: Refusal) => void>();
  #isClosed = false;

  /** Starts to sample the heap, until `close`. */
  static async open(options: ProfileOptions): Promise<ProfilePages> {
    await heapSampler.acquire();
    return new ProfilePages(options);
  }

  private constructor(options: ProfileOptions) {
    this.#options = options;
  }

  readonly answer = async (request: HttpRequest): Promise<HttpResponse> => {
    try {
      return await this.#page(request.path.slice(PREFIX.length), request);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      const response = plainResponse(error.status, `${error.message}\n`);
      // pprof shows the text of an error only with this header.
      return { ...response, headers: { ...response.headers, "x-go-pprof": "1" } };
    }
  };

  /** Stops profiling. Requests for profiles that are still running fail with status 503. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const abort of this.#aborts) abort(stopping());
    heapSampler.release();
  }

  async #page(name: string, request: HttpRequest): Promise<HttpResponse> {
    if (name === "") return plainResponse(200, INDEX);
    if (name === "cmdline") return plainResponse(200, process.argv.join("\0"));
    if (GO_ONLY.includes(name)) {
      throw new Refusal(501, `only Go programs have "${name}"; use profile, heap or allocs`);
    }
    const kind = KINDS.get(name);
    if (kind === undefined) throw new Refusal(404, `unknown profile; ${PREFIX} lists them`);
    const { query } = request;
    if ((query.get("debug") ?? "0") !== "0") {
      throw new Refusal(400, 'debug: there is no text format; use "go tool pprof -text"');
    }
    const seconds = secondsOf(kind, query.get("seconds"));
    if (this.#isClosed) throw stopping();
    if (query.get("force") !== "1") this.#checkPause(kind);
    const sampler = name === "profile" ? "CPU" : "heap";
    if (busy.has(sampler)) {
      throw new Refusal(409, `a ${sampler} profile is being taken; try again when it has ended`);
    }
    busy.add(sampler);
    try {
      const profile = await kind.take(() => this.#wait(seconds, request));
      const body = await encodePprof(profile, this.#options.timers);
      const headers = {
        "content-type": "application/octet-stream",
        "content-disposition": `attachment; filename="${name}"`,
      };
      return { status: 200, headers, body };
    } finally {
      busy.delete(sampler);
    }
  }

  #checkPause(kind: Kind): void {
    const bytes = getHeapStatistics().used_heap_size;
    const pauseMs = Math.ceil(kind.pauseMs(bytes / 2 ** 20));
    if (pauseMs <= this.#options.pauseMsMax) return;
    throw new Refusal(
      503,
      `with a heap of ${humanBytes(bytes)}, this profile may pause the member for ${pauseMs} ms, ` +
        "which risks an election; add force=1 to take it anyway, if possible on a follower",
    );
  }

  async #wait(seconds: number, request: HttpRequest): Promise<void> {
    if (this.#isClosed) throw stopping();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const timer = this.#options.timers.after(seconds * 1_000, resolve);
    this.#aborts.add(reject);
    request.onGone(() => reject(new Refusal(400, "the client has closed its connection")));
    try {
      await promise;
    } finally {
      timer.cancel();
      this.#aborts.delete(reject);
    }
  }
}

function stopping(): Refusal {
  return new Refusal(503, "the member is stopping");
}

function secondsOf({ seconds }: Kind, text: string | null): number {
  if (text === null) return seconds?.usual ?? 0;
  if (seconds === undefined) {
    throw new Refusal(400, 'seconds: compare two heap profiles with "go tool pprof -diff_base"');
  }
  const value = /^\d+$/.test(text) ? Number(text) : 0;
  if (value >= 1 && value <= seconds.max) return value;
  throw new Refusal(400, `seconds: use a whole number from 1 to ${seconds.max}`);
}
