/** Tracks this host's current problems, for the log, the metrics and the health endpoint. */
import type { Clock, Logger } from "#io";

/** A problem of severity "degraded" makes the host unhealthy once it has lasted this long. */
const REPAIR_MS_MAX = 5_000;
/** The maximum number of items that one log line lists. */
const NAMED_MAX = 5;

/**
 * The severity of each problem. "fatal": only draining the host helps. "degraded": the host is
 * unhealthy unless it is repaired soon. "notice": the host stays healthy.
 */
const SEVERITIES = {
  "containers-outside-subnet": "fatal",
  "bridge-mismatch": "fatal",
  "subnet-file": "fatal",
  "duplicate-owner": "degraded",
  "duplicate-address": "degraded",
  "interface-unusable": "degraded",
  "overlay-unreachable": "degraded",
  "forwarding-off": "degraded",
  "lease-missing": "degraded",
  "routes-differ": "degraded",
  "firewall-differs": "degraded",
  "out-of-subnets": "degraded",
  "network-overlap": "notice",
  "container-mtu": "notice",
  "peer-unreachable": "notice",
  "probe-unavailable": "notice",
  "state-file": "notice",
  "watch-deaf": "notice",
  "store-reset": "notice",
  "store-unavailable": "notice",
  "invalid-config": "notice",
  "malformed-lease": "notice",
} as const;

export type Reason = keyof typeof SEVERITIES;
export const REASONS = Object.keys(SEVERITIES) as Reason[];

export interface Problem {
  readonly reason: Reason;
  readonly detail: string;
  readonly sinceMs: number;
}

export function summarize(items: readonly string[]): string {
  const more = items.length > NAMED_MAX ? ` and ${items.length - NAMED_MAX} more` : "";
  return items.slice(0, NAMED_MAX).join(", ") + more;
}

export class Problems {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #active = new Map<Reason, Problem>();
  readonly #counts = new Map<Reason, number>();

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Raises the problem, or clears it if `detail` is undefined. Logs changes only. */
  set(reason: Reason, detail: string | undefined): void {
    const before = this.#active.get(reason);
    if (detail === before?.detail) return;
    if (detail === undefined) {
      this.#active.delete(reason);
      this.#log.info("problem resolved", { reason });
      return;
    }
    if (before === undefined) this.#counts.set(reason, this.count(reason) + 1);
    const sinceMs = before?.sinceMs ?? this.#clock.monotonicMs();
    this.#active.set(reason, { reason, detail, sinceMs });
    this.#log[SEVERITIES[reason] === "fatal" ? "error" : "warn"](detail, { reason });
  }

  has(reason: Reason): boolean {
    return this.#active.has(reason);
  }

  /** How often the problem has been raised. */
  count(reason: Reason): number {
    return this.#counts.get(reason) ?? 0;
  }

  get active(): Problem[] {
    return [...this.#active.values()];
  }

  /** The problems that make the host unhealthy. */
  get failing(): Problem[] {
    const overdueMs = this.#clock.monotonicMs() - REPAIR_MS_MAX;
    return this.active.filter(({ reason, sinceMs }) => {
      const severity = SEVERITIES[reason];
      return severity === "fatal" || (severity === "degraded" && sinceMs <= overdueMs);
    });
  }

  /** A problem that makes the host unhealthy, and that only draining its containers can fix. */
  get fatal(): Problem | undefined {
    return this.failing.find(
      ({ reason }) => SEVERITIES[reason] === "fatal" || reason === "duplicate-owner",
    );
  }
}
