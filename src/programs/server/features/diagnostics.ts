/** Sets up profiling (--enable-pprof) and tracing (--enable-distributed-tracing), if enabled. */
import { errorText } from "#base";
import { bypassesProxy, systemClock, systemTimers } from "#host";
import type { HttpHandler } from "#io";
import { counter, type MetricSource } from "#prometheus";
import { failing } from "#runbook";
import type { Tracing } from "#tracing";
import type { Feature, Prepared } from "../parts/feature.ts";
import type { Running, Starting } from "../parts/needs.ts";

export async function prepareProfiles(
  starting: Starting,
): Promise<Prepared<Running, HttpHandler> | undefined> {
  const { config, logger } = starting;
  if (!config.flags["enable-pprof"]) return undefined;
  const pauseMsMax = config.flags["election-timeout"] / 2;
  try {
    const { ProfilePages } = await import("#profiling");
    const pages = await ProfilePages.open({ timers: systemTimers, pauseMsMax });
    logger.info("pprof is enabled", { path: "/debug/pprof" });
    const close = { stage: "serving", run: () => pages.close() } as const;
    const feature = { service: pages.answer, close, findings: undefined, metrics: undefined };
    return { start: () => feature, abandon: close.run };
  } catch (error) {
    // Node.js may be built without its inspector, or be forbidden to use it.
    logger.warn("no profiles are served, since the profiler cannot start", {
      error: errorText(error),
    });
    return undefined;
  }
}

export async function prepareTracing(
  starting: Starting,
): Promise<Prepared<Running, Tracing> | undefined> {
  const settings = starting.config.tracing;
  if (settings === undefined) return undefined;
  const { Tracing } = await import("#tracing");
  const tracing = new Tracing(settings, {
    clock: systemClock,
    timers: systemTimers,
    logger: starting.logger.child("tracing"),
    threads: starting.threads,
    isDirect: isDirect(settings.address, process.env),
  });
  const start = ({ member }: Running): Feature<Tracing> => {
    member.observeLog(tracing.logTimes);
    return {
      service: tracing,
      close: { stage: "calls", run: () => tracing.close() },
      findings: () => failing("tracing-failing", member.name, tracing.problem),
      metrics: tracingMetrics(tracing),
    };
  };
  return { start, abandon: () => tracing.close() };
}

export function tracingMetrics(tracing: Pick<Tracing, "droppedSpans">): MetricSource[] {
  return [
    counter(
      "holdfast_trace_spans_dropped_total",
      "Trace spans that did not reach the collector, if tracing is on.",
      () => tracing.droppedSpans,
    ),
  ];
}

/** Whether the collector is reached without a proxy. no_grpc_proxy is gRPC's own variable. */
function isDirect(address: string, env: NodeJS.ProcessEnv): boolean {
  const noProxy = env["no_grpc_proxy"] || env["no_proxy"] || env["NO_PROXY"] || "";
  return address.startsWith("unix://") || bypassesProxy(new URL(`https://${address}`), noProxy);
}
