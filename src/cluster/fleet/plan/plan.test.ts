import assert from "node:assert/strict";
import { test } from "node:test";
import { checkDisaster, dataStep, withoutForks } from "#recovery";
import {
  CLUSTER,
  host,
  member,
  rows,
  urlsOf,
} from "../../../../test/support/fixtures/fleet-reports.ts";
import { next, view } from "../../../../test/support/fixtures/fleet-view.ts";
import { decideHost } from "../host/decide.ts";
import { publicStatus, withRealId } from "../public-status.ts";
import {
  type FleetRecord,
  mayGetLeadership,
  readRecord,
  recordAfterDisaster,
  settled,
  type HostRun,
  type Restart,
  UNKNOWN_BOOT,
} from "../record.ts";
import type { HostReport } from "../report.ts";
import { statusOf, reasonNotToStop } from "../status.ts";
import { planCommand } from "./commands.ts";
import { assertSafe, assertSafeRestart } from "./invariants.ts";
import { plan } from "./plan.ts";
import type { PlanStep } from "./step.ts";
import type { FleetView } from "./view.ts";

test("plan: the hosts are at different steps of a TLS transition → a dead voter keeps its seat", () => {
  const ruleWith = (uses: (string | undefined)[], changes?: Partial<FleetRecord>): string => {
    const fleet = view("a b c::dead d::standby", changes);
    const hosts = fleet.hosts.map((one, at) => ({ ...one, secretUse: uses[at] }));
    const result = plan({ ...fleet, hosts }, 0);
    return result.state === "blocked" ? result.rule : result.text;
  };
  assert.equal(ruleWith(["transition", undefined, undefined]), "tls-transition");
  assert.equal(ruleWith(["only", "transition", "only"]), "tls-transition");
  assert.equal(ruleWith(["transition", "transition", "transition"]), "add d as a learner");
  assert.match(ruleWith(["only", "transition", "only"], { drained: ["c"] }), /^remove c/);
});

test("plan: returns the next step, or the rule that blocks it", () => {
  const cases: [string, string, Partial<FleetRecord>?][] = [
    ["a b c d::standby", "3 of 3 voters are healthy"],
    ["a", "[no-standby]"],
    ["a b::standby c::standby", "add b as a learner"],
    ["a b::learner,behind c::standby", "[catching-up]"],
    ["a b::learner", "promote b to a voter"],
    ["a b::learner,dead", "remove b"],
    ["a b c::down d::standby", "[dead-after]"],
    ["a b c::dead", "[no-standby]"],
    ["a b::dead c::dead d::standby", "[quorum]"],
    ["a:x b:y c:z:dead d:w:standby e:z:standby f:x:standby", "add e as a learner"],
    ["a b c::dead d::learner,behind", "[catching-up]"],
    ["a b c::dead d::learner", "remove c"],
    ["a b c d::learner", "remove learner d"],
    ["a b c::wiped", "remove c"],
    ["a b::wiped", "[quorum]"],
    ["a b c d e::dead", "remove e", { size: 5 }],
    ["a b::down c d e", "remove b"],
    ["a:x b:x c:y d:z", "remove b"],
    ["a:x b:x c:y d:z:standby", "add d as a learner"],
    ["a b c d::standby", "add d as a learner", { drained: ["b"] }],
    ["a b c::down", "[quorum]", { drained: ["b"] }],
    ["a b c d", "transfer the leadership to b before a is removed", { drained: ["a"] }],
    ["a b c::clone", "cancel the drain", { drained: ["b"] }],
    ["a b c::standby,clone", "[no-standby]"],
    ["a b::down c d::standby,clone", "[dead-after]"],
    ["a b::dead c d::standby,clone", "remove b"],
    ["a b::standby c::standby", "add c as a learner", { failedHost: "b" }],
  ];
  for (const [hosts, expected, changes] of cases)
    assert.equal(next(hosts, changes), expected, hosts);
});

test("plan: too few hosts → says how many to start", () => {
  assert.equal(plan(view("a b"), 0).text, "2 of 3 voters; start 1 more host");
  assert.equal(plan(view("a"), 0).text, "1 of 3 voters; start 2 more hosts");
});

