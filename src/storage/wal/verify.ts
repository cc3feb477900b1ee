/** Rereads the WAL and checks its CRCs, to find corruption before the entries are needed. */
import { closing } from "#base";
import type { Disk } from "#io";
import type { GrowingLog } from "./range-reader.ts";
import { SegmentReader } from "./segment-reader.ts";

export interface VerifyLogOptions {
  readonly disk: Disk;
  readonly log: GrowingLog;
  /** Bytes read at a time. `rest` is awaited after each read, so the caller can throttle. */
  readonly windowBytes: number;
  readonly rest: (bytes: number) => Promise<void>;
}

/**
 * Verifies the WAL's CRCs, and returns the number of bytes verified. Skips segments that are purged
 * meanwhile. Rejects with WalCorrupt or a disk error.
 */
export async function verifyLog(options: VerifyLogOptions): Promise<number> {
  const { log } = options;
  let bytes = 0;
  for (const { path } of [...log.segments]) {
    const { segments, durableOffset } = log;
    if (!segments.some((segment) => segment.path === path)) continue;
    const isWritten = segments.at(-1)?.path === path;
    bytes += await verifySegment(options, path, isWritten ? durableOffset : undefined);
  }
  return bytes;
}

async function verifySegment(
  { disk, log, windowBytes, rest }: VerifyLogOptions,
  path: string,
  limit: number | undefined,
): Promise<number> {
  const isGone = () => !log.segments.some((segment) => segment.path === path);
  try {
    const file = await disk.open(path, "read");
    const reader = new SegmentReader(file, {
      isLast: false,
      crc: undefined,
      windowBytes,
      ...(limit === undefined ? {} : { limit }),
    });
    return await closing(reader, async () => {
      await reader.open();
      while (!reader.isAtEnd && !isGone()) {
        while (reader.next() !== 0);
        await reader.fill();
        await rest(windowBytes);
      }
      return reader.offset;
    });
  } catch (error) {
    if (isGone()) return 0;
    throw error;
  }
}
