import { closing } from "#base";
import type { Disk } from "#io";

/**
 * Writes chunks to a file, replacing any existing file. The producer may reuse a chunk's buffer
 * once the next chunk is requested. Syncing can be skipped for a scratch file.
 */
export async function writeChunks(
  disk: Disk,
  path: string,
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  { syncs = true } = {},
): Promise<void> {
  if (await disk.exists(path)) await disk.remove(path);
  await closing(disk.open(path, "create"), async (file) => {
    let offset = 0;
    for await (const chunk of chunks) {
      await file.write(chunk, offset);
      offset += chunk.length;
    }
    if (syncs) await file.sync();
  });
}
