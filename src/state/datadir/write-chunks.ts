import { closing } from "#base";
import type { Disk } from "#io";

/**
 * Writes a file, replacing one that exists. A chunk may be reused once the next is requested. A
 * scratch file needs no sync.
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
