/** Loads the profiler and the tracer, each only if its flag is set. */
import { readFileSync } from "node:fs";
import { systemClock, systemTimers } from "#host";
import type { Logger } from "#io";
import type { ProfilePages } from "#profiling";
import type { Tracing } from "#tracing";
import type { ServerConfig } from "../config/config.ts";

export interface Diagnostics {
  readonly profiles: ProfilePages | undefined;
  readonly tracing: Tracing | undefined;
}

/** The client API closes them. `undo` gets what a failed start must do instead. */
export async function openDiagnostics(
  config: ServerConfig,
  logger: Logger,
  undo: (() => Promise<void>)[],
): Promise<Diagnostics> {
  const profiles = await openProfiles(config, logger);
  undo.push(async () => profiles?.close());
  return { profiles, tracing: await openTracing(config, logger) };
}

async function openProfiles(
  { flags }: ServerConfig,
  logger: Logger,
): Promise<ProfilePages | undefined> {
  if (!flags["enable-pprof"]) return undefined;
  const profiling = await import("#profiling");
  const pauseMsMax = flags["election-timeout"] / 2;
  const pages = await profiling.ProfilePages.open({ timers: systemTimers, pauseMsMax });
  logger.info("pprof is enabled", { path: "/debug/pprof" });
  return pages;
}

async function openTracing(
  { tracing: settings }: ServerConfig,
  logger: Logger,
): Promise<Tracing | undefined> {
  if (settings === undefined) return undefined;
  const tracing = await import("#tracing");
  const { address, samplesPerMillion } = settings;
  const environment = {
    clock: systemClock,
    timers: systemTimers,
    logger: logger.child("tracing"),
    readFile: readFileSync,
  };
  try {
    const opened = new tracing.Tracing(settings, environment);
    logger.info("distributed tracing is enabled", { address, "sampling-rate": samplesPerMillion });
    return opened;
  } catch (error) {
    // As in etcd, a bad variable does not stop the start.
    if (!(error instanceof tracing.ExporterSettingError)) throw error;
    logger.warn("no traces are sent; correct the variable and restart", { error: error.message });
    return undefined;
  }
}
