import assert from "node:assert/strict";
import { test } from "node:test";
import { checkDisaster } from "#recovery";
import { CLUSTER, host, member, rows } from "../../../../test/support/fixtures/fleet-reports.ts";
import { next, view } from "../../../../test/support/fixtures/fleet-view.ts";
import { decideHost } from "../host/decide.ts";
import { type FleetRecord, mayGetLeadership, readRecord, recordAfterDisaster } from "../record.ts";
import { planCommand } from "./commands.ts";
import { plan } from "./plan.ts";
import { missingStandbys } from "./standbys.ts";

const EAST = { voterZones: ["e"] };
const WEST = { voterZones: ["w"] };
const VOTERS = "a:e b:e c:e";
const REPLICAS = "x:w:learner y:w:learner z:w:learner";

function assertSteps(cases: [string, string, Partial<FleetRecord>?][], record: object): void {
  for (const [hosts, wanted, more] of cases)
    assert.equal(next(hosts, { ...record, ...more }), wanted, hosts);
}

test("plan: each host outside the voter zones gets a replica, which is neither promoted nor removed", () => {
  const nine = "r s t u v w x y z".replaceAll(/\w/g, "$&:w:learner");
  assertSteps(
    [
      [`${VOTERS} x:w:standby`, "add x as a replica"],
      ["a:e b:e:standby x:w:standby", "add b as a learner"],
      [`${VOTERS} x:w:learner,joining y:w:standby`, "[catching-up]"],
      [`${VOTERS} x:w:learner,behind y:w:standby`, "add y as a replica"],
      [`${VOTERS} ${REPLICAS}`, "3 of 3 voters and 3 of 3 replicas are healthy"],
      [
        `${VOTERS} x:w:learner,dead`,
        "3 of 3 voters and 0 of 1 replicas are healthy; the fleet does not replace a replica that is down, so check or drain x",
      ],
      [
        `${VOTERS} x:w:learner,behind`,
        "3 of 3 voters and 0 of 1 replicas are healthy; x is catching up",
      ],
      [`${VOTERS} x:w:learner,joining,dead`, "remove x"],
      [`${VOTERS} x:w:learner,wiped`, "remove x"],
      [`${VOTERS} x:w:learner,dead`, "remove x", { drained: ["x"] }],
      [`a:e b:e c:e:dead ${REPLICAS}`, "[no-standby]"],
      ["a:e b:e c:e:dead d:e:standby x:w:learner,joining", "add d as a learner"],
      [`${VOTERS} ${nine} q:w:standby`, "[voter-zones]"],
    ],
    EAST,
  );
});

test("plan: a replica that is down or behind does not hold back a restart", () => {
  const restart = {
    state: "running",
    pending: [{ host: "b", name: "b", boot: "boot-b" }],
  } as const;
  assert.equal(next(`${VOTERS} x:w:learner,dead`, { ...EAST, restart }), "restart b");
  const current = { host: "x", name: "x", boot: "earlier" };
  const waiting = { ...EAST, restart: { ...restart, current } };
  assert.equal(next(`${VOTERS} x:w:learner,behind`, waiting), "x is back with version 1");
});

test("plan: a switchover promotes one, removes one, waits for its replica, and repeats", () => {
  assertSteps(
    [
      [`${VOTERS} ${REPLICAS}`, "promote x to a voter"],
      [`${VOTERS} x:w y:w:learner z:w:learner`, "remove c"],
      ["a:e b:e c:e:removed x:w y:w:learner z:w:learner", "[catching-up]"],
      ["a:e b:e c:e:standby x:w y:w:learner z:w:learner", "add c as a replica"],
      ["a:e b:e c:e:learner,joining x:w y:w:learner z:w:learner", "[catching-up]"],
      ["a:e b:e c:e:learner x:w y:w:learner z:w:learner", "promote y to a voter"],
      ["a:e x:w y:w z:w", "transfer the leadership to x before a is removed"],
      ["x:w a:e y:w z:w", "remove a"],
      ["x:w y:w z:w v:w:learner", "remove learner v"],
      // The removed voter's host is gone, or the new site fails.
      ["a:e b:e x:w y:w:learner z:w:learner", "promote y to a voter"],
      [`${VOTERS} x:w:down y:w:learner`, "[dead-after]"],
      ["a:e b:e x:w y:w:learner,behind z:w:learner", "promote z to a voter"],
      ["a:e x:w y:w", "[no-standby]"],
      ["a:e b:e:down c:e x:w y:w:learner", "remove b"],
      [`${VOTERS} x:w:behind y:w:learner`, "remove c"],
      [`${VOTERS} x:w:learner,dead y:w:learner,dead`, "[no-standby]"],
      [`${VOTERS} x:w:learner,dead y:w:standby`, "add y as a learner"],
      ["x:w y:w z:w v:w:learner,dead", "remove v"],
      [`${VOTERS} x:w:learner,small y:w:learner`, "promote y to a voter"],
      [`${VOTERS} x:w:learner,small`, "[voter-zones]"],
      // Another replica is joining, or the removed voter's host has failed to.
      [`${VOTERS} x:w:learner q:n:learner,joining`, "promote x to a voter"],
      ["a:e b:e c:e:learner,joining x:w y:w:learner", "promote y to a voter", { failedHost: "c" }],
      // Regression: c and y were invited in turn for ever, and each invitation voided the other.
      ["a:e b:e c:e:standby x:w y:w:standby", "add y as a learner", { failedHost: "c" }],
    ],
    WEST,
  );
});

