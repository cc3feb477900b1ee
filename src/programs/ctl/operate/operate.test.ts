import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Client, ClusterMember, MemberAlarm } from "#client";
import { array } from "#schema";
import { HEADER, stubClient } from "../../../../test/support/fixtures/stub-client.ts";
import { memberReplace } from "../commands/member-replace.ts";
import { rollingRestart } from "../commands/rolling-restart.ts";
import { type ClusterReader, listByMajority } from "#health-report";
import type { CliIo } from "#cli";
import { hostCommand, hostOf } from "./host-command.ts";
import { Notes } from "./notes.ts";
import { Replacement } from "./replace.ts";
import { REPLACE_NOTES, type ReplaceNotes } from "./replace-plan.ts";
import { ROLLING_NOTES, NOTES_MS_MAX, type RollingNotes } from "./rolling-plan.ts";
import { RollingRestart } from "./rolling-restart.ts";
import type { MemberActions } from "./steps.ts";

const directory = mkdtempSync(join(tmpdir(), "holdfast-operate-"));
after(() => rmSync(directory, { recursive: true, force: true }));
let files = 0;
const newPath = (): string => join(directory, `notes-${(files += 1)}`, "notes.json");

interface FakeMember {
  id: bigint;
  name: string;
  isUp: boolean;
  isLearner: boolean;
  startSeconds: number;
  applied: number;
  version: string;
}

/** A fake cluster that applies changes at once, and can kill the command at a chosen step. */
class World {
  members: FakeMember[];
  leader = 1n;
  committed = 100;
  alarms: MemberAlarm[] = [];
  readonly did: string[] = [];
  text = "";
  /** Whether client URLs serve HTTP too. */
  hasPages = true;
  /** Steps left before the command is killed. */
  steps = Number.POSITIVE_INFINITY;
  caughtUpPerPoll = 10;
  /** Leader priorities by member name, and the member that a MoveLeader holds. */
  priorities: Record<string, number> | undefined;
  held = 0n;
  /** Simulates the `--exec` command. */
  exec = (member: FakeMember): void => this.restart(member);

  constructor(count: number) {
    this.members = Array.from({ length: count }, (_, at) => this.#make(BigInt(at + 1)));
  }

  #make(id: bigint): FakeMember {
    const name = `m${id}`;
    return {
      ...{ id, name, isUp: true, isLearner: false, startSeconds: 1_000 },
      ...{ applied: 100, version: "3.7.1" },
    };
  }

  member(id: number): FakeMember {
    return this.members[id - 1] as FakeMember;
  }

  restart(member: FakeMember): void {
    assert.notEqual(member.id, this.leader, "the leader is not restarted");
    const others = this.members.filter((one) => one !== member && one.isUp && !one.isLearner);
    assert.ok(
      others.every(({ applied }) => applied === this.committed),
      "one at a time",
    );
    member.startSeconds += 60;
    member.isUp = true;
    // The restarted member lags behind the others.
    member.applied = this.committed - 6;
  }

  /** Performs an action. The command may be killed before or after it. */
  step(what: string, act: () => void): void {
    this.#count();
    this.did.push(what);
    act();
    this.#count();
  }

