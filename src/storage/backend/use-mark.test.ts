import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { checkAfter, markUse, unmarkUse, type UseMark } from "./use-mark.ts";

function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-mark-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

test("markUse: counts consecutive unclean exits, and unmarkUse resets the count", (t) => {
  const directory = temporary(t);
  const marks = [markUse(directory), markUse(directory), markUse(directory)];
  assert.deepEqual(
    marks.map(({ ends }) => ends),
    [0, 1, 2],
  );
  unmarkUse(directory, marks[2] as UseMark);
  assert.equal(existsSync(join(directory, "in-use")), false);
  assert.equal(markUse(directory).ends, 0);
});

test("unmarkUse: closing a replaced store leaves the new store's in-use file in place", (t) => {
  const root = temporary(t);
  const [place, aside] = [join(root, "store"), join(root, "store.old")];
  mkdirSync(place);
  const old = markUse(place);
  renameSync(place, aside);
  mkdirSync(place);
  markUse(place);
  unmarkUse(place, old);
  assert.equal(markUse(place).ends, 1);
});

test("markUse: a corrupt marker still counts as an unclean exit and is rewritten", (t) => {
  const directory = temporary(t);
  const path = join(directory, "in-use");
  for (let at = 0; at < 2; at += 1) {
    for (let bit = 0; bit < 8; bit += 1) {
      unmarkUse(directory, markUse(directory));
      markUse(directory);
      const bytes = readFileSync(path);
      bytes[at] = (bytes[at] as number) ^ (1 << bit);
      writeFileSync(path, bytes);
      assert.ok(markUse(directory).ends >= 1);
      assert.match(readFileSync(path, "utf8"), /^[1-9][0-9]*\n$/);
    }
  }
});

test("checkAfter: after each further unclean exit, larger files have all their pages checked", (t) => {
  const path = join(temporary(t), "file");
  assert.equal(checkAfter({ ends: 0 }, path), "whole");
  const checks = (bytes: number): string[] => {
    writeFileSync(path, "");
    truncateSync(path, bytes);
    return [0, 1, 2, 9].map((ends) => checkAfter({ ends }, path));
  };
  assert.deepEqual(checks(64 << 20), ["whole", "whole", "whole", "whole"]);
  assert.deepEqual(checks((64 << 20) + 1), ["structure", "whole", "whole", "whole"]);
  assert.deepEqual(checks(2 ** 31), ["structure", "structure", "whole", "whole"]);
});
