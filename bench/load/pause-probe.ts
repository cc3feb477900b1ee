/**
 * Measures from outside how long a member does not respond, and optionally the latency of small
 * puts. It runs on a thread of its own, so that the load generator's work does not delay it.
 *
 * The probe is `GET /version`, which Holdfast's main thread answers without the store or Raft. A
 * pause is found up to one tick too short, since it may begin between two probes.
 */
import { once } from "node:events";
import { connect } from "node:net";
import { isMainThread, type MessagePort, parentPort, Worker } from "node:worker_threads";
import { emptyPutRequest, encodePutRequest, marshal } from "#wire";
import { LatencyHistogram } from "../histogram.ts";
import { callOnce, KV_PUT } from "./channel.ts";
import { Http2Channel } from "./http2-channel.ts";

const TICK_MS = 10;
const REQUEST = "GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n";

interface ProbeJob {
  readonly port: number;
  /** Whether each tick also sends a put of 64 bytes. */
  readonly hasPuts: boolean;
}

export interface ProbeResult {
  readonly pauseMs: number;
  readonly puts: number;
  readonly putP99Ms: number;
}

/** Times waits for a response, without the time in which the waiting thread itself did not run. */
export class WaitTimer {
  longestMs = 0;
  #waitedMs = 0;
  #lastMs: number | undefined;

  get isWaiting(): boolean {
    return this.#lastMs !== undefined;
  }

  start(nowMs: number): void {
    this.#waitedMs = 0;
    this.#lastMs = nowMs;
  }

  /** Call this at each tick. Whatever exceeds a tick and a half is the caller's own pause. */
  advance(nowMs: number): void {
    if (this.#lastMs === undefined) return;
    this.#waitedMs += Math.min(nowMs - this.#lastMs, 1.5 * TICK_MS);
    this.#lastMs = nowMs;
    this.longestMs = Math.max(this.longestMs, this.#waitedMs);
  }

  stop(nowMs: number): void {
    this.advance(nowMs);
    this.#lastMs = undefined;
  }
}

export class PauseProbe {
  readonly #worker = new Worker(new URL(import.meta.url));
  /** Rejects if the probe loses its connection or a put fails. */
  readonly failed: Promise<never> = new Promise((_, reject) => this.#worker.on("error", reject));

  constructor() {
    // Avoid an unhandled rejection between measurements. The next one reports the error.
    this.failed.catch(() => {});
  }

  /** Resolves when the probe is connected. */
  async start(job: ProbeJob): Promise<void> {
    await this.#ask(job);
  }

  async stop(): Promise<ProbeResult> {
    return (await this.#ask("stop")) as ProbeResult;
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }

  async #ask(message: ProbeJob | "stop"): Promise<unknown> {
    this.#worker.postMessage(message);
    const [answer] = await Promise.race([once(this.#worker, "message"), this.failed]);
    return answer;
  }
}

async function probe({ port, hasPuts }: ProbeJob, parent: MessagePort): Promise<ProbeResult> {
  const channel = await Http2Channel.connect(port);
  const socket = connect({ host: "127.0.0.1", port, noDelay: true });
  // The first request also sets up the connection and compiles its code, so it is not timed.
  socket.write(REQUEST);
  await once(socket, "data");
  const timer = new WaitTimer();
  socket.on("data", () => timer.stop(performance.now()));
  socket.on("end", () => socket.destroy(new Error("the member closed the probe's connection")));
  const value = Buffer.alloc(64, "v");
  const request = marshal(encodePutRequest, { ...emptyPutRequest(), key: "modest", value });
  const latencies = new LatencyHistogram();
  const puts: Promise<void>[] = [];
  const ticks = setInterval(() => {
    const nowMs = performance.now();
    if (timer.isWaiting) timer.advance(nowMs);
    else {
      socket.write(REQUEST);
      timer.start(nowMs);
    }
    if (!hasPuts) return;
    const put = callOnce(channel, KV_PUT, request);
    puts.push(put.then(() => latencies.record(performance.now() - nowMs)));
  }, TICK_MS);
  parent.postMessage("started");
  await once(parent, "message");
  clearInterval(ticks);
  await Promise.all(puts);
  socket.destroy();
  channel.close();
  return { pauseMs: timer.longestMs, puts: puts.length, putP99Ms: latencies.percentileMs(0.99) };
}

if (!isMainThread && parentPort !== null) {
  for (;;) {
    const [job] = (await once(parentPort, "message")) as [ProbeJob];
    parentPort.postMessage(await probe(job, parentPort));
  }
}
