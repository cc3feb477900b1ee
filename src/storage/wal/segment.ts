/** Names and lists the WAL's segment files, which follow etcd's naming scheme (WL-01). */
import { hex16 } from "#base";
import type { Disk } from "#io";
import { WalCorrupt } from "./errors.ts";

/** etcd's segment size. The batch that fills a segment may extend it beyond this. */
export const SEGMENT_BYTES = 64_000_000;

export interface Segment {
  readonly path: string;
  readonly sequence: number;
  /** The log's next index when the segment was started. */
  readonly firstIndex: number;
}

const NAME = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

export function segmentName(sequence: number, firstIndex: number): string {
  return `${hex16(sequence)}-${hex16(firstIndex)}.wal`;
}

export function joinPath(directory: string, name: string): string {
  return directory.endsWith("/") ? directory + name : `${directory}/${name}`;
}

/** True for a directory that holds at least one segment. */
export async function walExists(disk: Disk, directory: string): Promise<boolean> {
  if (!(await disk.exists(directory))) return false;
  return (await disk.list(directory)).some((name) => NAME.test(name));
}

/** Lists the segments in order, ignoring other files. Throws WalCorrupt on a sequence gap. */
export async function listSegments(disk: Disk, directory: string): Promise<Segment[]> {
  const segments: Segment[] = [];
  for (const name of await disk.list(directory)) {
    const parts = NAME.exec(name);
    if (parts === null) continue;
    const segment = {
      path: joinPath(directory, name),
      sequence: Number.parseInt(parts[1] as string, 16),
      firstIndex: Number.parseInt(parts[2] as string, 16),
    };
    const wanted = (segments.at(-1)?.sequence ?? segment.sequence - 1) + 1;
    if (segment.sequence !== wanted) {
      throw new WalCorrupt({
        path: segment.path,
        offset: 0,
        found: `segment ${segment.sequence} after segment ${wanted - 1}`,
        wanted: `segment ${wanted}`,
      });
    }
    segments.push(segment);
  }
  return segments;
}

/**
 * Returns the position of the last segment whose first index is at most `index`, or -1. Reading
 * from there sees every entry after `index`.
 */
export function segmentHolding(segments: readonly Segment[], index: number): number {
  return segments.findLastIndex((segment) => segment.firstIndex <= index);
}
