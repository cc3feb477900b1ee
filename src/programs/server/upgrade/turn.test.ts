import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { type Sight, SLOT_MS, Turns } from "./turn.ts";

const DEAD_AFTER_MS = 60_000;
const STEP_MS = 500;

/** Members a, b, c and so on, of which the first that is not `down` leads. */
function sightOf(ownId: string, nowMs: number, changes: Record<string, object> = {}, count = 3) {
  const ids = "abcdefg".split("", count);
  const leader = ids.find((id) => !("error" in (changes[id] ?? {})));
  const members = ids.map((id) => ({
    ...{ id, name: id, isLearner: false, isReplica: false, clockMs: { min: nowMs, max: nowMs } },
    state: { status: { leader, committed: 5_000, applied: 5_000 } },
    ...changes[id],
  }));
  return { kind: "members", ownId, members } as Sight;
}

function outcomeOf(sightAt: (nowMs: number) => Sight): [string, string, number] {
  const turns = new Turns(DEAD_AFTER_MS);
  for (let nowMs = 0; ; nowMs += STEP_MS) {
    const { verdict, why } = turns.next(sightAt(nowMs), nowMs);
    if (verdict !== "wait") return [verdict, why, nowMs / 1_000];
  }
}

test("Turns: hosts that start at any times → each gets a turn, and never two are down", () => {
  for (let seed = 1; seed <= 200; seed += 1) {
    const prng = new Prng(seed);
    const count = prng.pick([2, 3, 5, 7]);
    const hosts = "abcdefg".split("", count).map((id) => ({
      ...{ id, turns: new Turns(DEAD_AFTER_MS), stoppedMs: Number.POSITIVE_INFINITY },
      startMs: prng.pick([0, prng.below(120) * STEP_MS]),
      // It answers as before while it shuts down.
      stopMs: prng.below(5_000),
      awayMs: 5_000 + prng.below(100_000),
    }));
    for (let nowMs = 0; hosts.some(({ stoppedMs }) => stoppedMs > nowMs); nowMs += STEP_MS) {
      const away = hosts.filter(
        (one) => nowMs >= one.stoppedMs && nowMs < one.stoppedMs + one.awayMs,
      );
      assert.ok(away.length <= 1, `seed ${seed}`);
      const down = away.filter(({ stoppedMs, stopMs }) => nowMs >= stoppedMs + stopMs);
      const changes = Object.fromEntries(down.map(({ id }) => [id, { error: "down" }]));
      for (const host of hosts.filter((one) => nowMs >= one.startMs && one.stoppedMs > nowMs)) {
        const sight = sightOf(host.id, nowMs, changes, count);
        const { verdict } = host.turns.next(sight, nowMs - host.startMs);
        assert.notEqual(verdict, "refuse", `seed ${seed}`);
        if (verdict !== "go") continue;
        assert.deepEqual(away, [], `seed ${seed}`);
        away.push(Object.assign(host, { stoppedMs: nowMs }));
      }
    }
  }
});

const HEALTHY = "the other members are healthy";
const status = { leader: "a", applied: 5_000 };
for (const [name, changes, outcome] of [
  ["a healthy cluster", {}, ["go", HEALTHY, 8]],
  ["a voter is down", { c: { error: "E" } }, ["refuse", "c does not answer: E", 300]],
  ["a replica is down", { c: { error: "E", isReplica: true } }, ["go", HEALTHY, 80]],
  ["a voter is etcd", { c: { state: undefined } }, ["go", HEALTHY, 8]],
  ["a full store", { c: { state: { status, failure: "ALARM NOSPACE" } } }, ["go", HEALTHY, 8]],
  [
    "a voter is fenced",
    { c: { state: { status, failure: "FENCED" } } },
    ["refuse", "c is not healthy: FENCED", 300],
  ],
  [
    "a voter lags",
    { c: { state: { status: { ...status, applied: 1 } } } },
    ["refuse", "c is catching up", 300],
  ],
  [
    "its own member gives no report",
    { b: { error: "E", state: undefined } },
    ["refuse", "this host's member does not answer: E", 300],
  ],
  [
    "no quorum",
    { b: { state: { status: {} } }, a: { error: "E" }, c: { error: "E" } },
    ["go", "this host's member has no leader", 15],
  ],
] as const) {
  test(`Turns: ${name} → ${outcome[0]} after ${outcome[2]} s`, () => {
    assert.deepEqual(
      outcomeOf((nowMs) => sightOf("b", nowMs, changes)),
      outcome,
    );
  });
}

test("Turns: the leader lets one round pass, and a single member none", () => {
  assert.equal(outcomeOf((nowMs) => sightOf("a", nowMs))[2], (3 * SLOT_MS) / 1_000);
  assert.equal(outcomeOf((nowMs) => sightOf("a", nowMs, {}, 1))[2], 0);
});

test("Turns: the reports are always too old to tell the slot → refused in the end", () => {
  const slow = (nowMs: number) => ({ a: { clockMs: { min: nowMs, max: nowMs + 3_000 } } });
  assert.equal(outcomeOf((nowMs) => sightOf("b", nowMs, slow(nowMs)))[0], "refuse");
});
