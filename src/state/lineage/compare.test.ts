import assert from "node:assert/strict";
import { test } from "node:test";
import { chosenOver, lineageOf as of } from "../../../test/support/fixtures/lineage.ts";
import { areForked, countLacking, coverage, overrules, standing } from "./compare.ts";
import { forkSides } from "./fork-sides.ts";
import { abridged, withDecision } from "./lineage.ts";
import { isMissingWrites } from "./old-peers.ts";

test("coverage: a store holds its own past, and lacks what came later or beside it", () => {
  const holder = of("a:5 b:9");
  for (const past of ["", "a:3", "a:5", "a:5 b:9"])
    assert.equal(coverage(holder, of(past)), "holds");
  for (const other of ["a:6", "a:5 b:10", "a:5 c:7", "d:2"])
    assert.equal(coverage(holder, of(other)), "lacks", other);
  assert.equal(areForked(holder, of("a:5 c:9")), true);
  assert.equal(areForked(holder, of("a:5 b:10")), false);
});

test("coverage: a mark from before the upgrade, or older than the lineage → unknown, and no fork", () => {
  assert.equal(coverage(of("b:9", 5), of("a:5")), "unknown");
  assert.equal(coverage(of("b:9", 5), of("a:6")), "lacks");
  assert.equal(coverage(of("b:9"), of("", 5)), "unknown");
  assert.equal(coverage(undefined, of("a:5")), "unknown");
  assert.equal(coverage(undefined, of("")), "holds");
  const short = abridged(of("a:5 b:9 c:12"), 2);
  assert.equal(coverage(short, of("a:4")), "unknown");
  assert.equal(areForked(short, of("a:4")), false);
  assert.equal(areForked(short, of("a:4 d:6")), true);
});

test("coverage: a restore numbers the log from the start → its writes are still told apart", () => {
  const original = of("a:900", 800);
  const restored = withDecision(original, { seed: "restore", index: 3, waived: [] });
  assert.equal(coverage(original, restored), "lacks");
  assert.equal(coverage(restored, original), "holds");
  assert.equal(coverage(abridged(restored, 1), of("b:7")), "lacks");
});

test("coverage: a discard record covers the writes that were shown and hosts that lag, but no later write", () => {
  const kept = chosenOver(of("a:5 b:9"), of("a:6 c:8 d:10"));
  for (const shown of ["a:6", "a:6 c:7", "a:6 c:8 d:10"])
    assert.equal(coverage(kept, of(shown)), "discarded");
  assert.equal(coverage(kept, of("a:6 c:8 d:11")), "lacks");
  assert.equal(countLacking(kept, of("a:6 c:8 d:11 e:13")), 3);
  assert.equal(countLacking(of("a:5 b:9"), of("a:6 c:8 d:10")), 5);
});

test("coverage: both sides were chosen → neither covers the other, until one is chosen again", () => {
  const [east, west] = [of("a:5 b:9"), of("a:5 c:9")];
  const [keptEast, keptWest] = [chosenOver(east, west), chosenOver(west, east)];
  assert.deepEqual(
    [coverage(keptEast, keptWest), coverage(keptWest, keptEast)],
    ["lacks", "lacks"],
  );
  const again = chosenOver(keptWest, keptEast);
  assert.equal(coverage(again, keptEast), "discarded");
  assert.deepEqual([overrules(again, keptEast), overrules(keptEast, again)], [true, false]);
});

test("overrules: the side that was not chosen, even after further writes, but no host that lags", () => {
  const kept = chosenOver(of("a:5 b:9"), of("a:7"));
  assert.equal(overrules(kept, of("a:7 c:9")), true);
  assert.equal(overrules(kept, of("a:5")), false);
  assert.equal(overrules(kept, of("a:5 d:8")), false);
});

test("standing: only committed writes put a member ahead, and a whole log can hold them", () => {
  const side = (committed: string, logged = committed) => ({
    committed: of(committed),
    logged: of(logged),
  });
  assert.equal(standing(side("a:5"), side("a:3")), "ahead");
  assert.equal(standing(side("a:5"), side("a:3", "a:6")), "level");
  assert.equal(standing(side("a:3", "a:9"), side("a:3 b:5")), "behind");
  assert.equal(standing(side("a:4"), side("a:3 b:5")), "forked");
});

test("isMissingWrites: revisions count only where the lineages cannot be compared", () => {
  const holder = { lineage: of("a:5 b:9"), revision: 10 };
  assert.equal(isMissingWrites(holder, { lineage: of("a:6"), revision: 7 }), true);
  assert.equal(isMissingWrites(holder, { lineage: of("a:5"), revision: 11 }), false);
  assert.equal(isMissingWrites(holder, { lineage: undefined, revision: 11 }), true);
});

test("forkSides: an operator has agreed to lose some writes of a side that runs → all are counted", () => {
  const own = { name: "h1", lineage: chosenOver(of("a:5 b:9"), of("a:7")) };
  assert.equal(forkSides(own, [{ name: "h2", lineage: of("a:8") }]).theirs.writes, 3);
});

test("forkSides: the other side is described by its furthest host", () => {
  const others = [
    { name: "h2", lineage: of("a:6") },
    { name: "h3", lineage: of("a:7") },
  ];
  assert.deepEqual(forkSides({ name: "h1", lineage: of("a:5 b:9") }, others), {
    ours: { hosts: ["h1"], revision: 10, writes: 4 },
    theirs: { hosts: ["h2", "h3"], revision: 8, writes: 2 },
  });
});
