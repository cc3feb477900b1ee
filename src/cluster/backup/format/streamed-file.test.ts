import assert from "node:assert/strict";
import { test } from "node:test";
import { StreamedFile } from "./streamed-file.ts";

test("StreamedFile: reads at any offset, takes only the chunks that it needs, and ends its streams", async () => {
  const counts = { chunks: 0, open: 0 };
  const file = new StreamedFile("f", async function* () {
    counts.open += 1;
    try {
      for (const text of ["abc", "de", "", "fghi", "j"]) {
        counts.chunks += 1;
        yield Buffer.from(text);
      }
    } finally {
      counts.open -= 1;
    }
  });
  const read = async (offset: number, bytes: number): Promise<string> => {
    const into = Buffer.alloc(bytes);
    return into.toString("utf8", 0, await file.read(into, offset));
  };
  assert.deepEqual([await read(0, 2), await read(2, 2), counts.chunks], ["ab", "cd", 2]);
  assert.deepEqual([await read(7, 9), await read(12, 1), await read(1, 6)], ["hij", "", "bcdefg"]);
  assert.equal(await file.size(), 10);
  await file.close();
  assert.equal(counts.open, 0);
});