  #count(): void {
    this.steps -= 1;
    if (this.steps < 0) throw new Error("killed");
  }

  get io(): CliIo {
    return {
      stdout: (data) => void (this.text += data.toString()),
      isTerminal: false,
      start: (words) => {
        const name = /m\d+/.exec(words[2] ?? "")?.[0];
        const member = this.members.find((one) => one.name === name);
        const fresh = this.members.find((one) => one.name === "");
        this.step(`exec ${name}`, () => this.exec(member ?? (fresh as FakeMember)));
        return { ended: Promise.resolve({ exitCode: 0, error: undefined }), kill: () => undefined };
      },
    } as Partial<CliIo> as CliIo;
  }

  get reader(): ClusterReader {
    const find = (url: string): FakeMember => {
      const found = this.members.find(({ id }) => url.startsWith(`http://h${id}:`));
      if (found?.isUp !== true) throw new Error("refused");
      return found;
    };
    const header = { clusterId: 9n, memberId: 1n, revision: 5, raftTerm: 4 };
    return {
      minor: 7,
      list: async () => ({ header, members: this.members.map(memberOf) }),
      get: async (url) => {
        if (!this.hasPages) throw new Error("EOF");
        const { id, name, startSeconds } = find(url);
        const page = `process_start_time_seconds ${startSeconds}\n`;
        if (this.priorities === undefined) return page;
        const held = `holdfast_leader_held ${Number(id === this.held)}\n`;
        return `${page}${held}holdfast_leader_priority ${this.priorities[name]}\n`;
      },
      alarms: async () => this.alarms,
      status: async (url) => {
        const found = find(url);
        // A lagging member applies more entries with each status call.
        found.applied = Math.min(this.committed, found.applied + this.caughtUpPerPoll);
        const { id, applied, isLearner, version } = found;
        return {
          ...{ header: { ...header, memberId: id }, version, isLearner, raftTerm: 4 },
          ...{ dbSizeBytes: 1, dbSizeInUseBytes: 1, dbSizeQuotaBytes: 0, errors: [] },
          ...{ leader: this.leader, raftIndex: this.committed, raftAppliedIndex: applied },
          ...{ storageVersion: "", downgradeEnabled: false, downgradeTargetVersion: "" },
        };
      },
    };
  }

  get actions(): MemberActions {
    return {
      moveLeader: async (endpoint, target) => {
        assert.equal(endpoint, `http://h${this.leader}:2379`);
        this.step(`move to m${target}`, () => (this.leader = this.held = target));
      },
      releaseLeader: async () => this.step("release", () => (this.held = 0n)),
      readAt: async () => undefined,
      releaseAt: async () => "0.1.0",
    };
  }
}

function memberOf({ id, name, isLearner }: FakeMember): ClusterMember {
  const clientUrls = name === "" ? [] : [`http://h${id}:2379`];
  // A new member (ID above 3) reuses the peer URL of member 3.
  return { id, name, peerUrls: [`http://h${id > 3n ? 3n : id}:2380`], clientUrls, isLearner };
}

function rolling(world: World, path: string, more: { expectVersion?: string } = {}) {
  const notes = new Notes<RollingNotes>(path, ROLLING_NOTES);
  const { io, reader, actions } = world;
  const exec = "restart %n on %h";
  return new RollingRestart({
    ...{ io, reader, actions, exec, notes, timeoutMs: 1_000, expectVersion: "" },
    ...more,
  });
}

test("RollingRestart: restarts followers, then transfers leadership and restarts the leader", async () => {
  const world = new World(3);
  world.caughtUpPerPoll = 2;
  await rolling(world, newPath()).run();
  assert.deepEqual(world.did, ["exec m2", "exec m3", "move to m2", "exec m1"]);
  assert.match(world.text, /-> m2 \(follower\): restart m2 on h2\n {3}m2 is back/);
  assert.match(world.text, /3 members restarted; every member has caught up/);
});

test("RollingRestart: with priorities → the best follower leads meanwhile, and is released at the end", async () => {
  const world = new World(3);
  world.priorities = { m1: 5, m2: 1, m3: 2 };
  await rolling(world, newPath()).run();
  assert.deepEqual(world.did, ["exec m2", "exec m3", "move to m3", "exec m1", "release"]);
});

test("RollingRestart: resumes after a kill at any step, and skips no member", async () => {
  for (let steps = 0; steps < 8; steps += 1) {
    const world = new World(3);
    const path = newPath();
    world.steps = steps;
    await assert.rejects(rolling(world, path).run());
    assert.ok(world.steps < 0);
    const before = world.members.map(({ startSeconds }) => startSeconds);
    world.steps = Number.POSITIVE_INFINITY;
    await rolling(world, path).run();
    world.members.forEach(({ startSeconds }, at) => {
      assert.ok(startSeconds > 1_000, `m${at + 1} was left out, killed at step ${steps}`);
      if ((before[at] ?? 0) > 1_000) assert.equal(startSeconds, before[at], "restarted twice");
    });
  }
});

