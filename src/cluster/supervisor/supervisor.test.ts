import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger, ManualTime } from "#fakes";
import { permitWithoutData } from "#lineage";
import type { HostFacts } from "#recovery";
import { rows, voter } from "../../../test/support/fixtures/fleet-reports.ts";
import { lineageOf } from "../../../test/support/fixtures/lineage.ts";
import { Supervisor } from "./supervisor.ts";

const TIMEOUT_MS = 100;
const OWN = voter("a", lineageOf("a:9"), { leader: "a" });
const RIVAL = {
  ...voter("c", lineageOf("a:5 b:7"), { leader: "c", members: rows("c"), isIncumbent: true }),
  cluster: { id: "e", incarnation: "3" },
};

function setUp() {
  const time = new ManualTime();
  const state = { others: [] as HostFacts[], isFenced: false, elect: () => undefined, left: 0 };
  const hosts = () => {
    const member = { ...OWN.member, isFenced: state.isFenced, isIncumbent: supervisor.isIncumbent };
    return [{ ...OWN, member }, ...state.others];
  };
  const supervisor = new Supervisor(
    { hosts, repairUrls: () => undefined, leave: async () => void (state.left += 1) },
    { electionTimeoutMs: TIMEOUT_MS, clock: time, timers: time, logger: fakeLogger() },
  );
  supervisor.attach({
    onLeaderChange: (listener) => {
      state.elect = listener;
      return () => undefined;
    },
    fleet: {
      fence: (reason) => void (state.isFenced = reason !== undefined),
      isFenced: () => state.isFenced,
      showHosts: () => undefined,
    },
  });
  return { supervisor, state, time };
}

test("Supervisor: its side is elected beside one that serves → fenced at once, until that side has gone", () => {
  const { supervisor, state, time } = setUp();
  state.others = [RIVAL];
  state.elect();
  assert.equal(state.isFenced, true);
  state.others = [];
  const after = (timeouts: number): boolean[] => {
    time.advance(timeouts * TIMEOUT_MS);
    supervisor.review();
    return [state.isFenced, supervisor.isIncumbent];
  };
  assert.deepEqual(after(4), [true, false], "a few missed polls lift no fence");
  assert.deepEqual(after(1), [false, false]);
  assert.deepEqual(after(3), [false, true]);
});

test("Supervisor: a step that would break an invariant → fails, and the data stays", async () => {
  const { supervisor, state } = setUp();
  const leave = { kind: "leave", reason: "disaster", permit: permitWithoutData() } as const;
  await assert.rejects(supervisor.carryOut({ ...leave, successor: RIVAL }), /stops serving before/);
  await assert.rejects(
    supervisor.carryOut({ kind: "set-replaced", by: RIVAL.cluster }),
    /only to a side that runs/,
  );
  assert.equal(state.left, 0);
});
