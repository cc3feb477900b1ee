import assert from "node:assert/strict";
import { test } from "node:test";
import { SKIP_UNLESS_LONG } from "../../../support/harness/long-suite.ts";
import { TIMELINE_SCOPES } from "./scopes.ts";
import { breachText, exploreTimelines } from "./search.ts";

for (const scope of TIMELINE_SCOPES) {
  // Their twins with agents on all hosts, and on none, run in CI.
  const skip = scope.name.endsWith("-some-agents") && SKIP_UNLESS_LONG;
  test(`explore histories, ${scope.name}: every order of mishaps → no breach`, { skip }, (t) => {
    const { states, breaches } = exploreTimelines(scope, scope.small);
    t.diagnostic(`${states} states`);
    assert.ok(breaches.length === 0, breaches.map(breachText).join("\n"));
    assert.ok(states > 50);
  });
}

for (const [name, loss] of [
  ["backups", "a write is lost (disaster)"],
  ["backups", "disaster is silent about newer backups"],
  ["fleet", "a write is lost (removed)"],
  ["single", "a write is lost (copy)"],
]) {
  test(`explore histories without the gate: finds that ${loss}`, () => {
    const scope = TIMELINE_SCOPES.find((one) => one.name === name)!;
    const { breaches } = exploreTimelines(scope, scope.small, false);
    assert.ok(breaches.some(({ text }) => text === loss));
  });
}