test("plan: a zone returns → a voter moves there once it is steady, and no hiccup undoes the move", () => {
  const cases: [string, string][] = [
    [
      "a:x b:x c:y d:z:standby,new",
      "3 of 3 voters are healthy; one voter moves to the zone of d in 45s",
    ],
    ["a:x b:x c:y d:z:standby,new e:z:standby", "add e as a learner"],
    ["a:x b:x c:y:dead d:z:standby,new", "add d as a learner"],
    ["a:x b:x c:y:behind d:z:standby", "[catching-up]"],
    ["a:x b:x c:y:behind d:z:learner", "[catching-up]"],
    ["a:x b:x c:y:down d:z:learner", "[dead-after]"],
    ["a:x b:x c:y d:z:learner", "promote d to a voter"],
    ["a:x b:x c:y d:z:behind", "[catching-up]"],
    ["a:x b:x:behind c:y d:z", "remove b"],
    // Removing a healthy voter instead would leave a cluster that tolerates no failure.
    ["a:x b:x c:y d:z:down", "remove d"],
    ["a:x b:y c:z d:x:standby e:w:standby", "3 of 3 voters are healthy"],
  ];
  for (const [hosts, expected] of cases) assert.equal(next(hosts), expected, hosts);
});

test("statusOf: says for each zone whether the healthy voters of the others are a quorum", () => {
  const fleet = view("a:x b:x:down c:y d:y e:z f:z:learner g:w:standby");
  const { zones } = statusOf(fleet, plan(fleet, 0), fleet.hosts, () => 0);
  assert.deepEqual(zones, [
    { zone: "x", voters: ["a", "b"], remainingVoters: 3, survivesLoss: true },
    { zone: "y", voters: ["c", "d"], remainingVoters: 2, survivesLoss: false },
    { zone: "z", voters: ["e"], remainingVoters: 3, survivesLoss: true },
  ]);
});

test("plan: a fleet restart takes standbys, then followers, then the leader, and stops if a host stays down", () => {
  const { restart } =
    planCommand({ kind: "restart", cancel: false }, view("a b c d::standby")).changes ?? {};
  assert.ok(restart !== undefined);
  const only = (names: string) => ({
    restart: { ...restart, pending: restart.pending.filter(({ name }) => names.includes(name)) },
  });
  assert.equal(next("a b c d::standby", only("abcd")), "restart d");
  assert.equal(next("a b c", only("ac")), "restart c");
  assert.equal(next("a b::dead c", only("ac")), "stop the restart");
  assert.equal(next("a b c::keyless", only("ac")), "stop the restart");
  assert.equal(next("a b::behind c", only("ac")), "[quorum]");
  assert.equal(next("a b c", only("a")), "transfer the leadership to b before a restarts");
  const waiting = { restart: { ...restart, current: { host: "b", name: "b", boot: "earlier" } } };
  assert.equal(next("a b::behind c", waiting), "[restarting]");
  assert.equal(next("a b c", waiting), "b is back with version 1");
  assert.equal(
    plan(view("a b::dead c", waiting, 60_000), 0).text,
    "stop the restart: b did not come back within 60s",
  );
  assert.equal(
    plan(view("a b::behind c", waiting, 60_000), 0).text,
    "stop the restart: b restarted, but was not healthy within 60s",
  );
});

test("plan: a host is silent when a restart begins or reaches it → it restarts later, or is named", () => {
  const standbys = [{ host: "d", name: "d", peerUrls: urlsOf("d") }];
  const begun = (hosts: string) =>
    planCommand({ kind: "restart", cancel: false }, view(hosts, { standbys })).changes!;
  const restarted = (changes: Partial<FleetRecord>, ...views: string[]): string[] =>
    views.map((hosts) => {
      const decision = plan(view(hosts, { standbys, ...changes }), 0) as PlanStep;
      const { pending, state } = decision.changes!.restart!;
      changes = { restart: { state, pending: pending.filter(({ name }) => name !== "a") } };
      return decision.text;
    });
  const [all, withoutD] = ["a b c d::standby", "a b c"];
  assert.deepEqual(restarted(begun("a b c::down"), all, all, all, all), [
    ...["restart d", "restart b", "restart c"],
    "all hosts have restarted",
  ]);
  const cloned = "a b c e::standby,clone";
  assert.deepEqual(restarted(begun("a b::down c e::standby,clone"), cloned, cloned, cloned), [
    "restart e",
    "restart c",
    "restart b",
  ]);
  const withoutB = "a b::down c e::standby,clone";
  const pinned = (hosts: string) =>
    begun(hosts).restart!.pending.flatMap(({ name, peerUrl }) => (peerUrl ? name : []));
  assert.deepEqual(
    [pinned(cloned), pinned(withoutB), pinned("a b::down c")],
    [["b", "e"], ["e", "b"], []],
  );
  assert.deepEqual(restarted(begun(all), withoutD, all), ["restart b", "restart d"]);
  assert.equal(
    restarted(begun(withoutD), withoutD, withoutD, withoutD).at(-1),
    "all hosts have restarted, except d, which did not respond",
  );
});

