/** Polls a starting server until it responds. */
import { emptyRangeRequest, encodeRangeRequest, marshal } from "#wire";
import type { Figures } from "../cases.ts";
import { callOnce, KV_RANGE } from "./channel.ts";
import { Http2Channel } from "./http2-channel.ts";
import type { AwaitReadyJob } from "./jobs.ts";

const RETRY_MS = 2;
/** The timeout of one attempt, since a server without a leader may block a read. */
const ATTEMPT_MS = 250;

export async function awaitReady(job: AwaitReadyJob): Promise<Figures> {
  const request = marshal(encodeRangeRequest, { ...emptyRangeRequest(), key: "ready?" });
  const deadlineMs = performance.now() + job.timeoutSeconds * 1000;
  for (;;) {
    if (await attempt(job.port, request)) {
      const elapsedNs = process.hrtime.bigint() - BigInt(job.startedNs);
      return { restartMs: Number(elapsedNs) / 1e6 };
    }
    if (performance.now() > deadlineMs) {
      throw new Error(`no linearizable range succeeded within ${job.timeoutSeconds} s`);
    }
    await pause(job.retryMs ?? RETRY_MS);
  }
}

async function attempt(port: number, request: Buffer): Promise<boolean> {
  const channel = await Http2Channel.connect(port).catch(() => undefined);
  if (channel === undefined) return false;
  try {
    // A server that is replaying its log may block the read, so time out and let the caller retry.
    return await Promise.race([
      callOnce(channel, KV_RANGE, request).then(
        () => true,
        () => false,
      ),
      pause(ATTEMPT_MS).then(() => false),
    ]);
  } finally {
    channel.close();
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}
