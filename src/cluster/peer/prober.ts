/** Periodically measures a peer's round-trip time and clock skew, on reused connections (PE-05). */
import { formatId } from "#datadir";
import { readAll, statusText } from "#io";
import { type Context, reasonOf, requestHeaders } from "./context.ts";
import { CLOCK_DIFFERENCE_SECONDS_MAX, FORWARDED_BYTES_MAX } from "./limits.ts";
import type { TransportMetrics } from "./metrics.ts";
import type { UrlPicker } from "./url-picker.ts";

export interface ProberOptions {
  readonly id: bigint;
  readonly picker: UrlPicker;
  readonly metrics: TransportMetrics;
}

/**
 * Estimates how far a peer's clock is ahead of ours. `aheadMs` is the timestamp in the peer's
 * response minus the local time of its arrival. The peer may have read its clock at any point in
 * the round trip, so an estimate above the warning threshold is reduced to the smallest difference
 * consistent with the measurement.
 */
export function clockDifferenceSeconds(aheadMs: number, roundTripMs: number): number {
  const estimate = (aheadMs + roundTripMs / 2) / 1000;
  if (Math.abs(estimate) <= CLOCK_DIFFERENCE_SECONDS_MAX) return estimate;
  return (Math.max(0, aheadMs) + Math.min(0, aheadMs + roundTripMs)) / 1000;
}

export class Prober {
  readonly #context: Context;
  readonly #options: ProberOptions;
  readonly #stop = new AbortController();
  #isBusy = false;
  #lastWarning = "";

  constructor(context: Context, options: ProberOptions) {
    this.#context = context;
    this.#options = options;
  }

  stop(): void {
    this.#stop.abort();
  }

  async probe(): Promise<void> {
    const url = this.#options.picker.pick();
    if (this.#isBusy || url === undefined) return;
    this.#isBusy = true;
    try {
      await this.#probe(url);
    } catch (error) {
      if (!this.#stop.signal.aborted)
        this.#warnOnce("peer probe failed", { error: reasonOf(error) });
    } finally {
      this.#isBusy = false;
    }
  }

  async #probe(url: string): Promise<void> {
    const { clock, dialTimeoutMs, http, readTimeoutMs } = this.#context;
    const { metrics } = this.#options;
    const startMs = clock.monotonicMs();
    const answer = await http.request({
      method: "GET",
      url,
      target: "/raft/probing",
      headers: requestHeaders(this.#context),
      connectTimeoutMs: dialTimeoutMs,
      answerTimeoutMs: readTimeoutMs,
      signal: this.#stop.signal,
    });
    const text = (await readAll(answer.body, FORWARDED_BYTES_MAX, readTimeoutMs)).toString("utf8");
    if (answer.status !== 200) throw new Error(statusText(answer.status, text));
    const ownMs = clock.wallMs();
    const roundTripMs = clock.monotonicMs() - startMs;
    const { OK: isOk, Now: now } = JSON.parse(text) as Record<string, unknown>;
    const theirMs = typeof now === "string" ? Date.parse(now) : Number.NaN;
    if (isOk !== true || Number.isNaN(theirMs)) throw new Error("invalid probe response");
    metrics.observeRoundTrip(roundTripMs);
    const difference = clockDifferenceSeconds(theirMs - ownMs, roundTripMs);
    metrics.clockDifferenceSeconds = difference;
    if (Math.abs(difference) > CLOCK_DIFFERENCE_SECONDS_MAX) {
      this.#warnOnce("clock skew with a peer exceeds the limit", {
        "clock-difference-seconds": difference,
      });
    } else this.#lastWarning = "";
  }

  #warnOnce(message: string, fields: Record<string, unknown>): void {
    if (this.#lastWarning === message) return;
    this.#lastWarning = message;
    const id = formatId(this.#options.id);
    this.#context.logger.warn(message, { "remote-peer-id": id, ...fields });
  }
}
