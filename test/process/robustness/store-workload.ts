/**
 * A workload for a real store, whose content follows from its applied index. As a program,
 * `store-workload.ts DIRECTORY BATCHES [compressed]` prints the index of each durable batch.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { openLmdbBackend, type Row } from "#backend";
import { closing } from "#base";

/** A batch deletes the rows of the one this far before it, so that pages are reused. */
const KEPT = 3;
const DEFRAGMENT_EVERY = 10;

function rowsOf(index: number): Row[] {
  return Array.from({ length: index > 0 ? 100 : 0 }, (_, at) => {
    const key = Buffer.from(String(index * 100 + at).padStart(17, "0"));
    const outputLength = at === 0 ? 100_000 : at % 10 === 0 ? 3_000 : 50;
    const text = createHash("shake128", { outputLength }).update(key).digest("hex");
    return { key, value: Buffer.from(text) };
  });
}

export function writeBatches(
  directory: string,
  count: number,
  compresses: boolean,
  onDurable?: (index: number) => void,
): Promise<void> {
  return closing(openLmdbBackend({ directory, compresses }), async (backend) => {
    for (let done = 0; done < count; done += 1) {
      const index = backend.applied.index + 1;
      for (const { key, value } of rowsOf(index)) backend.put("key", key, value);
      for (const { key } of rowsOf(index - KEPT)) backend.delete("key", key);
      backend.setApplied({ index, term: 1 });
      await backend.commit();
      onDurable?.(index);
      // A member goes on after a failed defragmentation.
      if (index % DEFRAGMENT_EVERY === 0) await backend.defragment().catch(console.error);
    }
  });
}

/** The store must hold whole batches, up to at least the last one that the program printed. */
export function assertWhole(directory: string, printed: string): Promise<void> {
  return closing(openLmdbBackend({ directory }), async (backend) => {
    const { index } = backend.applied;
    const durable = Number(printed.trim().split("\n").at(-1));
    assert.ok(index >= durable, `batch ${durable} was durable, and the store ends at ${index}`);
    const wanted = Array.from({ length: KEPT }, (_, at) => rowsOf(index - KEPT + 1 + at)).flat();
    const bytesOf = (rows: Row[]) => Buffer.concat(rows.flatMap(({ key, value }) => [key, value]));
    const found = backend.scan("key", Buffer.alloc(0), undefined, Infinity);
    assert.ok(bytesOf(found).equals(bytesOf(wanted)), `wrong rows at batch ${index}`);
  });
}

export const STORE_WORKLOAD = import.meta.filename;

if (process.argv[1] === STORE_WORKLOAD) {
  const [directory = "", count, mode] = process.argv.slice(2);
  await writeBatches(directory, Number(count), mode === "compressed", console.log).catch(
    (error: unknown) => {
      console.error(`rejected: ${String(error)}`);
      process.exit(1);
    },
  );
}
