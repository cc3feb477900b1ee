/** A guard's Prometheus metrics. */
import type { Clock } from "#io";
import { counter, exposition, gauge } from "#prometheus";
import type { StopReason, Supervisor, SupervisorOptions } from "./supervisor.ts";

/**
 * A zero count for each stop reason. Prometheus's `increase` would miss the first stop if the
 * series did not exist before it.
 */
const NO_STOPS: Readonly<Record<StopReason, 0>> = {
  unreachable: 0,
  rejected: 0,
  "heartbeat-stalled": 0,
  "member-lagging": 0,
  "cluster-reset": 0,
  "registration-lost": 0,
  "key-missing": 0,
  "condition-false": 0,
  "lock-held": 0,
  "lock-lost": 0,
  changed: 0,
  "guard-stalled": 0,
};

export function metricsText(guard: Supervisor, options: SupervisorOptions, clock: Clock): string {
  const { maxStaleMs, stopMs } = options;
  const ageMs = Math.round(clock.monotonicMs() - guard.monitor.confirmedAtMs);
  const stops = Object.entries({ ...NO_STOPS, ...Object.fromEntries(guard.stops) });
  return exposition([
    gauge(
      "holdfast_guard_config_age_seconds",
      "Upper bound on the age of the configuration.",
      () => ageMs / 1000,
    ),
    gauge(
      "holdfast_guard_revision",
      "Store revision of the newest read.",
      () => guard.monitor.revision,
    ),
    gauge(
      "holdfast_guard_max_stale_seconds",
      "Age at which the command is stopped.",
      () => maxStaleMs / 1000,
    ),
    gauge(
      "holdfast_guard_bound_seconds",
      "Age by which the command is gone.",
      () => (maxStaleMs + stopMs) / 1000,
    ),
    gauge("holdfast_guard_command_running", "1 while the command runs or is stopping.", () =>
      Number(guard.isRunning),
    ),
    counter("holdfast_guard_starts_total", "Starts of the command.", () => guard.starts),
    {
      name: "holdfast_guard_stops_total",
      help: "Stops of the command by the guard.",
      type: "counter",
      samples: () => stops.map(([reason, value]) => ({ labels: { reason }, value })),
    },
  ]);
}
