/** Checks that all patches still apply, and runs a few mutants. `npm run mutants` runs them all. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { Copy, patched } from "../../support/harness/patched-copy.ts";
import { ROOT } from "../../support/harness/process.ts";
import { MUTANTS, mutantNamed } from "./list.ts";
import { hunt } from "./runner.ts";

const HUNTED = [
  "commit-old-term-by-counting",
  "follower-read-among-five",
  "14370-one-member-ack-before-fsync",
  "18667-compacted-read-in-transaction",
  "lock-waiter-deletes-adopted-key",
  "client-auth-enable-ends-watches",
];
const SEEDS = 40;

test(`mutants: the patches of all ${MUTANTS.length} mutants → each matches the sources exactly once`, () => {
  const names = new Set(MUTANTS.map(({ name }) => name));
  assert.equal(names.size, MUTANTS.length, "names are unique");
  for (const { name, patches } of MUTANTS) {
    for (const patch of patches) {
      const text = readFileSync(join(ROOT, patch.file), "utf8");
      assert.notEqual(patched(text, patch), text, name);
    }
  }
});

test("patched: a patch that matches never or twice → throws, naming the file", () => {
  const patch = { file: "a.ts", search: "one", replace: "two" };
  assert.throws(() => patched("nothing", patch), /a\.ts has 0 places with "one", not 1/);
  assert.throws(() => patched("one one", patch), /a\.ts has 2 places/);
});

let copy: Copy | undefined;
after(() => copy?.dispose());

for (const name of HUNTED) {
  test(`mutants: ${name} → caught`, async (t) => {
    copy ??= new Copy();
    const options = { firstSeed: 1, seeds: SEEDS, minutesMax: 5 };
    const { found } = await hunt(copy, mutantNamed(name), options);
    t.diagnostic(`${found.check} after ${found.tried}`);
    assert.ok(found.isCaught, `${name} lives after ${found.tried}\n${found.text}`);
  });
}

test("mutants: a patch that does not compile → not caught", async () => {
  copy ??= new Copy();
  const mutant = mutantNamed("proposed-again");
  const patches = mutant.patches.map((patch) => ({ ...patch, replace: "this.#missing = 1;" }));
  const options = { firstSeed: 1, seeds: 1, minutesMax: 5 };
  const { found } = await hunt(copy, { ...mutant, patches }, options);
  assert.deepEqual([found.isCaught, found.tried], [false, "a patch that does not run"]);
});
