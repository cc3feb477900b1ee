import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type Choice,
  choose,
  type FoundTimeline,
  timelineAfter,
  timelineAtStart,
  type Match,
} from "./timeline-choice.ts";

/** Timelines 1, 2 and so on. Earlier ones reach further. */
function found(...matches: Match[]): FoundTimeline[] {
  return matches.map((match, at) => ({
    number: at + 1,
    match,
    lastIndex: 100 - at,
    hasOwnFiles: false,
  }));
}

test("timelineAtStart: continues the timeline with the best evidence, and never guesses beside a copy", () => {
  const rows: [Match[], number][] = [
    [[], 1],
    [["unknown"], 1],
    [["forked"], 2],
    [["same", "forked"], 1],
    [["same", "plausible"], 1],
    [["same", "same"], 2],
    [["forked", "plausible"], 2],
    [["unknown", "unknown"], 1],
    [["forked", "unknown"], 3],
    [["held", "forked"], 1],
    [["unknown", "forked", "held"], 3],
  ];
  for (const [matches, number] of rows) {
    assert.equal(timelineAtStart(found(...matches)), number, matches.join());
  }
});

test("timelineAfter: stays unless the timeline has forked or other members have moved on", () => {
  const rows: [Match[], boolean, number][] = [
    [["same", "forked"], false, 1],
    [["same", "plausible"], false, 1],
    [["same", "same"], false, 2],
    [["forked"], true, 2],
    [[], true, 2],
    [["forked", "plausible"], true, 2],
    [["forked", "unknown"], true, 3],
  ];
  for (const [matches, hasForked, number] of rows) {
    assert.equal(
      timelineAfter(found(...matches), { number: 1, hasForked }),
      number,
      matches.join(),
    );
  }
});

test("timelineAfter: never goes back, nor into a directory that a copy has written to", () => {
  assert.equal(timelineAfter(found("same", "forked"), { number: 2, hasForked: true }, 5), 8);
  const taken = found("forked", "plausible").map((one) => ({ ...one, hasOwnFiles: true }));
  assert.equal(timelineAfter(taken, { number: 1, hasForked: true }), 3);
});

test("choose: stays, or moves on for good, and skips at random only after an earlier move", () => {
  const entropy = { bytes: () => Buffer.of(0, 5) };
  const at = (state: "using" | "forked", number: number, hasMoved = false): Choice => ({
    state,
    number,
    hasMoved,
  });
  const rows: [Choice, Match[], Choice][] = [
    [{ state: "unchosen" }, ["forked"], at("using", 2)],
    [at("using", 1), ["same"], at("using", 1)],
    [at("using", 1), ["forked"], at("using", 2, true)],
    [at("forked", 1), ["same"], at("using", 2, true)],
    [at("using", 1), ["same", "same"], at("using", 2, true)],
    [at("using", 2, true), ["forked", "same"], at("using", 2, true)],
    [at("using", 2, true), ["forked", "forked"], at("using", 8, true)],
  ];
  for (const [before, matches, after] of rows) {
    assert.deepEqual(choose(before, found(...matches), entropy), after, matches.join());
  }
});