test("plan: a replica that is still copying the store holds back the switchover and the next copy", () => {
  assertSteps(
    [
      ["a:e b:e c:e:learner,copying x:w y:w:learner", "[catching-up]"],
      ["a:e b:e c:e:learner,down x:w y:w:learner", "[catching-up]"],
      ["a:e b:e c:e:learner,dead x:w y:w:learner", "promote y to a voter"],
      ["x:w y:w a:e:down c:e:learner,down z:w:learner", "promote z to a voter"],
      ["x:w y:w z:w a:e:learner,copying", "[catching-up]"],
      ["x:w y:w z:w a:e:learner,copying b:e:standby", "[catching-up]"],
    ],
    WEST,
  );
});

test("plan: a restart waits until a replica serves again, and goes on without it after --dead-after", () => {
  const current = { host: "x", name: "x", boot: "earlier" };
  const record = { ...EAST, restart: { state: "running", pending: [], current } } as const;
  assert.equal(next(`${VOTERS} x:w:learner,copying`, record), "[restarting]");
  assert.equal(next(`${VOTERS} x:w:learner,copying`, record, 60_000), "x is back with version 1");
});

test("plan: a host that vanishes on its way to being a replica is missed", () => {
  for (const hosts of [`${VOTERS} x:w`, "x:w y:w z:w c:e:learner,joining,dead"]) {
    const removal = plan(view(hosts, WEST), 0);
    assert.ok(removal.state === "acting");
    const record = { ...WEST, ...removal.changes };
    const missed = (now: string) => missingStandbys(view(now, record)).map(({ name }) => name);
    assert.deepEqual(missed("a:e b:e x:w"), ["c"]);
    assert.deepEqual(missed("a:e b:e c:e:learner,down x:w"), []);
    // The leader acts only if it plans the same step again.
    assert.deepEqual(plan(view(hosts, record), 0), removal);
  }
});

test("plan: --voter-zones is stored once, and only if it moves no vote", () => {
  const textWith = (hosts: string, zones: string[], record = {}): string => {
    const before = view(hosts, record);
    const flagged = before.hosts.map((one) => ({ ...one, voterZones: zones }));
    return plan({ ...before, hosts: flagged }, 0).text;
  };
  assert.equal(textWith(VOTERS, ["e"]), "set the voter zones to e");
  assert.match(textWith(VOTERS, ["w"]), /not in effect.*fleet voter-zones w/);
  assert.match(
    textWith("a:e b:e c:e:old", ["e"]),
    /not in effect.*c is not known to support voter zones/,
  );
  assert.match(textWith(VOTERS, ["w"], EAST), /are healthy/);
  assert.match(textWith(VOTERS, ["e"], { voterZones: [] }), /are healthy/);
});

test("plan: --voter-zones is stored while replicas still run without an agent", () => {
  const textWithout = (name: string, record = {}): string => {
    const before = view(`${VOTERS} ${REPLICAS}`, record);
    const hosts = before.hosts.map((one) => ({ ...one, ...EAST }));
    const members = before.members.map((one) =>
      one.name === name ? { ...one, hostId: undefined, zone: "" } : one,
    );
    return plan({ ...before, hosts, members }, 0).text;
  };
  assert.equal(textWithout("z"), "set the voter zones to e");
  assert.match(textWithout("z", EAST), /no agent runs z/);
  assert.match(textWithout("c"), /no agent runs c/);
});

