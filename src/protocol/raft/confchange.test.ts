/** Replays the configuration change scenarios: configurations, progress and refusals. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type ConfChangeOutcome,
  changeSimply,
  confStateOf,
  configOf,
  EMPTY_CONFIG,
  enterJoint,
  leaveJoint,
} from "./conf-change.ts";
import type { Progress } from "./progress.ts";
import { configText, progressText } from "../../../test/support/fixtures/raft-scenario-text.ts";
import {
  type Directive,
  parseChanges,
  readScenario,
  scenarioFiles,
} from "../../../test/support/fixtures/raft-testdata.ts";
import { Tracker } from "./tracker.ts";

function outcomeOf(tracker: Tracker, directive: Directive): ConfChangeOutcome {
  const changes = parseChanges(directive.input);
  switch (directive.command) {
    case "simple":
      return changeSimply(tracker.config, changes);
    case "enter-joint": {
      const autoLeave = directive.named.get("autoleave")?.[0] === "true";
      return enterJoint(tracker.config, changes, { autoLeave });
    }
    default:
      assert.equal(directive.command, "leave-joint");
      return leaveJoint(tracker.config);
  }
}

for (const file of scenarioFiles("confchange")) {
  test(`conf change scenario ${file.name}: every configuration and error matches the file`, () => {
    const tracker = new Tracker({ inflightMessagesMax: 10, inflightBytesMax: 0 });
    let lastIndex = 0;
    for (const directive of readScenario(file)) {
      const outcome = outcomeOf(tracker, directive);
      lastIndex += 1;
      if (outcome.kind === "refused") {
        assert.deepEqual([outcome.reason], directive.expected, directive.at);
        continue;
      }
      tracker.switchTo(outcome.config, outcome.joined, Math.max(lastIndex - 1, 1));
      const lines = tracker.ids.map((id) => {
        return `${id}: ${progressText(tracker.progress(id) as Progress)}`;
      });
      assert.deepEqual([configText(tracker.config), ...lines], directive.expected, directive.at);
      assert.deepEqual(configOf(confStateOf(tracker.config)), tracker.config, directive.at);
    }
  });
}

test("enterJoint: refuses a configuration without voters", () => {
  const outcome = enterJoint(EMPTY_CONFIG, parseChanges(["v1"]), { autoLeave: true });
  assert.deepEqual(outcome, {
    kind: "refused",
    reason: "can't make a zero-voter config joint",
  });
});

test("leaveJoint: refuses a configuration that is not joint", () => {
  const outcome = leaveJoint(EMPTY_CONFIG);
  assert.deepEqual(outcome, { kind: "refused", reason: "can't leave a non-joint config" });
});

test("changeSimply: a member removed and re-added in one change counts as newly joined", () => {
  const three = changeSimply(EMPTY_CONFIG, parseChanges(["v1"]));
  assert.equal(three.kind, "changed");
  const back = changeSimply(three.config, parseChanges(["v2", "r2 v2"]));
  assert.equal(back.kind, "changed");
  assert.deepEqual(back.joined, new Set([2n]));
});

test("configOf: rejects an invalid ConfState (RA-10)", () => {
  const state = { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [] };
  assert.equal(configOf({ ...state, autoLeave: true }), undefined);
  assert.equal(configOf({ ...state, learners: [1n], autoLeave: false }), undefined);
  assert.equal(configOf({ ...state, learnersNext: [2n], autoLeave: false }), undefined);
  assert.equal(configOf({ ...state, voters: [0n], autoLeave: false }), undefined);
  assert.ok(configOf({ ...state, autoLeave: false }));
});
