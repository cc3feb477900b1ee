/** Many callers that each list all preloaded keys again and again, and discard the responses. */
import { emptyRangeRequest, encodeRangeRequest, marshal } from "#wire";
import type { Figures } from "../cases.ts";
import { type CallHandler, KV_RANGE } from "./channel.ts";
import type { ListFloodJob } from "./jobs.ts";
import { orderedKey } from "./keys.ts";
import { pause } from "./ready.ts";
import { connectAll } from "./requests.ts";

/** Throughput is in megabytes received per second, since few lists end within a short run. */
export async function runListFlood(job: ListFloodJob): Promise<Figures> {
  const channels = await connectAll(job.ports, job.connections);
  const range = { key: orderedKey(0), rangeEnd: orderedKey(job.keys) };
  const request = marshal(encodeRangeRequest, { ...emptyRangeRequest(), ...range });
  let isOver = false;
  let failed = 0;
  for (const channel of channels) {
    const caller: CallHandler = {
      discards: true,
      onMessage() {},
      onEnd(code) {
        if (isOver) return;
        if (code === 0) channel.unary(KV_RANGE, request, caller);
        else failed += 1;
      },
    };
    // Start over the whole warm-up, or all callers would be in the same phase of their lists.
    const callers = job.clients / job.connections;
    for (let count = 0; count < callers; count += 1) {
      setTimeout(() => caller.onEnd(0, ""), (count / callers) * job.warmupSeconds * 1000);
    }
  }
  const received = (): number => channels.reduce((sum, channel) => sum + channel.receivedBytes, 0);
  await pause(job.warmupSeconds * 1000);
  const [startMs, before] = [performance.now(), received()];
  await pause(job.seconds * 1000);
  const throughput = (received() - before) / 1000 / (performance.now() - startMs);
  isOver = true;
  for (const channel of channels) channel.close();
  return { throughput, failed };
}
