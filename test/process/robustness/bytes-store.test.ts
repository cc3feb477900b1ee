/**
 * Flips bits in a store file, one at a time. Each flip must be detected by the page check before
 * LMDB opens the file, be detected by a row's checksum, or hit an unused byte. It must never yield
 * a wrong row or crash the process.
 *
 * LONG_SUITE=1 flips one bit of every byte. BYTES_STRIDE=N restricts that to every Nth byte.
 */
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { openLmdbBackend, type Table, PAGE_BYTES } from "#backend";
import { checkPages } from "../../../src/storage/backend/page-check.ts";
import { MemoryPageFile } from "../../support/fakes/memory-page-file.ts";
import { DamagedPages } from "../../../src/storage/backend/errors.ts";
import { Prng } from "#base";
import { feed } from "../../support/harness/feed.ts";
import { IS_LONG } from "../../support/harness/long-suite.ts";
import { numberFromEnv } from "../../support/harness/process.ts";
import { storeFileIn } from "../../support/harness/store-file.ts";

const SEED = numberFromEnv("SEED", 1);
const STRIDE = numberFromEnv("BYTES_STRIDE", 1);
/** In the short suite: how many bytes are flipped, and how many of those files LMDB opens. */
const WALKED = 4_000;
const OPENED = 60;
/** A child process is replaced after it has opened this many stores. */
const STORES_PER_PROCESS = 1_000;
const CHILD = join(import.meta.dirname, "../../support/harness/flip-process.ts");

/**
 * Creates a small store with every kind of page: trees of depth 1 and 2, a value that spans several
 * pages, rows in several tables, and free pages.
 */
async function makeStore(directory: string): Promise<string> {
  const backend = await openLmdbBackend({ directory });
  const prng = new Prng(SEED);
  let index = 0;
  const write = async (rows: number, valueBytes: number, tables: readonly Table[]) => {
    for (let row = 0; row < rows; row += 1) {
      index += 1;
      const key = Buffer.alloc(17);
      key.writeUInt32BE(index, 4);
      backend.put("key", key, prng.bytes(valueBytes + prng.below(valueBytes)));
    }
    for (const table of tables) {
      backend.put(table, Buffer.from(`${table} ${index}`), prng.bytes(60));
    }
    backend.setApplied({ index, term: 2 });
    await backend.commit();
  };
  await write(50, 100, ["auth", "members", "alarm", "lease"]);
  await write(1, 4_500, ["alarm"]);
  // Defragmenting leaves no free pages, and the next two batches free only a few.
  await backend.defragment();
  await write(2, 30, ["lease"]);
  await write(2, 30, ["lease"]);
  await backend.close();
  return storeFileIn(directory);
}

function walkFinds(bytes: Buffer): boolean {
  try {
    checkPages(new MemoryPageFile(bytes, PAGE_BYTES), "whole");
    return false;
  } catch (error) {
    assert.ok(error instanceof DamagedPages, String(error));
    return true;
  }
}

describe(`store file bit flips, seed ${SEED}`, () => {
  // Thousands of stores are written, and none has to outlive a power cut.
  const memory = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();
  const directory = mkdtempSync(join(memory, "holdfast-bytes-"));
  let file: string;
  let whole: Buffer;
  before(async () => {
    file = await makeStore(join(directory, "store"));
    whole = readFileSync(file);
  });
  after(() => rmSync(directory, { recursive: true, force: true }));

  /** The bit offsets to flip, one for each selected byte. */
  function chosen(): number[] {
    const prng = new Prng(SEED);
    const count = IS_LONG ? Math.ceil(whole.length / STRIDE) : WALKED;
    return Array.from({ length: count }, (_, turn) => {
      const at = IS_LONG ? turn * STRIDE : prng.below(whole.length);
      return at * 8 + prng.below(8);
    });
  }

  /** The bits whose flip the page check does not detect. */
  function silentOf(bits: readonly number[]): number[] {
    return bits.filter((bit) => {
      const at = Math.floor(bit / 8);
      const was = whole[at] as number;
      whole[at] = was ^ (1 << (bit % 8));
      const isSilent = isHeadless(bit) || !walkFinds(whole);
      whole[at] = was;
      return isSilent;
    });
  }

  test("store: any flipped bit → detected or harmless; never a crash or a wrong row", async (t) => {
    const bits = chosen();
    const silent = silentOf(bits);
    const opened = IS_LONG ? silent : silent.slice(0, OPENED);
    const counts = { same: 0, before: 0, found: 0 };
    for (let lo = 0; lo < opened.length; lo += STORES_PER_PROCESS) {
      const part = opened.slice(lo, lo + STORES_PER_PROCESS);
      const work = mkdtempSync(join(directory, "work-"));
      const outcomes = await feed({ program: CHILD, args: [file, work] }, part.map(String));
      rmSync(work, { recursive: true, force: true });
      for (const bit of part) {
        const outcome = outcomes.get(String(bit)) ?? "never begun";
        assert.match(outcome, /^(same|before|found)/, `bit ${bit}, byte ${Math.floor(bit / 8)}`);
        counts[outcome.split(" ")[0] as keyof typeof counts] += 1;
      }
    }
    const walked = bits.length - silent.length;
    t.diagnostic(
      `${bits.length} of ${whole.length} bytes: ${walked} found by the walk; of ${silent.length} ` +
        `others, ${opened.length} opened: ${counts.found} found by checksums and counts, ` +
        `${counts.before} lead to the commit before, ${counts.same} unused`,
    );
    assert.ok(walked > 0 && counts.found > 0 && counts.same > 0);
  });

  /** Whether the bit is in the header's magic, version or page size, which are checked earlier. */
  function isHeadless(bit: number): boolean {
    const at = Math.floor(bit / 8) % PAGE_BYTES;
    const isMeta = bit < 2 * PAGE_BYTES * 8;
    return isMeta && ((at >= 24 && at < 32) || (at >= 48 && at < 52));
  }

  test("store: an undamaged file → passes the page check", () => {
    assert.equal(walkFinds(whole), false);
  });
});