test("planCommand: voter zones change only if enough members there are ready", () => {
  const set = (hosts: string, zones: string[], record: object = EAST) =>
    planCommand({ kind: "voter-zones", zones }, view(hosts, record)).changes;
  assert.deepEqual(set(`${VOTERS} ${REPLICAS}`, ["w"]), WEST);
  assert.deepEqual(set("a:e b:e x:w c:e:standby", ["e"], {}), EAST);
  assert.deepEqual(set("a:e b:e x:w:down", ["e"], WEST), EAST);
  assert.equal(set("a:e x:w y:w:down", ["w"], WEST), undefined);
  assert.deepEqual(set(VOTERS, []), { voterZones: [], voterZonesUntil: 9 });
  const refusals: [string, string[], RegExp][] = [
    [`${VOTERS} ${REPLICAS},behind`, ["w"], /has 2 ready; z is down, cut off or catching up/],
    [`${VOTERS} x:w:learner y:w:learner z:w:standby`, ["w"], /has 2 ready; start more hosts/],
    [`${VOTERS} ${REPLICAS},small`, ["w"], /has 2 ready; z cannot vote: too small/],
    [`${VOTERS} ${REPLICAS}`, ["e", "west"], /no host is in zone "west"/],
    [`${VOTERS} ${REPLICAS},old`, ["w"], /z is not known to support voter zones/],
    [`${VOTERS} ${REPLICAS}`, [], /x, y, z could become voters; first drain/],
  ];
  for (const [hosts, zones, says] of refusals) assert.throws(() => set(hosts, zones), says);
});

test("planCommand: the only voter is drained again beside its successor, but not beside a replica", () => {
  const drain = (hosts: string) =>
    planCommand({ kind: "drain", host: "a", undo: false }, view(hosts, EAST)).changes;
  assert.deepEqual(drain("a:e b:e:learner,joining"), { drained: ["a"] });
  assert.throws(() => drain("a:e x:w:learner"), /a is the last host/);
});

test("mayGetLeadership: priorities do not lead back into the zone that is being left", () => {
  const { record } = view("a:e x:w y:w", WEST);
  assert.deepEqual([mayGetLeadership(record, "a"), mayGetLeadership(record, "x")], [false, true]);
});

test("decideHost: a host outside its --voter-zones neither creates the cluster nor counts for it", () => {
  const at = (name: string, zone: string) => host(name, { zone, ...EAST, bootstrapExpect: 2 });
  assert.match(
    JSON.stringify(decideHost(at("a", "w"), [at("b", "w")], undefined)),
    /not in --voter/,
  );
  assert.match(JSON.stringify(decideHost(at("b", "e"), [at("a", "w")], undefined)), /for 2 hosts/);
});

test("recordAfterDisaster: a recovery from a replica lets the zones of the survivors vote", () => {
  const row = JSON.stringify(view(`${VOTERS} d:w:learner`, EAST).record);
  const after = (memberId: string, zones: string[]) => {
    const text = recordAfterDisaster(row, CLUSTER, { incarnation: "2", at: "", memberId, zones });
    return readRecord(text, "2").voterZones;
  };
  assert.deepEqual(after("d", ["w", "v", "e", "w"]), ["e", "v", "w"]);
  assert.deepEqual(after("d", []), ["w"]);
  assert.deepEqual(after("a", ["e", "w"]), ["e"]);
});

test("checkDisaster: shows when each replica last heard the leader, and refuses one that never did", () => {
  const [x, y, z] = rows("xyz").map((row) => ({ ...row, isLearner: true }));
  const members = [...rows("abc"), x, y, { ...z, name: "" }];
  const { record } = view(VOTERS, EAST);
  const replica = (id: string, lagMs?: number, lastIndex = 9) =>
    host(id, { cluster: CLUSTER, member: member(id, { members, record, lagMs, lastIndex }) });
  const [near, far, joining] = [
    replica("x", 4_200),
    replica("y", 60_000),
    replica("z", undefined, 10),
  ];
  const { text } = checkDisaster([near, far, joining], 100_000);
  assert.match(text, /x last heard the leader at 1970-01-01T00:01:35Z \(5s ago\)/);
  assert.match(text, /y last heard .*\(60s ago\)[^]*Stop the lost voters/);
  const small = { ...near, member: { ...near.member, unfit: "it is small" } };
  assert.match(checkDisaster([small], 0).text, /x will refuse writes, because it is small/);
  const { refusal } = checkDisaster([joining, near, far], 0);
  assert.equal(refusal, "z is a learner that has never caught up; run this command on one of x, y");
});

test("checkDisaster: a rolled-back voter with a later term → the replica with more writes recovers", () => {
  const members = [...rows("a"), { ...rows("x")[0], isLearner: true }];
  const survivor = (id: string, position: object) =>
    host(id, { cluster: CLUSTER, member: member(id, { members, ...position }) });
  const voter = survivor("a", { hasLostData: true, lastTerm: 4, revision: 2 });
  const replica = survivor("x", { lastTerm: 2, revision: 22 });
  assert.equal(
    checkDisaster([voter, replica], 0).refusal,
    "x has newer data; run this command there",
  );
  assert.match(checkDisaster([replica, voter], 0).text, /x has the newest data: revision 22/);
  const record = { ...view(VOTERS, EAST).record, predecessors: [CLUSTER] };
  const recovered = { ...survivor("x", { record }), cluster: { ...CLUSTER, incarnation: "ff" } };
  assert.match(checkDisaster([voter, recovered], 0).refusal, /already recovered on x/);
});
