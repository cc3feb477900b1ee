/** Keeps the fuzzer's targets working. `npm run fuzz` also measures a corpus's coverage with it. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { loadTarget, TARGET_NAMES } from "./target.ts";

const { FUZZ_TARGET, FUZZ_CORPUS } = process.env;

for (const name of FUZZ_TARGET === undefined ? TARGET_NAMES : [FUZZ_TARGET]) {
  test(`fuzz target ${name}: accepts its seeds, and refuses some of their changes`, async () => {
    const target = await loadTarget(name);
    let refusals = 0;
    for (const [at, seed] of (await target.seeds()).entries()) {
      assert.ok(await target.fuzz(seed), `seed ${at}`);
      for (let byte = 1; byte < Math.min(40, seed.length); byte += 1) {
        if (!(await target.fuzz(Buffer.from(seed).fill(0xff, byte)))) refusals += 1;
      }
    }
    assert.ok(refusals > 0);
    if (FUZZ_CORPUS === undefined) return;
    for (const file of readdirSync(FUZZ_CORPUS)) {
      await target.fuzz(readFileSync(join(FUZZ_CORPUS, file)));
    }
  });
}
