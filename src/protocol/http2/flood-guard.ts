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

  /**
   * Counts received frames that carry neither a request nor data. Throws a connection error
   * (ENHANCE_YOUR_CALM) if the peer has sent too many.
   */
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

  /**
   * Counts a stream that the peer reset right after opening it, or that this side reset because of
   * the peer's error. Throws a connection error (ENHANCE_YOUR_CALM) if there have been too many.
   */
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
