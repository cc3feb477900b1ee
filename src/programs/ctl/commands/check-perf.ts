/** `check perf` (CT-25): checks throughput and latency under a fixed write rate. */
import { errorLines, LOAD_FLAGS, LoadClients, loadOf, untilInterrupted } from "../check-load.ts";
import { CliExit, durationFlag, Exit, textFlag, ProgressReporter } from "#cli";
import { holdingTimers } from "#host";
import { sleep } from "#io";
import type { Command } from "../command.ts";
import { type LoadResult, runLoad } from "../load.ts";

const MODELS = {
  s: { perSecond: 150, clients: 50 },
  m: { perSecond: 1_000, clients: 200 },
  l: { perSecond: 8_000, clients: 500 },
  xl: { perSecond: 15_000, clients: 1_000 },
};
const KEY_BYTES = 256;
const VALUE_BYTES = 1_024;
const THROUGHPUT_SHARE_MIN = 0.9;
const SLOWEST_SECONDS_MAX = 0.5;
const STDDEV_SECONDS_MAX = 0.1;

export const checkPerf: Command = {
  usage: "[options]",
  description:
    "Writes 256-byte keys with 1 KiB values under --prefix at 150 (s), 1,000 (m), 8,000 (l) or\n" +
    "15,000 (xl) per second, then deletes them. Passes if it reaches 90% of the rate, no\n" +
    "request takes over 0.5 s, and the standard deviation of latency is at most 0.1 s. Exits\n" +
    "with 1 otherwise.",
  examples: [
    { line: "etcdctl check perf", says: "run the small load for a minute" },
    {
      line: "etcdctl check perf --load=m --duration=10s",
      says: "run a larger load for a shorter time",
    },
  ],
  flags: [
    ...LOAD_FLAGS,
    durationFlag("duration", "1m", "how long to run the load"),
    textFlag("prefix", "/etcdctl-check-perf/", "prefix of the test keys"),
  ],
  run: async (context, _, flags) => {
    const model = loadOf(flags, MODELS);
    const durationMsMax = flags.durationMs("duration");
    const clients = await LoadClients.open(context, flags, model.clients);
    const interrupt = untilInterrupted(context);
    const now = (): number => performance.now();
    const begin = now();
    const total = Math.ceil(durationMsMax / 1000);
    const bar = new ProgressReporter(context.io, { what: "seconds", total, unit: "things", now });
    const value = Buffer.alloc(VALUE_BYTES);
    try {
      const result = await runLoad({
        workers: model.clients,
        perSecondMax: model.perSecond,
        countMax: Number.POSITIVE_INFINITY,
        durationMsMax,
        signal: interrupt.signal,
        now,
        sleep: (ms) => sleep(holdingTimers, ms),
        put: (worker) => clients.put(worker, KEY_BYTES, value),
        onDone: () => bar.show(Math.floor((now() - begin) / 1000)),
      });
      bar.end();
      await clients.cleanUp(context, flags);
      if (interrupt.signal.aborted) throw new CliExit(Exit.INTERRUPTED);
      const { text, hasPassed } = assessLoad(result, model.perSecond);
      context.out(text);
      if (!hasPassed) throw new CliExit(Exit.ERROR);
    } finally {
      interrupt.end();
      bar.end();
      clients.close();
    }
  },
};

export function assessLoad(
  result: LoadResult,
  perSecondMax: number,
): { readonly text: string; readonly hasPassed: boolean } {
  const { perSecond, slowestSeconds, stddevSeconds, errors } = result;
  const rate = Math.floor(perSecond) + 1;
  const isFast = perSecond / perSecondMax > THROUGHPUT_SHARE_MIN;
  const isLatencyOk = slowestSeconds <= SLOWEST_SECONDS_MAX;
  const isSteady = stddevSeconds <= STDDEV_SECONDS_MAX;
  const hasPassed = errors.size === 0 && isFast && isLatencyOk && isSteady;
  const slowest = slowestSeconds.toFixed(6);
  const stddev = stddevSeconds.toFixed(6);
  const text = [
    isFast ? `PASS: Throughput is ${rate} writes/s` : `FAIL: Throughput too low: ${rate} writes/s`,
    isLatencyOk
      ? `PASS: Slowest request took ${slowest}s`
      : `Slowest request took too long: ${slowest}s`,
    isSteady ? `PASS: Stddev is ${stddev}s` : `Stddev too high: ${stddev}s`,
    hasPassed ? "PASS" : "FAIL",
    "",
  ].join("\n");
  return { text: errorLines(errors) + text, hasPassed };
}
