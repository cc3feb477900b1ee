/**
 * Finds the endpoints that are near and healthy, for a cluster that spans sites.
 *
 * Each connection's HTTP/2 handshake gives a round-trip time for free. While all of those are
 * short, as on a local network, nothing else happens. Otherwise every endpoint is probed with the
 * gRPC health check. PING frames would not do: servers drop a client that pings an idle connection,
 * and a member without a leader acknowledges them too.
 *
 * Watch and keep-alive streams do not move back when a nearer endpoint recovers. After a
 * compaction, or with an expired token, a new stream could be refused although the old one still
 * works.
 */
import { Code } from "#errors";
import type { Clock, Timer, Timers } from "#io";
import {
  NEAR_FACTOR,
  NEAR_MARGIN_MS,
  PROBE_MS_MAX,
  PROBE_MS_MIN,
  PROBE_TIMEOUT_MS,
  ROUND_TRIPS_KEPT,
  ROUND_TRIPS_MIN,
} from "./limits.ts";
import type { Link } from "./link.ts";
import { METHODS } from "./methods.ts";

const PROBE_OPTIONS = { metadata: ["hasleader", "true"], timeoutMs: PROBE_TIMEOUT_MS };

/** One endpoint's latency and health. They are kept after a disconnect, until it reconnects. */
interface Distance {
  /** The latest round-trip times of the connection, oldest first. */
  samples: number[];
  /** The least of the samples, since load on either side can only lengthen a round trip. */
  roundTripMs: number;
  /** Whether enough samples have shown that another endpoint is clearly nearer. */
  isFar: boolean;
  /** Whether the last probe succeeded, and no call has failed since. */
  isHealthy: boolean;
  probedMs: number;
  isProbing: boolean;
}

/** Whether an endpoint at `roundTripMs` is clearly farther than one at `otherMs`. */
function isFarther(roundTripMs: number, otherMs: number): boolean {
  return roundTripMs > otherMs * NEAR_FACTOR + NEAR_MARGIN_MS;
}

function isServing(response: Buffer): boolean {
  try {
    return METHODS.health.decode(response) === "serving";
  } catch {
    // A response that cannot be decoded is a failed probe.
    return false;
  }
}

export class Proximity {
  /** Whether some endpoint is confirmed to be far. If not, calls ignore distance. */
  hasFarEndpoint = false;
  /** Whether some endpoint seems far, even if only a single sample suggests it. */
  mayHaveFarEndpoint = false;
  readonly #clock: Clock;
  readonly #timers: Timers;
  #distances = new Map<Link, Distance>();
  #ticker: Timer | undefined = undefined;

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock;
    this.#timers = timers;
  }

  /** Sets the links to choose among. With fewer than two there is nothing to measure. */
  setLinks(links: readonly Link[]): void {
    const before = this.#distances;
    this.#distances = new Map();
    for (const link of links.length > 1 ? links : []) {
      this.#distances.set(link, before.get(link) ?? distanceOf(link, false));
    }
    this.#update();
  }

  /** Resets the measurements on a new connection, since it may lead to a different host. */
  connected(link: Link): void {
    const before = this.#distances.get(link);
    if (before === undefined) return;
    this.#distances.set(link, distanceOf(link, before.isFar));
    this.#update();
  }

  /**
   * Marks the link as unhealthy after a failed call. It is not preferred until a probe succeeds.
   */
  suspect(link: Link): void {
    const distance = this.#distances.get(link);
    if (distance !== undefined) distance.isHealthy = false;
  }

  /** The healthy links that are about as near as the nearest healthy link. May be empty. */
  nearest(nowMs: number): Link[] {
    const healthy = [...this.#distances].filter(([link, { isHealthy }]) => {
      return isHealthy && link.client !== undefined && !link.isSuspect(nowMs);
    });
    const leastMs = Math.min(...healthy.map(([, { roundTripMs }]) => roundTripMs));
    return healthy.flatMap(([link, { roundTripMs }]) =>
      isFarther(roundTripMs, leastMs) ? [] : link,
    );
  }

  /** Decides which endpoints are far, and sends the probes that are due. */
  #update(): void {
    const measured = [...this.#distances.values()].filter(({ samples }) => samples.length > 0);
    const leastMs = Math.min(...measured.map(({ roundTripMs }) => roundTripMs));
    for (const distance of measured) {
      const isConfirmed = distance.isFar || distance.samples.length >= ROUND_TRIPS_MIN;
      distance.isFar = isConfirmed && isFarther(distance.roundTripMs, leastMs);
    }
    this.hasFarEndpoint = measured.some(({ isFar }) => isFar);
    this.mayHaveFarEndpoint = measured.some(({ roundTripMs }) => isFarther(roundTripMs, leastMs));
    if (measured.every(({ roundTripMs }) => roundTripMs <= NEAR_MARGIN_MS)) {
      this.#ticker?.cancel();
      this.#ticker = undefined;
      return;
    }
    this.#ticker ??= this.#timers.every(PROBE_MS_MIN, () => this.#update());
    const nowMs = this.#clock.monotonicMs();
    for (const [link, distance] of this.#distances) {
      const isDue = nowMs - distance.probedMs >= probeIntervalMs(distance);
      if (isDue && !distance.isProbing) this.#probe(link, distance, nowMs);
    }
  }

  #probe(link: Link, distance: Distance, sentMs: number): void {
    const { client } = link;
    if (client === undefined) return;
    distance.isProbing = true;
    distance.probedMs = sentMs;
    const onDone = (code: Code, _: string, response: Buffer | undefined): void => {
      distance.isProbing = false;
      // Treat UNIMPLEMENTED as healthy: a proxy in front of the members may lack the health
      // service.
      distance.isHealthy =
        code === Code.OK ? isServing(response as Buffer) : code === Code.UNIMPLEMENTED;
      if (distance.isHealthy) this.#measured(distance, this.#clock.monotonicMs() - sentMs);
    };
    const { path, encode } = METHODS.health;
    client.unary(path, encode({ service: "" }), onDone, PROBE_OPTIONS);
  }

  #measured(distance: Distance, roundTripMs: number): void {
    distance.samples = [...distance.samples, roundTripMs].slice(-ROUND_TRIPS_KEPT);
    distance.roundTripMs = Math.min(...distance.samples);
    this.#update();
  }
}

function distanceOf({ handshakeMs }: Link, isFar: boolean): Distance {
  return {
    samples: handshakeMs === undefined ? [] : [handshakeMs],
    roundTripMs: handshakeMs ?? Number.POSITIVE_INFINITY,
    isFar,
    isHealthy: false,
    probedMs: Number.NEGATIVE_INFINITY,
    isProbing: false,
  };
}

/**
 * Returns the time between probes of an endpoint. A healthy endpoint is probed without a pause
 * until it has ROUND_TRIPS_MIN samples. Any other new or unhealthy endpoint is probed at each timer
 * tick. Its interval is half a tick, so that a probe is due even if the tick comes slightly early.
 */
function probeIntervalMs({ samples, isHealthy }: Distance): number {
  if (isHealthy && samples.length < ROUND_TRIPS_MIN) return 0;
  const isSettled = isHealthy && samples.length === ROUND_TRIPS_KEPT;
  return isSettled ? PROBE_MS_MAX : PROBE_MS_MIN / 2;
}
