/**
 * grpc-go follows each response with a PING, to size its receive window, unless its last one is
 * still unacknowledged. At ordinary load that doubles a server's reads and writes. The window only
 * grows if much data arrives before the acknowledgement, so while little is sent, it is withheld.
 *
 * Source: grpc-go, internal/transport/bdp_estimator.go.
 */
import { PROBE_HELD_BYTES_MAX, PROBE_HELD_MS } from "./limits.ts";

/** The payload of those PINGs. Keepalive PINGs have another, and are acknowledged at once. */
export const BANDWIDTH_PROBE = Buffer.of(2, 4, 16, 16, 9, 14, 7, 7);

export class BandwidthProbe {
  readonly #acknowledge: () => void;
  /** DATA bytes sent since the last acknowledgement. */
  #sentBytes = 0;
  /** When the withheld acknowledgement is due; Infinity if there is none. */
  #dueMs = Number.POSITIVE_INFINITY;

  /** `acknowledge` writes the acknowledgement of a probe. */
  constructor(acknowledge: () => void) {
    this.#acknowledge = acknowledge;
  }

  /** A probe arrived. `isBacklogged`: data waits for the peer's window or for the socket. */
  received(nowMs: number, isBacklogged: boolean): void {
    this.release();
    this.#dueMs = nowMs + PROBE_HELD_MS;
    if (isBacklogged || this.#sentBytes >= PROBE_HELD_BYTES_MAX) this.release();
  }

  /** Call it before a DATA frame is written. */
  sending(bytes: number): void {
    // Capped, so that it stays a small integer on connections that never probe.
    if (this.#sentBytes < PROBE_HELD_BYTES_MAX) this.#sentBytes += bytes;
    if (this.#sentBytes >= PROBE_HELD_BYTES_MAX) this.release();
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#dueMs) this.release();
  }

  /** Writes the withheld acknowledgement, if there is one. */
  release(): void {
    if (this.#dueMs === Number.POSITIVE_INFINITY) return;
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#sentBytes = 0;
    this.#acknowledge();
  }
}
