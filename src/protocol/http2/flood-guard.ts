/**
 * Two leaky buckets against peers that cause useless work. One counts frames that carry neither a
 * request nor data (PING, SETTINGS, PRIORITY, WINDOW_UPDATE, empty DATA, frames on closed streams).
 * The other counts streams that the peer resets at once (CVE-2023-44487) or provokes this side into
 * resetting (CVE-2025-8671).
 */
import { ConnectionError, ErrorCode } from "./error-code.ts";
import { type Http2Limits, OVERHEAD_FRAMES_PER_USEFUL } from "./limits.ts";

export class FloodGuard {
  readonly #limits: Http2Limits;
  #overheadFrames = 0;
  #rapidResets = 0;
  #lastMs = 0;

  constructor(limits: Http2Limits) {
    this.#limits = limits;
  }

  /** Counts frames without a request or data. Over the limit, throws ENHANCE_YOUR_CALM. */
  overhead(frames = 1): void {
    this.#overheadFrames += frames;
    if (this.#overheadFrames > this.#limits.overheadFramesMax) {
      throw new ConnectionError(
        ErrorCode.ENHANCE_YOUR_CALM,
        "too many frames that make no progress",
      );
    }
  }

  /**
   * Records a request or DATA frame, sent or received, which lowers the count of overhead frames.
   */
  useful(): void {
    if (this.#overheadFrames <= 0) return;
    this.#overheadFrames = Math.max(0, this.#overheadFrames - OVERHEAD_FRAMES_PER_USEFUL);
  }

  /** Counts a stream reset right after it opened. Over the limit, throws ENHANCE_YOUR_CALM. */
  rapidReset(): void {
    this.#rapidResets += 1;
    if (this.#rapidResets > this.#limits.rapidResetsMax) {
      throw new ConnectionError(ErrorCode.ENHANCE_YOUR_CALM, "too many streams reset");
    }
  }

  tick(nowMs: number): void {
    const seconds = Math.max(0, nowMs - this.#lastMs) / 1000;
    this.#lastMs = nowMs;
    const { overheadFramesPerSecond, rapidResetsPerSecond } = this.#limits;
    this.#overheadFrames = Math.max(0, this.#overheadFrames - seconds * overheadFramesPerSecond);
    this.#rapidResets = Math.max(0, this.#rapidResets - seconds * rapidResetsPerSecond);
  }
}
