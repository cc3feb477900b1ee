/**
 * Throttles a snapshot that is sent to repair a member's store. That member still votes, so the
 * leader's clients take priority. A joining member gets its snapshot at full speed.
 */
import type { SnapshotSource } from "#peer-api";
import type { PacedTask } from "#scheduler";
import { withRead } from "./with-read.ts";

/** Wraps `source` so that `task` throttles its reads. Takes ownership of `source`. */
export function pacedSnapshot(source: SnapshotSource, task: PacedTask): SnapshotSource {
  return withRead(source, async function* (offset) {
    for await (const chunk of source.read(offset)) {
      const bytes = chunk.length;
      yield chunk;
      await task.rest({ bytes });
    }
  });
}
