/**
 * A snapshot that is read at a limited rate, for a member that repairs its store. That member still
 * votes, so the leader's clients come first. A joining member gets its snapshot at full speed.
 */
import type { Clock, SnapshotSource, Timers } from "#io";

/** A transfer that fell behind its rate limit may catch up by at most this long. */
const LATE_MS_MAX = 20;

export interface RateLimitOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly bytesPerSecond: number;
}

/** Takes ownership of `source`. */
export function rateLimitedSnapshot(
  source: SnapshotSource,
  options: RateLimitOptions,
): SnapshotSource {
  return {
    ...(source.format === undefined ? {} : { format: source.format }),
    isCold: source.isCold === true,
    sizeBytes: source.sizeBytes,
    read: (offset) => read(source, offset, options),
    close: () => source.close(),
  };
}

/**
 * Never delays a reader that is slower than the limit. Time lost to a busy event loop or a late
 * timer is made up, but only up to `LATE_MS_MAX`, to avoid a burst.
 */
async function* read(
  source: SnapshotSource,
  offset: number,
  { clock, timers, bytesPerSecond }: RateLimitOptions,
): AsyncGenerator<Buffer> {
  let dueMs = clock.monotonicMs();
  for await (const chunk of source.read(offset)) {
    const fromMs = Math.max(dueMs, clock.monotonicMs() - LATE_MS_MAX);
    dueMs = fromMs + (1_000 * chunk.length) / bytesPerSecond;
    yield chunk;
    const restMs = dueMs - clock.monotonicMs();
    if (restMs > 0) await new Promise<void>((resolve) => void timers.after(restMs, resolve));
  }
}