test("plan: a restart began while a host's member had its old address → the host is no clone", () => {
  const hosts = view("a b c").hosts;
  const { id: host, name, boot, peerUrls } = hosts.find((one) => one.name === "b")!;
  const moved = { host, name, boot, peerUrl: peerUrls[0] };
  const before = { host, name, boot: UNKNOWN_BOOT, peerUrl: urlsOf("x")[0] };
  const planOf = (...pending: HostRun[]) =>
    plan(view("a b c", { restart: { state: "running", pending } }), 0) as PlanStep;
  const { current, pending } = planOf(moved, before).changes!.restart!;
  assert.deepEqual([current?.name, current?.peerUrl, pending], ["b", undefined, []]);
  assert.equal(planOf(before).text, "all hosts have restarted");
  const reused = { ...before, peerUrl: urlsOf("c")[0] };
  assert.equal(planOf(reused).text, "all hosts have restarted");
  const standbys = [{ host, name, peerUrls: urlsOf("x") }];
  const restart: Restart = { state: "running", pending: [before] };
  assert.equal(plan(view("a b c", { restart, standbys }), 0).text, "all hosts have restarted");
});

function restartOfB(begun: FleetView): Restart {
  const { restart } = planCommand({ kind: "restart", cancel: false }, begun).changes!;
  return { ...restart!, pending: restart!.pending.filter(({ name }) => name === "b") };
}

test("plan: a voter was silent when a restart began, and returns with a clone → the voter restarts", () => {
  const cloned = view("a b c e::standby,clone", { restart: restartOfB(view("a b::down c")) });
  for (const hosts of [cloned.hosts, cloned.hosts.toReversed()]) {
    const { current } = (plan({ ...cloned, hosts }, 0) as PlanStep).changes!.restart!;
    assert.equal(current?.peerUrl, urlsOf("b")[0]);
  }
});

test("plan: a host restarts while its clone is silent → the clone's return does not count for it", () => {
  const restart = restartOfB(view("a c d b::standby e::standby,clone"));
  const { changes } = plan(view("a c d b::standby", { restart }), 0) as PlanStep;
  const { text } = plan(view("a c d e::standby,clone", { restart: changes!.restart }), 0);
  assert.equal(text, "waiting for b to restart and catch up");
});

test("plan: a host stays silent beside its clone → the restart names it, and spares the clone", () => {
  const except = "all hosts have restarted, except b, which did not respond";
  const standbys = [{ host: "b", name: "b", peerUrls: urlsOf("b") }];
  const restart = restartOfB(view("a b::down c e::standby,clone"));
  assert.equal(plan(view("a c d e::standby,clone", { restart, standbys }), 0).text, except);
  const [withReplica, voterZones] = ["a:x c:x d:x b:y:learner,down", ["x"]];
  const record = { voterZones, restart: restartOfB(view(withReplica, { voterZones })) };
  assert.equal(plan(view(`${withReplica} e:x:standby,clone`, record), 0).text, except);
});

test("plan: a learner does not respond → it is not said to be catching up", () => {
  const textOf = (traits: string): string => plan(view(`a b c::learner,${traits}`), 0).text;
  assert.equal(textOf("behind"), "learner c is catching up");
  assert.equal(textOf("down"), "learner c is starting, down or cut off");
});

test("plan: a drain and a restart choose the next leader by priority, and priorities undo neither", () => {
  const priorityOf = (id: string): number => (id === "c" ? 5 : 1);
  const drain = view("a b c d", { drained: ["a"] });
  const pending = [{ host: "a", name: "a", boot: "boot-a" }];
  const restart = view("a b c", { restart: { state: "running", pending } });
  for (const fleet of [drain, restart]) {
    assert.match(plan({ ...fleet, priorityOf }, 0).text, /^transfer the leadership to c /);
  }
  const allowed = ({ record }: FleetView) =>
    ["a", "b"].filter((id) => mayGetLeadership(record, id));
  assert.deepEqual([view("a b c"), drain, restart].map(allowed), [["a", "b"], ["b"], []]);
});