test("RollingRestart: refuses if unhealthy, if quorum would be lost, or without start times", async () => {
  const refused = async (change: (world: World) => void, why: RegExp, count = 3) => {
    const world = new World(count);
    change(world);
    await assert.rejects(rolling(world, newPath()).plan(), why);
    await assert.rejects(rolling(world, newPath()).run(), why);
    assert.deepEqual(world.did, []);
  };
  await refused(
    (world) => (world.member(3).isUp = false),
    /not healthy: m3 does not respond\. Fix/,
  );
  await refused((world) => (world.member(3).applied = -2_000), /m3 is \d+ entries behind the lead/);
  await refused((world) => (world.leader = 0n), /there is no leader/);
  await refused(
    (world) => (world.alarms = [{ memberId: 2n, alarm: "corrupt" }]),
    /m2 has an active alarm: CORRUPT/,
  );
  // Regression: a cluster-wide alarm matched no member, so the first member was restarted.
  await refused(
    (world) => (world.alarms = [{ memberId: 0n, alarm: "corrupt" }]),
    /m1 has an active alarm: CORRUPT; m2 has/,
  );
  await refused(
    (world) => (world.hasPages = false),
    /m1: .*\/metrics does not .* restart .* by hand/,
  );
  await refused(() => undefined, /with 2 voters the cluster loses quorum/, 2);
});

test("RollingRestart: stops with advice if a member does not come back", async () => {
  const world = new World(3);
  world.exec = (member) => (member.isUp = false);
  await assert.rejects(
    rolling(world, newPath()).run(),
    /m2 does not respond, after 1 s; check its log.* no other member was touched/,
  );
  world.exec = () => undefined;
  world.member(2).isUp = true;
  await assert.rejects(
    rolling(world, newPath()).run(),
    /m2 is still the process that started at 1970/,
  );
  assert.deepEqual(world.did, ["exec m2", "exec m2"]);
});

test("RollingRestart: skips members at the expected version, and stops on a wrong one", async () => {
  const world = new World(3);
  world.member(2).version = "3.8.0";
  const upgrade = (path: string) => rolling(world, path, { expectVersion: "3.8.0" });
  assert.match(await upgrade(newPath()).plan(), /^- {2}m2: already done\n1\. m3 \(follower\)/);
  world.exec = (member) => {
    world.restart(member);
    if (member.id === 3n) member.version = "3.8.0";
  };
  const path = newPath();
  await assert.rejects(upgrade(path).run(), /m1 came back with version 3\.7\.1, expected 3\.8\.0/);
  assert.deepEqual(world.did, ["exec m3", "move to m2", "exec m1"]);
});

test("RollingRestart: a rerun restarts a member that came back with the old version", async () => {
  // Regression: its new process counted as done, so every rerun failed with the same error.
  const world = new World(3);
  const path = newPath();
  const upgrade = () => rolling(world, path, { expectVersion: "3.8.0" }).run();
  await assert.rejects(upgrade(), /m2 came back with version 3\.7\.1, expected 3\.8\.0/);
  world.exec = (member) => {
    world.restart(member);
    member.version = "3.8.0";
  };
  await upgrade();
  assert.deepEqual(world.did, ["exec m2", "exec m2", "exec m3", "move to m2", "exec m1"]);
});

test("RollingRestart: still upgrades a member that restarted by itself with the old version", async () => {
  // Regression: such a member was skipped, and the upgrade was reported as complete.
  const world = new World(3);
  world.exec = (member) => {
    world.restart(member);
    member.version = "3.8.0";
    if (member.id === 2n) world.member(3).startSeconds += 7;
  };
  await rolling(world, newPath(), { expectVersion: "3.8.0" }).run();
  assert.deepEqual(
    world.members.map(({ version }) => version),
    ["3.8.0", "3.8.0", "3.8.0"],
  );
});

