/** Grows the store of one member in steps, and measures requests, memory and restarts at each. */
import { type Figures, type OperationName, type RequestCounts, VALUE_BYTES } from "./cases.ts";
import { GeneratorProcess } from "./generator-process.ts";
import type { Job } from "./load/jobs.ts";
import { type Memory, readCpuMicros, readMemory } from "./process-stats.ts";
import { type RunningServer, ServerHome, type ServerProgram } from "./targets.ts";

/** The timeout for starting or stopping a large store on a busy machine. */
const WAIT_SECONDS = 600;
const READY_RETRY_MS = 20;
const PUTS = { clients: 100, connections: 10, counts: { warmup: 40_000, measured: 40_000 } };
const PAGES = { clients: 1, connections: 1, counts: { warmup: 300, measured: 500 } };

/** From the start of the process to the first linearizable read. */
interface StartCosts {
  readonly cpuSeconds: number;
  readonly wallSeconds: number;
}

export interface KeyCosts {
  readonly keys: number;
  readonly putMicros: number;
  readonly pageMicros: number;
  /**
   * Measured after a restart and the puts, before paged reads map much of the store into memory.
   */
  readonly memory: Memory;
  readonly afterStop: StartCosts;
  readonly afterKill: StartCosts;
}

/** `keyCounts` must be in ascending order. */
export async function measureKeyCurve(
  program: ServerProgram,
  keyCounts: readonly number[],
  directory: string | undefined,
): Promise<KeyCosts[]> {
  const home = await ServerHome.make(program, directory);
  const generator = new GeneratorProcess();
  try {
    const store = new GrowingStore(home, generator, await home.start());
    await store.ready();
    const curve: KeyCosts[] = [];
    for (const keys of keyCounts) curve.push(await store.measureAt(keys));
    return curve;
  } finally {
    generator.stop();
    await home.remove();
  }
}

class GrowingStore {
  readonly #home: ServerHome;
  readonly #generator: GeneratorProcess;
  #server: RunningServer;
  #keys = 0;

  constructor(home: ServerHome, generator: GeneratorProcess, server: RunningServer) {
    this.#home = home;
    this.#generator = generator;
    this.#server = server;
  }

  async ready(): Promise<StartCosts> {
    const { port, pid, startedNs } = this.#server;
    const { restartMs = Number.NaN } = await this.#ask({
      kind: "await-ready",
      port,
      startedNs: String(startedNs),
      timeoutSeconds: WAIT_SECONDS,
      retryMs: READY_RETRY_MS,
    });
    return { cpuSeconds: readCpuMicros(pid) / 1e6, wallSeconds: restartMs / 1000 };
  }

  async measureAt(keys: number): Promise<KeyCosts> {
    await this.#ask({
      kind: "preload",
      port: this.#server.port,
      firstKey: this.#keys,
      keys: keys - this.#keys,
      valueBytes: VALUE_BYTES,
      order: "shuffled",
    });
    this.#keys = keys;
    // Kill the server right after the load, when it has the most to recover.
    await this.#server.kill();
    const afterKill = await this.#start();
    await this.#server.stop(WAIT_SECONDS * 1000);
    const afterStop = await this.#start();
    const putMicros = await this.#cpuPerRequest("update", PUTS);
    const memory = readMemory(this.#server.pid);
    const pageMicros = await this.#cpuPerRequest("page", PAGES);
    return { keys, putMicros, pageMicros, memory, afterStop, afterKill };
  }

  async #start(): Promise<StartCosts> {
    this.#server = await this.#home.start();
    return await this.ready();
  }

  async #cpuPerRequest(
    operation: OperationName,
    load: { clients: number; connections: number; counts: RequestCounts },
  ): Promise<number> {
    const { port, pid } = this.#server;
    const { cpu = Number.NaN, failed } = await this.#ask({
      kind: "requests",
      port,
      ports: [port],
      operation,
      ...load,
      preloadKeys: this.#keys,
      warmupSeconds: 0,
      seconds: 0,
      rate: 0,
      serverPids: [pid],
      seed: this.#keys,
    });
    if (failed !== 0) throw new Error(`${failed} ${operation} requests failed`);
    return cpu;
  }

  #ask(job: Job): Promise<Figures> {
    return Promise.race([this.#generator.ask(job), this.#server.ended]);
  }
}
