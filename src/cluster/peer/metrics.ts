/** Transport metrics for one peer. */
import { Counter, exponentialBounds, Histogram } from "#base";
import type { PeerMetrics, PeerTraffic } from "#peer-api";
import { ROUND_TRIP_PROBES } from "./limits.ts";

/** The same histogram buckets as etcd's. */
const ROUND_TRIP_BOUNDS = exponentialBounds(0.0001, 2, 16);
const SNAPSHOT_BOUNDS = exponentialBounds(0.1, 2, 10);

export class TransportMetrics implements PeerMetrics, PeerTraffic {
  readonly id: bigint;
  isActive = false;
  dialError: string | undefined;
  streams = 0;
  readonly sentBytes = new Counter();
  readonly receivedBytes = new Counter();
  readonly sentFailures = new Counter();
  readonly receivedFailures = new Counter();
  readonly disconnects = new Counter();
  readonly roundTripSeconds = new Histogram(ROUND_TRIP_BOUNDS);
  clockDifferenceSeconds: number | undefined;
  readonly snapshotsSent = new Counter();
  readonly snapshotSendFailures = new Counter();
  readonly snapshotSendSeconds = new Histogram(SNAPSHOT_BOUNDS);
  snapshotsBeingSent = 0;
  readonly snapshotsReceived = new Counter();
  readonly snapshotReceiveFailures = new Counter();
  readonly snapshotReceiveSeconds = new Histogram(SNAPSHOT_BOUNDS);
  snapshotsBeingReceived = 0;
  appendsSent = 0;
  appendsReceived = 0;
  roundTripMs = { current: 0, average: 0, standardDeviation: 0, minimum: 0, maximum: 0 };
  #squaresSum = 0;
  #recentMs: readonly number[] = [];

  constructor(id: bigint) {
    this.id = id;
  }

  get baseRoundTripMs(): number | undefined {
    // Require more than one probe, because the first includes the time to connect.
    return this.isActive && this.#recentMs.length > 1 ? Math.min(...this.#recentMs) : undefined;
  }

  observeRoundTrip(current: number): void {
    this.#recentMs = [...this.#recentMs, current].slice(-ROUND_TRIP_PROBES);
    this.roundTripSeconds.observe(current / 1000);
    this.#squaresSum += current ** 2;
    const { sum, count } = this.roundTripSeconds;
    const average = (sum * 1000) / count;
    this.roundTripMs = {
      current,
      average,
      standardDeviation: Math.sqrt(Math.max(0, this.#squaresSum / count - average ** 2)),
      minimum: count === 1 ? current : Math.min(current, this.roundTripMs.minimum),
      maximum: Math.max(current, this.roundTripMs.maximum),
    };
  }
}
