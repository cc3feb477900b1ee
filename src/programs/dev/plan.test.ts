import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { DevOptions } from "./options.ts";
import { keepPlan, makePlan, PlanError } from "./plan.ts";

const NOTHING: DevOptions = {
  members: undefined,
  dataDirectory: undefined,
  basePort: undefined,
  killLeaderEveryMs: 0,
  memberFlags: [],
};

function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-plan-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

test("makePlan: defaults to three members on ports from 2379, in a temporary directory", (t) => {
  const plan = makePlan({ ...NOTHING, memberFlags: ["--log-level", "debug"] });
  t.after(() => rmSync(plan.directory, { recursive: true }));
  assert.equal(plan.isTemporary, true);
  assert.ok(existsSync(plan.directory));
  assert.equal(plan.endpoints, "127.0.0.1:2379,127.0.0.1:2381,127.0.0.1:2383");
  assert.deepEqual(
    plan.members.map(({ name, peerPort }) => [name, peerPort]),
    [
      ["m1", 2380],
      ["m2", 2382],
      ["m3", 2384],
    ],
  );
  const flags = plan.members[1]?.flags ?? [];
  const cluster = "m1=http://127.0.0.1:2380,m2=http://127.0.0.1:2382,m3=http://127.0.0.1:2384";
  assert.equal(flags[flags.indexOf("--initial-cluster") + 1], cluster);
  assert.deepEqual(flags.slice(-2), ["--log-level", "debug"], "last, so that they count");
});

test("makePlan: a data directory remembers its members and ports, and rejects different ones", (t) => {
  const dataDirectory = join(temporary(t), "cluster");
  const first = makePlan({ ...NOTHING, dataDirectory, members: 5, basePort: 21_000 });
  assert.equal(first.isTemporary, false);
  // Until the plan is saved, other ports can still be chosen, for example if one was in use.
  assert.equal(makePlan({ ...NOTHING, dataDirectory, basePort: 22_000 }).basePort, 22_000);
  keepPlan(first);
  assert.deepEqual(makePlan({ ...NOTHING, dataDirectory }), first);
  assert.throws(
    () => makePlan({ ...NOTHING, dataDirectory, members: 3 }),
    (error: Error) => error instanceof PlanError && /a cluster of 5 members/.test(error.message),
  );
  assert.throws(() => makePlan({ ...NOTHING, dataDirectory, basePort: 1 }), /ports from 21000/);
  writeFileSync(join(dataDirectory, "dev.json"), "{");
  assert.throws(() => makePlan({ ...NOTHING, dataDirectory }), /dev\.json is damaged/);
});

test("makePlan: only a new cluster without compaction flags compacts for space", (t) => {
  const dataDirectory = temporary(t);
  const compacts = (...memberFlags: string[]) =>
    makePlan({ ...NOTHING, dataDirectory, memberFlags }).members[0]?.flags.includes("space");
  assert.equal(compacts(), true);
  assert.equal(compacts("--auto-compaction-retention=1h"), false);
  writeFileSync(join(dataDirectory, "dev.json"), '{"members":3,"basePort":2379}');
  keepPlan(makePlan({ ...NOTHING, dataDirectory }));
  assert.equal(compacts(), false);
});

test("makePlan: with sites → members are dealt to zones, and listen behind their peer ports", (t) => {
  const options = { ...NOTHING, dataDirectory: temporary(t), sites: { count: 3, latencyMs: 40 } };
  const { members } = makePlan({ ...options, members: 4, basePort: 100 });
  const names = ["--zone", "--initial-advertise-peer-urls", "--listen-peer-urls"];
  assert.deepEqual(
    members.map(({ flags }) =>
      names.map((name) => flags[flags.indexOf(name) + 1]?.replace(/.*:/, "")).join(),
    ),
    ["site1,101,108", "site2,103,109", "site3,105,110", "site1,107,111"],
  );
  assert.equal(makePlan({ ...options, sites: { count: 5, latencyMs: 1 } }).members.length, 5);
  assert.throws(() => makePlan({ ...options, members: 2 }), /2 members cannot fill 3 sites/);
  assert.throws(() => makePlan({ ...options, members: 9, basePort: 65_515 }), /lower --base-port/);
});

test("makePlan: a directory that cannot be created → PlanError", (t) => {
  const file = join(temporary(t), "file");
  writeFileSync(file, "");
  assert.throws(
    () => makePlan({ ...NOTHING, dataDirectory: join(file, "x") }),
    (error: Error) => error instanceof PlanError && /cannot use/.test(error.message),
  );
});
