import assert from "node:assert/strict";
import { test } from "node:test";
import type { CompactionMode, CompactionRequest } from "#member";
import { compactionFindings, type CompactionView, recordCompaction } from "./compaction.ts";

const OFF = { mode: "off" } as const;
const SPACE = { mode: "space", periodMs: 300_000 } as const;
const HOURLY = { mode: "periodic", periodMs: 3_600_000 } as const;
const UNKNOWN = { mode: "unknown" } as const;

/** s: space. p: periodic for an hour. o: off. r: only a retention of an hour. */
const REQUESTS: Record<string, CompactionRequest> = {
  s: { retention: SPACE, namesMode: true },
  p: { retention: HOURLY, namesMode: true },
  o: { retention: OFF, namesMode: true },
  r: { retention: HOURLY, namesMode: false },
};

/** A letter of `flags` for each host. The first ones vote, one for each element of `running`. */
function viewOf(
  compaction: CompactionMode | undefined,
  flags: string,
  running: readonly (CompactionMode | undefined)[] = [compaction, compaction, compaction],
): CompactionView {
  const hosts = Array.from(flags, (letter, at) => ({
    name: `h${at + 1}`,
    compactionRequest: REQUESTS[letter],
    member: { compaction: running[at] },
  }));
  const members = running.map((_, at) => ({ isLearner: false, agent: hosts[at] }));
  return { record: { size: 3, compaction }, members, hosts };
}

const change = (...args: Parameters<typeof viewOf>): unknown =>
  recordCompaction(viewOf(...args))?.changes?.compaction;

test("recordCompaction: only the flags of most voters change the mode", () => {
  assert.deepEqual(change(OFF, "ss-"), SPACE);
  assert.deepEqual(change(SPACE, "oo-"), OFF);
  assert.deepEqual(change(UNKNOWN, "-pp"), HOURLY);
  for (const flags of ["---", "s--", "sp-", "s--ss", "s"])
    assert.equal(change(OFF, flags), undefined);
  assert.equal(change(SPACE, "sss"), undefined);
});

test("recordCompaction: one voter after a recovery → its flags do not speak for the fleet", () => {
  assert.equal(change(OFF, "s--", [OFF]), undefined);
  assert.deepEqual(change(OFF, "s", [OFF]), SPACE);
});

test("recordCompaction: a retention alone → never replaces another mode with periodic", () => {
  assert.deepEqual(change(SPACE, "rrr"), { mode: "space", periodMs: HOURLY.periodMs });
  assert.deepEqual(change(OFF, "rrr"), HOURLY);
  assert.deepEqual(change(UNKNOWN, "rrr"), HOURLY);
  assert.equal(change({ mode: "revision", revisions: 9 }, "rrr"), undefined);
});

test("recordCompaction: nothing is recorded yet → the mode that most voters run with", () => {
  assert.deepEqual(change(undefined, "---", [SPACE, SPACE, UNKNOWN]), SPACE);
  assert.deepEqual(change(undefined, "s--", [OFF, OFF, OFF]), OFF);
  assert.equal(change(undefined, "s--", [OFF, undefined, undefined]), undefined);
});

test("compactionFindings: hosts that ask for something else → each with the flag that differs", () => {
  const problems = (...args: Parameters<typeof viewOf>): string[] =>
    compactionFindings(viewOf(...args)).map(({ problem }) => problem.split(" differs")[0] ?? "");
  assert.deepEqual(problems(SPACE, "s--"), []);
  assert.deepEqual(problems(SPACE, "pr-o"), [
    "--auto-compaction-mode of h1, h4",
    "--auto-compaction-retention of h2",
  ]);
  assert.equal(compactionFindings(viewOf(UNKNOWN, "---"))[0]?.state, "compaction-unknown");
});

test("recordCompaction: most voters have run without the record since → the mode that they run with", () => {
  const changeIf = (doubting: number): unknown => {
    const view = viewOf(SPACE, "---", [UNKNOWN, UNKNOWN, UNKNOWN]);
    const members = view.members.map((row, at) => ({
      ...row,
      agent: { name: "h", member: { compaction: UNKNOWN, distrustsCompaction: at < doubting } },
    }));
    return recordCompaction({ ...view, members })?.changes?.compaction;
  };
  assert.deepEqual([1, 2].map(changeIf), [undefined, UNKNOWN]);
});
