/**
 * The modest client of the overload benchmark: small puts at a fixed rate, whether or not earlier
 * ones were answered. It sleeps between them, so that it competes for no CPU.
 */
import { emptyPutRequest, encodePutRequest, marshal } from "#wire";
import type { Figures } from "../cases.ts";
import { LatencyHistogram } from "../histogram.ts";
import { callOnce, KV_PUT } from "./channel.ts";
import { Http2Channel } from "./http2-channel.ts";
import type { SteadyPutsJob } from "./jobs.ts";
import { pause } from "./ready.ts";

export async function runSteadyPuts(job: SteadyPutsJob): Promise<Figures> {
  const channel = await Http2Channel.connect(job.port);
  const value = Buffer.alloc(64, "v");
  const request = marshal(encodePutRequest, { ...emptyPutRequest(), key: "modest", value });
  const histogram = new LatencyHistogram();
  let failed = 0;
  const put = async (isMeasured: boolean): Promise<void> => {
    const sentMs = performance.now();
    await callOnce(channel, KV_PUT, request).catch(() => void (failed += 1));
    if (isMeasured) histogram.record(performance.now() - sentMs);
  };
  const puts: Promise<void>[] = [];
  const startMs = performance.now();
  for (let count = 0; count < (job.warmupSeconds + job.seconds) * job.rate; count += 1) {
    await pause(Math.max(0, startMs + (count * 1000) / job.rate - performance.now()));
    puts.push(put(count >= job.warmupSeconds * job.rate));
  }
  await Promise.all(puts);
  channel.close();
  return { p50: histogram.percentileMs(0.5), p99: histogram.percentileMs(0.99), failed };
}
