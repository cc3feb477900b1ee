import assert from "node:assert/strict";
import { test } from "node:test";
import type { Lineage } from "#lineage";
import { chosenOver, lineageOf } from "../../../../test/support/fixtures/lineage.ts";
import { readMarker } from "../location/marker-files.ts";
import { permitToRestore } from "../restore/restore-permit.ts";
import { type BackupTimeline, chooseTimeline } from "./succession.ts";

function timeline(name: string, lineage: Lineage | undefined, ...files: string[]): BackupTimeline {
  const markers = files.flatMap((file) => readMarker(file) ?? []);
  return { name, incarnation: name.replace(/\..*/, ""), lineage, revision: 9, markers };
}

function choice(...all: BackupTimeline[]): string | undefined {
  const { chosen, ambiguity } = chooseTimeline(all);
  assert.deepEqual(chooseTimeline(all.toReversed()), chooseTimeline(all));
  return chosen?.name ?? ambiguity;
}

const [EARLY, LATE] = [lineageOf("a:5"), lineageOf("a:9")];
const ORIGINAL = timeline("aa", LATE);

test("chooseTimeline: chooses only one that holds or has discarded the writes of all others", () => {
  assert.equal(choice(ORIGINAL, timeline("bb", chosenOver(LATE))), "bb");
  assert.equal(choice(ORIGINAL, timeline("bb", chosenOver(EARLY, LATE))), "bb");
  assert.equal(choice(ORIGINAL, timeline("bb", chosenOver(EARLY))), "forked");
  assert.equal(choice(ORIGINAL, timeline("bb", chosenOver(EARLY, lineageOf("a:8")))), "forked");
  assert.equal(choice(ORIGINAL, timeline("bb", lineageOf("b:99"))), "unrelated");
  assert.equal(choice(ORIGINAL, timeline("bb", undefined)), "unrelated");
  assert.equal(choice(ORIGINAL, timeline("bb", lineageOf(""))), "aa");
});

test("chooseTimeline: a wrong clock and overlapping revisions → the lineages decide", () => {
  const at = (ms: number) => ({
    names: [],
    ancestors: [],
    firstRevision: 1,
    firstMs: ms,
    lastMs: ms,
    lastWriteMs: ms,
  });
  const restored = { ...timeline("bb", chosenOver(LATE)), files: at(0) };
  assert.equal(choice({ ...ORIGINAL, files: at(5_000) }, restored), "bb");
});

test("chooseTimeline: a copy does not succeed its idle original, unless an operator chose it", () => {
  const [restored, running] = [chosenOver(LATE), timeline("aa", LATE, "beside_bb")];
  assert.equal(choice(ORIGINAL, timeline("aa.2", lineageOf("a:9 b:12"))), "sameIncarnation");
  assert.equal(choice(ORIGINAL, timeline("bb", restored, "copies_aa")), "beside");
  assert.equal(choice(running, timeline("bb", restored)), "beside");
  assert.equal(choice(running, timeline("bb", chosenOver(EARLY, LATE))), "beside");
  assert.equal(choice(running, timeline("bb", restored, "replaces_aa")), "bb");
  assert.equal(choice(running, timeline("bb", chosenOver(chosenOver(EARLY), LATE))), "bb");
  assert.equal(choice(ORIGINAL, timeline("aa.2", chosenOver(EARLY, LATE))), "aa.2");
  assert.equal(
    choice(timeline("aa", chosenOver(LATE, restored)), timeline("bb", restored, "copies_aa")),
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