test("RollingRestart: reports a stale state file, and restarts all members", async () => {
  // Regression: after a restart was finished by hand, the next one weeks later did nothing.
  const world = new World(3);
  const path = newPath();
  world.steps = 3;
  await assert.rejects(rolling(world, path).run());
  world.steps = Number.POSITIVE_INFINITY;
  for (const member of world.members) member.startSeconds += 500;
  world.member(2).applied = world.committed;
  world.did.length = 0;
  const notes = new Notes<RollingNotes>(path, ROLLING_NOTES);
  notes.write({ ...(notes.read() as RollingNotes), writtenMs: Date.now() - 2 * NOTES_MS_MAX });
  await rolling(world, path).run();
  assert.match(
    world.text,
    /notes\.json was written at 20.*Z and is too old to resume from; starting over/,
  );
  assert.deepEqual(world.did, ["exec m2", "exec m3", "move to m2", "exec m1"]);
});

test("RollingRestart: rejects a state file that is invalid or from another command", async () => {
  const world = new World(3);
  const path = newPath();
  const notes = new Notes<RollingNotes>(path, ROLLING_NOTES);
  const writtenMs = Date.now();
  notes.write({ cluster: "9", exec: "something else", writtenMs, startSeconds: {} });
  await assert.rejects(rolling(world, path).run(), /another unfinished rolling restart/);
  new Notes(path, array()).write([]);
  await assert.rejects(
    rolling(world, path).run(),
    /is not a valid state file: delete it to start over/,
  );
});

function replacing(world: World, path: string, more: { exec?: string; oldId?: bigint } = {}) {
  const { io, reader, actions } = world;
  return new Replacement({
    ...{ io, reader, actions, timeoutMs: 1_000, oldId: 3n, peerUrls: [], name: "", isVoter: false },
    ...{ exec: "start %n of %c", notes: new Notes<ReplaceNotes>(path, REPLACE_NOTES) },
    changes: {
      remove: async (id) =>
        world.step("remove", () => {
          world.members = world.members.filter((one) => one.id !== id);
        }),
      add: async (_, isLearner) =>
        world.step("add", () => {
          const fresh = { ...world.member(1), id: 4n, name: "", isUp: false, isLearner };
          world.members.push({ ...fresh, applied: 0 });
        }),
      promote: async (id) => {
        const member = world.members.find((one) => one.id === id) as FakeMember;
        if (member.applied < world.committed) return false;
        world.step("promote", () => (member.isLearner = false));
        return true;
      },
    },
    ...more,
  });
}

function lostThird(): World {
  const world = new World(3);
  world.member(3).isUp = false;
  world.exec = (member) => Object.assign(member, { name: "m3", isUp: true, applied: 90 });
  return world;
}

const SEVEN = ["remove", "add", "exec m3", "promote"];

test("Replacement: removes the member, then adds, starts and promotes a learner", async () => {
  const world = lostThird();
  const path = newPath();
  assert.match(await replacing(world, path).plan(), /^1\. remove member 3 \(m3\)\n2\. add http:/);
  await replacing(world, path).run();
  assert.deepEqual(world.did, SEVEN);
  assert.match(
    world.text,
    /start m3 of m1=http:\/\/h1:2380,m2=http:\/\/h2:2380,m3=http:\/\/h3:2380/,
  );
  assert.match(world.text, /m3 votes as member 4; the replacement is complete\n$/);
});

test("Replacement: resumes after a kill at any step", async () => {
  for (let steps = 0; steps < 8; steps += 1) {
    const world = lostThird();
    const path = newPath();
    world.steps = steps;
    await assert.rejects(replacing(world, path).run());
    assert.ok(world.steps < 0);
    world.steps = Number.POSITIVE_INFINITY;
    const plan = await replacing(world, path).plan();
    await replacing(world, path).run();
    assert.deepEqual([...new Set(world.did)], SEVEN, `killed at step ${steps}: ${plan}`);
    assert.ok(world.members.every(({ isLearner, isUp }) => isUp && !isLearner));
  }
});

test("Replacement: a learner is replaced by a learner, also after a kill", async () => {
  for (let steps = 0; steps < 4; steps += 1) {
    const world = lostThird();
    const path = newPath();
    world.member(3).isLearner = true;
    world.steps = steps;
    await replacing(world, path)
      .run()
      .catch(() => {});
    world.steps = Number.POSITIVE_INFINITY;
    await replacing(world, path).run();
    assert.deepEqual([...new Set(world.did)], ["remove", "add", "exec m3"]);
    assert.match(world.text, /m3 learns as member 4; the replacement is complete\n$/);
  }
});

