import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger, ManualTime, SimulatedDisk } from "#fakes";
import { permitWithoutData } from "#lineage";
import type { HostFacts } from "#recovery";
import { rows, voter } from "../../../test/support/fixtures/fleet-reports.ts";
import { lineageOf } from "../../../test/support/fixtures/lineage.ts";
import { Supervisor } from "./supervisor.ts";
import { WaitFile } from "./wait-file.ts";

const TIMEOUT_MS = 100;
const OWN = voter("a", lineageOf("a:9"), { leader: "a" });
const RIVAL = {
  ...voter("c", lineageOf("a:5 b:7"), { leader: "c", members: rows("c"), isIncumbent: true }),
  cluster: { id: "e", incarnation: "3" },
};

async function setUp(disk = new SimulatedDisk()) {
  await disk.makeDirectory("/data/member");
  const time = new ManualTime();
  const state = { others: [] as HostFacts[], isFenced: false, elect: () => undefined, left: 0 };
  const hosts = () => {
    const member = { ...OWN.member, isFenced: state.isFenced, isIncumbent: supervisor.isIncumbent };
    return [{ ...OWN, member, waitsFor: supervisor.waitsFor }, ...state.others];
  };
  const supervisor = new Supervisor(
    { hosts, repairUrls: () => undefined, leave: async () => void (state.left += 1) },
    { electionTimeoutMs: TIMEOUT_MS, clock: time, timers: time, logger: fakeLogger() },
  );
  supervisor.attach(
    {
      id: 1n,
      onLeaderChange: (listener) => {
        state.elect = listener;
        return () => undefined;
      },
      fleet: {
        fence: (reason) => void (state.isFenced = reason !== undefined),
        isFenced: () => state.isFenced,
        showHosts: () => undefined,
      },
    },
    await WaitFile.open(disk, "/data"),
  );
  return { supervisor, state, time, disk };
}

test("Supervisor: its side is elected beside one that serves → fenced at once, through silence and a restart, until that side gives way", async () => {
  const { supervisor, state, time, disk } = await setUp();
  state.others = [RIVAL];
  state.elect();
  assert.equal(state.isFenced, true);
  state.others = [];
  time.advance(1_000 * TIMEOUT_MS);
  await supervisor.carryOut(supervisor.review());
  assert.deepEqual([state.isFenced, supervisor.isIncumbent], [true, false]);

  const restarted = await setUp(disk);
  assert.equal(restarted.state.isFenced, true);
  restarted.state.others = [{ ...RIVAL, replacedBy: OWN.cluster }];
  await restarted.supervisor.carryOut(restarted.supervisor.review());
  assert.equal(restarted.state.isFenced, false);
  assert.equal((await setUp(disk)).state.isFenced, false);
});

test("Supervisor: a step that would break an invariant → fails, and the data stays", async () => {
  const { supervisor, state } = await setUp();
  const leave = { kind: "leave", reason: "disaster", permit: permitWithoutData() } as const;
  await assert.rejects(supervisor.carryOut({ ...leave, successor: RIVAL }), /stops serving before/);
  await assert.rejects(
    supervisor.carryOut({ kind: "set-replaced", by: RIVAL.cluster }),
    /only to a side that runs/,
  );
  assert.equal(state.left, 0);
});
