import assert from "node:assert/strict";
import { test } from "node:test";
import { hostDisk } from "#host";
import { chainOf } from "./chain.ts";
import { DirectoryStore } from "./directory-store.ts";
import { looseEndsOf } from "../timelines/loose-ends.ts";
import { nameSegmentFile } from "../format/names.ts";

const FILES = 5_000;

/** Asserts that the event loop runs at least once for each thousand files. */
async function yielding<T>(work: Promise<T>): Promise<T> {
  let turns = 0;
  let next = setImmediate(function count() {
    turns += 1;
    next = setImmediate(count);
  });
  const result = await work.finally(() => clearImmediate(next));
  assert.ok(turns >= FILES / 1_000, `${turns} turns`);
  return result;
}

test("listing: thousands of backup files → the event loop runs during each pass", async () => {
  const names = Array.from(
    { length: FILES },
    (_, at) => nameSegmentFile({ timeMs: at, revision: at, first: at, last: at }).name,
  );
  const disk = { ...hostDisk, listInSlices: () => Promise.resolve(names) };
  const store = new DirectoryStore(disk, "/backups");
  const chain = await yielding(chainOf(store, "aa-1", await yielding(store.list("aa-1"))));
  assert.equal(chain.segments.length, FILES);
  assert.deepEqual(await yielding(looseEndsOf(store, [chain])), chain.segments.slice(-1));
});
