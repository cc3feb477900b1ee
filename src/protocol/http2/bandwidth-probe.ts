/**
 * Delays the acknowledgement of grpc-go's bandwidth probes.
 *
 * To size its receive window, grpc-go sends a PING after each response, unless its previous PING is
 * still unacknowledged. At ordinary load that doubles a server's reads and writes. The window grows
 * only if a lot of data arrives before the acknowledgement, so the acknowledgement can be withheld
 * while little data is being sent.
 *
 * Source: grpc-go, internal/transport/bdp_estimator.go.
 */
import { PROBE_HELD_BYTES_MAX, PROBE_HELD_MS } from "./limits.ts";

/** The payload of a bandwidth probe. PINGs with any other payload are acknowledged at once. */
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

  /**
   * Handles an incoming probe. `isBacklogged` is true if outgoing data is waiting for the peer's
   * flow-control window or for the socket.
   */
  received(nowMs: number, isBacklogged: boolean): void {
    this.release();
    this.#dueMs = nowMs + PROBE_HELD_MS;
    if (isBacklogged || this.#sentBytes >= PROBE_HELD_BYTES_MAX) this.release();
  }

  /** Counts the bytes of a DATA frame. Call it before the frame is written. */
  sending(bytes: number): void {
    // Cap the counter, so that it stays a small integer for V8 on connections that never probe.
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