test("plan: a refused drain points to the hosts that are drained already", () => {
  const drain = (host: string, undo: boolean) =>
    planCommand({ kind: "drain", host, undo }, view("a", { drained: ["id-of-b"] }));
  assert.throws(() => drain("a", false), /last host.*--undo/);
  assert.throws(() => drain("b", true), /known by its name only while it runs/);
  assert.deepEqual(drain("id-of-b", true).changes, { drained: [] });
});

test("plan: the last host cannot be drained", () => {
  assert.throws(
    () => planCommand({ kind: "drain", host: "a", undo: false }, view("a")),
    /last host/,
  );
});

test("assertSafe: rejects steps that no rule may take", () => {
  for (const [hosts, action, message] of [
    ["a b c", { kind: "remove", id: "a" }, /removing the leader/],
    ["a b c::down", { kind: "remove", id: "b" }, /lose the quorum/],
    ["a b::learner", { kind: "add", peerUrls: urlsOf("c") }, /second learner/],
    ["a b::learner,behind", { kind: "promote", id: "b" }, /not a healthy learner/],
    ["a b", { kind: "update", id: "b", peerUrls: urlsOf("a") }, /one address/],
  ] as const) {
    assert.throws(() => assertSafe(action, view(hosts)), message);
  }
});

test("assertSafeRestart: one host restarts at a time, and only in a healthy cluster", () => {
  const current = { host: "c", name: "c", boot: "c" };
  const restart = { state: "running", pending: [], current } as const;
  const check = (changes: Partial<FleetRecord>, fleet: FleetView) => () =>
    assertSafeRestart({ state: "acting", text: "", changes }, fleet);
  assert.throws(check({ restart }, view("a b::down c")), /unhealthy/);
  assert.throws(check({ restart }, view("a b c", { restart })), /two hosts/);
  assert.doesNotThrow(check({ restart, revision: 9 }, view("a b::down c")), "another's record");
});

test("publicStatus: hides confidential host ids, and drain accepts the id shown instead", () => {
  const publicId = (id: string): string => (id === "secret" ? "shown" : id);
  const run = { host: "secret", name: "b", boot: "1" };
  const fleet = view("a b::down c", {
    placements: [{ memberId: "b", host: "secret", name: "b", zone: "" }],
    restart: { state: "running", pending: [run], current: run },
    events: [{ at: "", text: "stop draining secret" }],
  });
  const status = statusOf(fleet, plan(fleet, 0), fleet.hosts, () => 0);
  const shown = publicStatus(status, publicId);
  assert.equal(JSON.stringify(shown), JSON.stringify(status).replaceAll("secret", "shown"));
  assert.deepEqual(
    shown.hosts.map(({ id }) => id),
    ["a", "shown", "c"],
  );
  for (const host of ["shown", "secret", "b"]) {
    const command = withRealId({ kind: "drain", host, undo: false }, status, publicId);
    assert.deepEqual(planCommand(command, fleet).changes, { drained: ["secret"] });
  }
});

test("cloned hosts: a member is down and an empty host has its id → the status allows for a move", () => {
  const noteIn = (hosts: string): string => {
    const fleet = view(hosts);
    return statusOf(fleet, plan(fleet, 0), fleet.hosts, () => 0).hosts[2]?.note ?? "";
  };
  assert.match(noteIn("a b::down c::clone,standby"), /if the host has moved, wait/);
  assert.match(noteIn("a b c::clone,standby"), /with a --host-id of its own$/);
});

test("cloned hosts: the fleet status names hosts that share an id, and neither can be drained", () => {
  const named = /b \(http:..b:2380\) and c \(http:..c:2380\) have the same host id/;
  for (const hosts of ["a b c::clone", "a b c::clone,down", "a b c::clone,standby"]) {
    const fleet = view(hosts);
    const status = statusOf(fleet, plan(fleet, 0), fleet.hosts, () => 0);
    assert.deepEqual(
      status.hosts.map(({ note }) => named.test(note ?? "")),
      [false, false, true],
    );
    for (const host of ["b", "c"]) {
      assert.throws(() => planCommand({ kind: "drain", host, undo: false }, fleet), named);
    }
  }
});