test("Replacement: transfers leadership first when it replaces the leader", async () => {
  const world = lostThird();
  world.member(3).isUp = true;
  world.leader = 3n;
  await replacing(world, newPath()).run();
  assert.deepEqual(world.did, ["move to m1", ...SEVEN]);
});

test("Replacement: with priorities → releases the leader that it chose, and not an operator's", async () => {
  for (const [leader, expected] of [
    [3n, ["move to m2", ...SEVEN, "release"]],
    [1n, SEVEN],
  ] as const) {
    const world = lostThird();
    world.member(3).isUp = true;
    world.priorities = { m1: 1, m2: 2, m3: 5 };
    world.leader = world.held = leader;
    await replacing(world, newPath()).run();
    assert.deepEqual(world.did, expected);
  }
});

test("Replacement: explains a missing quorum, an unknown ID and a member that never starts", async () => {
  const world = lostThird();
  world.member(2).isUp = false;
  await assert.rejects(
    replacing(world, newPath()).run(),
    /1 of the other 2 voters are healthy, 2 are needed to change the membership; missing: m2, after 1 s; restart them/,
  );
  assert.deepEqual(world.did, []);
  await assert.rejects(
    replacing(lostThird(), newPath(), { oldId: 77n }).plan(),
    /there is no member 4d, and no record of its removal in .*give --name and --peer-urls/,
  );
  const waiting = lostThird();
  await assert.rejects(
    replacing(waiting, newPath(), { exec: "" }).run(),
    /m3 has not started at http:\/\/h3:2380, after 1 s; check its log; run the same command to resume/,
  );
  assert.match(
    waiting.text,
    /3\. Now on h3: .*\n {5}ETCD_NAME="m3"\n {5}ETCD_INITIAL_CLUSTER="m1=/,
  );
  // A new host has no alias etcd.service yet, and on one with etcd that name starts etcd.
  assert.deepEqual(waiting.text.match(/systemctl \w+ \w+/g), ["systemctl start holdfast"]);
});

// Regression: a partitioned member responded first, and still listed itself after its removal.
// `member replace` removed it again and failed with "member not found".
test("listByMajority: prefers the quorum's member list to that of a partitioned member", async () => {
  const old = { header: HEADER, members: [] };
  const recent = { ...old };
  const cutOff = "http://127.0.0.1:1";
  const clientOf = (hasMajority: boolean) => {
    const memberList: Client["cluster"]["memberList"] = async ({
      endpoint,
      linearizable = true,
    }) => {
      if (endpoint === cutOff && !linearizable) return old;
      if (endpoint === cutOff || !hasMajority) throw new Error("request timed out");
      return await new Promise<typeof old>((resolve) => setImmediate(resolve, recent));
    };
    return stubClient({ cluster: { memberList } }, [cutOff, "http://127.0.0.1:2"]);
  };
  assert.equal(await listByMajority(clientOf(true), 1_000), recent);
  assert.equal(await listByMajority(clientOf(false), 1_000), old);
});

test("hostCommand: expands all placeholders and IPv6 hosts, and rejects unsafe values", () => {
  const member = {
    ...{ id: 0xabn, name: "a", isLearner: false },
    ...{ peerUrls: ["https://[fd00::1]:2380"], clientUrls: ["https://c:2379"] },
  };
  assert.equal(
    hostCommand("%h %n %i %e %p %%", member),
    "fd00::1 a ab https://c:2379 https://[fd00::1]:2380 %",
  );
  assert.equal(hostOf("http://10.0.0.1:2380"), "10.0.0.1");
  assert.throws(() => hostCommand("%z", member), /%z is not a placeholder; use %h host/);
  assert.throws(
    () => hostCommand("%n", { ...member, name: "$(reboot)" }),
    /not safe in a shell command/,
  );
});

test("rolling-restart and member replace: the help lists the --exec placeholders", () => {
  assert.match(rollingRestart.description ?? "", /%h host of its peer URL/);
  assert.match(memberReplace.description ?? "", /%c initial cluster/);
});
