/**
 * Notices within about a second that a server has fallen silent, long before keepalive may drop its
 * connection. The probe is an empty SETTINGS frame, which every server must acknowledge (RFC 9113
 * 6.5.3). A PING would not do: servers disconnect a client that sends more than one in 5 s.
 */
import { TICK_MS } from "./limits.ts";

/**
 * How long a server may be quiet before it is probed: `call` applies while a response is due, and
 * `stream` while only streams are open.
 */
const QUIET_MS = { call: 100, stream: 600 } as const;
/**
 * Thresholds for an unanswered liveness probe. The server is considered late once the probe has
 * taken LATE_MS longer than the previous probe did, and silent once it has taken SILENT_MS longer.
 */
const LATE_MS = 150;
const SILENT_MS = 500;

export class Silence {
  #probedMs: number | undefined = undefined;
  /**
   * How long the current probe has been unanswered. It is counted in ticks, so that a pause of this
   * process is not mistaken for a silent server.
   */
  #waitedMs = 0;
  #lastProbeMs = 0;

  get isLate(): boolean {
    return this.#waitedMs >= this.#lastProbeMs + LATE_MS;
  }

  get isSilent(): boolean {
    return this.#waitedMs >= this.#lastProbeMs + SILENT_MS;
  }

  /**
   * Returns whether to probe the server now. Call it every TICK_MS. `awaited` is whether the client
   * is waiting for a call's response, for stream messages, or (undefined) for nothing.
   */
  tick(nowMs: number, receivedMs: number, awaited: "call" | "stream" | undefined): boolean {
    if (this.#probedMs !== undefined) {
      if (receivedMs < this.#probedMs) {
        this.#waitedMs += TICK_MS;
        return false;
      }
      this.#lastProbeMs = Math.min(this.#waitedMs, SILENT_MS);
      this.#probedMs = undefined;
      this.#waitedMs = 0;
    }
    if (awaited === undefined || nowMs - receivedMs < QUIET_MS[awaited]) return false;
    this.#probedMs = nowMs;
    return true;
  }
}