test("clones: a restarting host does not count as back because its clone responds", () => {
  const pending = [{ host: "b", name: "c", boot: "boot-c" }];
  const first = plan(view("a b c::clone", { restart: { state: "running", pending } }), 0);
  assert.ok(first.state === "acting" && first.changes !== undefined);
  assert.equal(next("a b c::clone,down", first.changes), "[restarting]");
  const fleet = view("a b c::clone", first.changes);
  const status = statusOf(fleet, first, fleet.hosts, () => 0);
  assert.equal(reasonNotToStop(status, "b"), "c is restarting");
});

test("cloned hosts: a host keeps its bootstrap vote for an unreachable candidate when only the candidate's clone responds", () => {
  const bootstrapVote = { host: "a", name: "a", ticket: "ticket-a", peerUrl: "http://a:2380" };
  const kindBeside = (formerUrls: string[]): string =>
    decideHost(
      host("b", { bootstrapExpect: 2 }),
      [host("c", { id: "a", formerUrls })],
      bootstrapVote,
    ).kind;
  assert.equal(kindBeside([]), "wait");
  assert.equal(kindBeside(urlsOf("a")), "bootstrap-vote", "the candidate itself has moved");
  const alone = decideHost(host("b", { bootstrapExpect: 2 }), [], bootstrapVote);
  assert.match(alone.kind === "wait" ? alone.reason : "", /^waiting for a at http:\/\/a:2380, /);
});

test("clones: of two hosts with one member's data, the one at the listed address runs it", () => {
  const stopped = (name: string, storedAt = "a") =>
    host(name, {
      cluster: CLUSTER,
      hasData: true,
      stored: { memberId: "a", peerUrls: urlsOf(storedAt) },
    });
  const running = (name: string, leader?: string, voters = "abc") =>
    host(name, {
      cluster: CLUSTER,
      hasData: true,
      member: member("a", { leader, members: rows(voters) }),
    });
  const cases: [HostReport, HostReport[], string][] = [
    [stopped("x"), [], "resume"],
    [stopped("x"), [stopped("a")], "wait"],
    [stopped("x"), [host("a", { hasData: true })], "wait"],
    [stopped("a"), [stopped("x")], "resume"],
    [stopped("x"), [running("a")], "wait"],
    [stopped("x"), [running("a", "b")], "leave"],
    [stopped("a"), [running("x")], "wait"],
    [running("x"), [stopped("a")], "suspend"],
    [running("x"), [running("a", "b")], "suspend"],
    [running("a", "b"), [running("x")], "none"],
    // Copies of a single voter that may both have accepted writes are left to the operator.
    [running("x", "a", "a"), [running("a", "a", "a")], "none"],
    [stopped("x", "x"), [running("a", "a", "a")], "wait"],
  ];
  assert.deepEqual(
    cases.map(([self, others]) => {
      const { kind } = dataStep([self, ...others]);
      return kind === "run" ? decideHost(self, withoutForks(self, others), undefined).kind : kind;
    }),
    cases.map(([, , expected]) => expected),
  );
});

test("bootstrap: a host creates the cluster only with enough hosts' votes and no sign of an existing cluster", () => {
  const empty = (name: string, more: Partial<HostReport> = {}) =>
    host(name, { bootstrapExpect: 3, ...more });
  const supporters = [empty("b", { pledge: "ticket-a" }), empty("c", { pledge: "ticket-a" })];
  const kindFor = (others: HostReport[], self = empty("a")): string =>
    decideHost(self, others, undefined).kind;
  assert.equal(kindFor(supporters), "bootstrap");
  assert.equal(kindFor(supporters, host("a")), "wait");
  assert.equal(kindFor(supporters, empty("a", { unresolved: ["srv+hosts"] })), "wait");
  assert.equal(kindFor([empty("b", { pledge: "ticket-a" }), empty("c")]), "wait");
  assert.equal(
    kindFor([empty("b", { pledge: "ticket-a" }), empty("c", { id: "b", pledge: "ticket-a" })]),
    "wait",
  );
  for (const sign of [
    { hasData: true },
    { cluster: CLUSTER },
    { backups: "found" },
    { backups: "found", backupsError: "the bucket does not respond" },
    { servers: ["http://e:2380"] },
  ] as const) {
    assert.equal(kindFor([...supporters, host("d", sign)]), "wait");
  }
  assert.equal(kindFor([empty("a"), empty("c")], empty("b")), "bootstrap-vote");
  // An unreachable candidate may have bootstrapped, so this host keeps its vote for it.
  const bootstrapVote = { host: "a", name: "a", ticket: "ticket-a" };
  assert.equal(decideHost(empty("b"), [empty("c"), empty("d")], bootstrapVote).kind, "wait");
  assert.deepEqual(decideHost(empty("b"), [empty("a", { ticket: "new" })], bootstrapVote), {
    kind: "bootstrap-vote",
    bootstrapVote: undefined,
  });
});

