import assert from "node:assert/strict";
import { test } from "node:test";
import type { Lineage } from "#lineage";
import { chosenOver, lineageOf } from "../../../test/support/fixtures/lineage.ts";
import { readMarker } from "./marker-files.ts";
import { permitToRestore } from "./restore-permit.ts";
import { type BackupHistory, chooseHistory } from "./succession.ts";

function history(name: string, lineage: Lineage | undefined, ...files: string[]): BackupHistory {
  const markers = files.flatMap((file) => readMarker(file) ?? []);
  return { name, incarnation: name.replace(/\..*/, ""), lineage, revision: 9, markers };
}

function choice(...all: BackupHistory[]): string | undefined {
  const { chosen, ambiguity } = chooseHistory(all);
  assert.deepEqual(chooseHistory(all.toReversed()), chooseHistory(all));
  return chosen?.name ?? ambiguity;
}

const [EARLY, LATE] = [lineageOf("a:5"), lineageOf("a:9")];
const ORIGINAL = history("aa", LATE);

test("chooseHistory: chooses only one that holds or has discarded the writes of all others", () => {
  assert.equal(choice(ORIGINAL, history("bb", chosenOver(LATE))), "bb");
  assert.equal(choice(ORIGINAL, history("bb", chosenOver(EARLY, LATE))), "bb");
  assert.equal(choice(ORIGINAL, history("bb", chosenOver(EARLY))), "forked");
  assert.equal(choice(ORIGINAL, history("bb", chosenOver(EARLY, lineageOf("a:8")))), "forked");
  assert.equal(choice(ORIGINAL, history("bb", lineageOf("b:99"))), "unrelated");
  assert.equal(choice(ORIGINAL, history("bb", undefined)), "unrelated");
  assert.equal(choice(ORIGINAL, history("bb", lineageOf(""))), "aa");
});

test("chooseHistory: a wrong clock and overlapping revisions → the lineages decide", () => {
  const at = (ms: number) => ({
    names: [],
    ancestors: [],
    firstRevision: 1,
    firstMs: ms,
    lastMs: ms,
    lastWriteMs: ms,
  });
  const restored = { ...history("bb", chosenOver(LATE)), files: at(0) };
  assert.equal(choice({ ...ORIGINAL, files: at(5_000) }, restored), "bb");
});

test("chooseHistory: a copy does not succeed its idle original, unless an operator chose it", () => {
  const [restored, running] = [chosenOver(LATE), history("aa", LATE, "beside_bb")];
  assert.equal(choice(ORIGINAL, history("aa.2", lineageOf("a:9 b:12"))), "diverged");
  assert.equal(choice(ORIGINAL, history("bb", restored, "copies_aa")), "beside");
  assert.equal(choice(running, history("bb", restored)), "beside");
  assert.equal(choice(running, history("bb", chosenOver(EARLY, LATE))), "beside");
  assert.equal(choice(running, history("bb", restored, "replaces_aa")), "bb");
  assert.equal(choice(running, history("bb", chosenOver(chosenOver(EARLY), LATE))), "bb");
  assert.equal(choice(ORIGINAL, history("aa.2", chosenOver(EARLY, LATE))), "aa.2");
  assert.equal(
    choice(history("aa", chosenOver(LATE, restored)), history("bb", restored, "copies_aa")),
    "aa",
  );
});

test("permitToRestore: an older state is refused, unless an operator named it", () => {
  assert.throws(
    () => permitToRestore(EARLY, [ORIGINAL], false),
    /aa-\* \(up to revision 9\) hold writes/,
  );
  assert.deepEqual(permitToRestore(LATE, [ORIGINAL], false).permit.waived, []);
  const { permit, leftOut } = permitToRestore(EARLY, [ORIGINAL], true);
  assert.deepEqual(
    [permit.waived, leftOut],
    [LATE.spans, [{ name: "aa", revision: 9, writes: 4 }]],
  );
});
