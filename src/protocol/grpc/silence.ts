/**
 * Notices within about a second that a server has fallen silent, long before keepalive may drop its
 * connection. The probe is an empty SETTINGS frame, which every server must acknowledge (RFC 9113
 * 6.5.3). A PING would not do: servers disconnect a client that sends more than one in 5 s.
 */
import { TICK_MS } from "./limits.ts";

/** A server is probed after this long without a byte: while a response is due, or else. */
const QUIET_MS = { call: 100, stream: 600 } as const;
/** A server is late, and then silent, when a probe takes this much longer than the last one. */
const LATE_MS = 150;
const SILENT_MS = 500;

export class Silence {
  #probedMs: number | undefined = undefined;
  /** Counted in ticks, so that a pause of this process is not taken for one of the server. */
  #waitedMs = 0;
  #lastProbeMs = 0;

  get isLate(): boolean {
    return this.#waitedMs >= this.#lastProbeMs + LATE_MS;
  }

  get isSilent(): boolean {
    return this.#waitedMs >= this.#lastProbeMs + SILENT_MS;
  }

  /** Call it every TICK_MS. Returns whether to probe now. `awaited` is what the client has open. */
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
