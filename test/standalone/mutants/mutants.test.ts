/** Checks that all patches still apply, and runs a few mutants. `npm run mutants` runs them all. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { Copy, type Patch, patched } from "../../support/harness/patched-copy.ts";
import { ROOT } from "../../support/harness/process.ts";
import { MUTANTS, mutantNamed } from "./list.ts";
import { hunt } from "./runner.ts";
import { SYNC, SYNCING_DIRECTORIES, SYNCS_WITHOUT_MUTANT } from "./syncs.ts";

/** One for the explorer and one for the simulator. The gate runs them all. */
const HUNTED = ["commit-old-term-by-counting", "14370-one-member-ack-before-fsync"];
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

/** Whether the patch changes the code that begins at `offset`, and does not just quote it. */
function changes({ search, replace }: Patch, text: string, offset: number): boolean {
  const start = text.indexOf(search);
  if (start < 0 || offset < start || offset >= start + search.length) return false;
  const [code = ""] = search.slice(offset - start).split("\n");
  return !replace.includes(code);
}

test("mutants: each sync of the WAL, the store and the data directory → a mutant removes it, or it is a listed exception", () => {
  const patches = MUTANTS.flatMap((mutant) => mutant.patches);
  const exceptions = SYNCS_WITHOUT_MUTANT.map((exception) => ({ ...exception, replace: "" }));
  const unused = new Set(exceptions);
  const unchecked: string[] = [];
  const patterns = SYNCING_DIRECTORIES.map((directory) => `${directory}/**/*.ts`);
  for (const file of globSync(patterns, { cwd: ROOT, exclude: ["**/*.test.ts"] })) {
    const text = readFileSync(join(ROOT, file), "utf8");
    for (const { index } of text.matchAll(SYNC)) {
      const covers = (patch: Patch): boolean => patch.file === file && changes(patch, text, index);
      if (patches.some(covers)) continue;
      const exception = exceptions.find(covers);
      if (exception !== undefined) unused.delete(exception);
      else unchecked.push(`${file}:${text.slice(0, index).split("\n").length}`);
    }
  }
  assert.deepEqual(unchecked, [], "add a mutant or an exception to syncs.ts");
  assert.deepEqual([...unused], [], "remove these exceptions from syncs.ts");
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
