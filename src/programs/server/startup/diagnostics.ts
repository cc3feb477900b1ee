/** Loads the profiler and the tracer, each only if its flag is set. */
import { errorText } from "#base";
import { bypassesProxy, systemClock, systemTimers } from "#host";
import type { Logger } from "#io";
import type { ProfilePages } from "#profiling";
import type { ThreadMonitor } from "#thread";
import type { Tracing } from "#tracing";
import type { ServerConfig } from "../config/config.ts";

export interface Diagnostics {
  readonly profiles: ProfilePages | undefined;
  readonly tracing: Tracing | undefined;
  readonly threads: ThreadMonitor;
}

/** The client API closes them. `undo` gets what a failed start must do instead. */
export async function openDiagnostics(
  config: ServerConfig,
  logger: Logger,
  threads: ThreadMonitor,
  undo: (() => Promise<void>)[],
): Promise<Diagnostics> {
  const profiles = await openProfiles(config, logger);
  undo.push(async () => profiles?.close());
  const tracing = await openTracing(config, logger, threads);
  undo.push(async () => tracing?.close());
  return { profiles, tracing, threads };
}

async function openProfiles(
  { flags }: ServerConfig,
  logger: Logger,
): Promise<ProfilePages | undefined> {
  if (!flags["enable-pprof"]) return undefined;
  const pauseMsMax = flags["election-timeout"] / 2;
  try {
    const { ProfilePages: Pages } = await import("#profiling");
    const pages = await Pages.open({ timers: systemTimers, pauseMsMax });
    logger.info("pprof is enabled", { path: "/debug/pprof" });
    return pages;
  } catch (error) {
    // Node.js may be built without its inspector, or be forbidden to use it.
    logger.warn("no profiles are served, since the profiler cannot start", {
      error: errorText(error),
    });
    return undefined;
  }
}

async function openTracing(
  { tracing: settings }: ServerConfig,
  logger: Logger,
  threads: ThreadMonitor,
): Promise<Tracing | undefined> {
  if (settings === undefined) return undefined;
  const tracing = await import("#tracing");
  const environment = {
    clock: systemClock,
    timers: systemTimers,
    logger: logger.child("tracing"),
    threads,
    isDirect: isDirect(settings.address, process.env),
  };
  return new tracing.Tracing(settings, environment);
}

/** Whether the collector is reached without a proxy. no_grpc_proxy is gRPC's own variable. */
function isDirect(address: string, env: NodeJS.ProcessEnv): boolean {
  const noProxy = env["no_grpc_proxy"] || env["no_proxy"] || env["NO_PROXY"] || "";
  return address.startsWith("unix://") || bypassesProxy(new URL(`https://${address}`), noProxy);
}