test("bootstrap: waits while any listed host does not respond", () => {
  const decide = (silent: string[], seenBy: string, bootstrapExpect = 3) => {
    const [self, ...others] = ["a", "b", "c", "d"].map((name) =>
      host(name, { bootstrapExpect, pledge: "ticket-a", silent: name === seenBy ? silent : [] }),
    );
    return decideHost(self as HostReport, others, undefined);
  };
  assert.equal(decide([], "a").kind, "bootstrap");
  assert.equal(decide(["x"], "a").kind, "wait");
  // Four of seven hosts are a majority, and still must not bootstrap.
  assert.match(JSON.stringify(decide(["x", "y", "z"], "a")), /3 hosts of --join.*x, y, z/);
  assert.equal(decide(["x", "y", "z"], "d").kind, "wait", "only d's DNS has answered");
  assert.equal(decide(["x", "y", "z"], "a", 1).kind, "wait");
});

test("decideHost: a host switches to another cluster only if disaster recovery created it to replace the host's cluster", () => {
  const self = host("a", { cluster: CLUSTER, hasData: true, member: member("a") });
  const kindBeside = (row: string | undefined, incarnation: string): string => {
    const leading = member("b", { leader: "b", record: readRecord(row, incarnation) });
    return decideHost(
      self,
      [host("b", { cluster: { id: "d", incarnation }, member: leading })],
      undefined,
    ).kind;
  };
  const recovered = recordAfterDisaster(undefined, CLUSTER, {
    incarnation: "2",
    isCopy: false,
    at: "",
    memberId: "a",
    zones: [],
  });
  assert.equal(kindBeside(recovered, "2"), "enter");
  assert.equal(kindBeside(undefined, "2"), "none");
  assert.equal(
    kindBeside(recovered, "3"),
    "none",
    "a snapshot of the recovered cluster was restored",
  );
  const again = recordAfterDisaster(
    recovered,
    { id: "d", incarnation: "2" },
    { incarnation: "3", at: "", memberId: "a", zones: [] },
  );
  assert.equal(kindBeside(again, "3"), "none", "its agent has not shown where it runs");
  const { unsettled = [] } = readRecord(again, "3");
  const after = (isCopy: boolean): string =>
    JSON.stringify({ ...readRecord(again, "3"), ...settled(unsettled, isCopy) });
  assert.deepEqual(
    [kindBeside(after(false), "3"), kindBeside(after(true), "3")],
    ["enter", "none"],
  );
});

test("disaster: is refused where another survivor has newer data, or a majority runs", () => {
  const members = ["a", "b", "c", "d", "e"].map((id) => ({
    id,
    name: id,
    peerUrls: [],
    clientUrls: [],
    isLearner: false,
  }));
  const survivor = (id: string, lastIndex: number) =>
    host(id, { cluster: CLUSTER, member: member(id, { members, lastIndex }) });
  assert.match(
    checkDisaster([survivor("a", 9), survivor("b", 10)], 0).refusal ?? "",
    /b has newer data/,
  );
  assert.match(
    checkDisaster([survivor("a", 9), survivor("b", 9), survivor("c", 9)], 0).refusal ?? "",
    /majority/,
  );
  const rolledBack = host("c", {
    cluster: CLUSTER,
    member: member("c", { members, lastIndex: 5, hasLostData: true }),
  });
  assert.equal(
    checkDisaster([survivor("a", 9), survivor("b", 9), rolledBack], 0).refusal,
    undefined,
  );
  const { text, refusal } = checkDisaster([survivor("b", 10), survivor("a", 9)], 0);
  assert.equal(refusal, undefined);
  assert.match(text, /3 of 5 voters are lost \(c, d, e\)[^]*after index 10 may be missing/);
});
