/**
 * An image that is read no faster than so many bytes a second. The clients of a leader would notice
 * that it, its disk and its network are busy with a member's store; the member itself is missed
 * less.
 */
import type { Clock, SnapshotImage, Timers } from "../../io/index.ts";
import { SNAPSHOT_BYTES_PER_SECOND, SNAPSHOT_SECONDS } from "../limits.ts";

/** Made up for. */
const LATE_MS_MAX = 20;

export interface PacedImageOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly bytesPerSecond: number;
}

/** Bytes a second at which a store of `sizeBytes` goes to a member that is too far behind. */
export function snapshotRate(sizeBytes: number): number {
  const { min, max } = SNAPSHOT_BYTES_PER_SECOND;
  return Math.min(max, Math.max(min, sizeBytes / SNAPSHOT_SECONDS));
}

/** Takes over `image`. */
export function rateLimitedSnapshot(
  image: SnapshotImage,
  options: PacedImageOptions,
): SnapshotImage {
  return {
    ...(image.format === undefined ? {} : { format: image.format }),
    isCold: image.isCold === true,
    sizeBytes: image.sizeBytes,
    read: (offset) => read(image, offset, options),
    close: () => image.close(),
  };
}

/**
 * A reader that is slower than that is not kept waiting. What a busy loop or a rest that was too
 * long has cost is made up for, but not in one burst.
 */
async function* read(
  image: SnapshotImage,
  offset: number,
  { clock, timers, bytesPerSecond }: PacedImageOptions,
): AsyncGenerator<Buffer> {
  let dueMs = clock.monotonicMs();
  for await (const chunk of image.read(offset)) {
    const fromMs = Math.max(dueMs, clock.monotonicMs() - LATE_MS_MAX);
    dueMs = fromMs + (1_000 * chunk.length) / bytesPerSecond;
    yield chunk;
    const restMs = dueMs - clock.monotonicMs();
    if (restMs > 0) await new Promise<void>((resolve) => void timers.after(restMs, resolve));
  }
}
