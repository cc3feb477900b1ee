import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { ManualTime } from "#fakes";
import { LOCAL_ROUND_TRIPS } from "../replication/round-trips.ts";
import { Elections } from "./elections.ts";

const ELECTION_TICKS = 10;

/** Member 1 of the voters 1, 2 and 3, which knows no leader. */
function setUp(
  options: {
    isAdvancing?: boolean;
    hasPreVote?: boolean;
    voters?: bigint[];
    quorumMs?: number;
    isReplica?: boolean;
  } = {},
) {
  const time = new ManualTime();
  const connected = new Set<bigint>();
  const steps: string[] = [];
  const driver = {
    leader: 0n,
    transferTerm: 0,
    isLeaderOverdue: false,
    campaign: () => void steps.push("campaign"),
    forgetLeader: () => {
      steps.push("forget");
      driver.leader = 0n;
    },
    tick: () => void steps.push("tick"),
  };
  const prng = new Prng(1);
  const bytes = (count: number) => {
    const drawn = Buffer.alloc(count);
    for (let at = 0; at < count; at += 1) drawn[at] = prng.below(256);
    return drawn;
  };
  const elections = new Elections({
    id: 1n,
    driver,
    raft: driver,
    replicas: { includesSelf: options.isReplica === true },
    distance: { update: () => ({ ...LOCAL_ROUND_TRIPS, quorumMs: options.quorumMs ?? 0 }) },
    detector: { mayCampaign: true },
    timers: time,
    entropy: { bytes },
    electionTicks: ELECTION_TICKS,
    heartbeatMs: 100,
    hasPreVote: options.hasPreVote ?? true,
    isAdvancing: options.isAdvancing ?? true,
    voters: () => options.voters ?? [1n, 2n, 3n],
    isConnected: (id) => connected.has(id),
  });
  return { time, connected, steps, driver, elections };
}

test("Elections: a member campaigns at once only if it is the sole voter and has no leader (RA-01)", () => {
  const alone = setUp({ voters: [1n] });
  alone.elections.campaignIfAlone();
  assert.deepEqual(alone.steps, ["campaign"]);
  alone.driver.leader = 1n;
  alone.elections.campaignIfAlone();
  assert.deepEqual(alone.steps, ["campaign"]);
  const other = setUp({ voters: [2n] });
  other.elections.campaignIfAlone();
  const several = setUp();
  several.elections.campaignIfAlone();
  assert.deepEqual([...other.steps, ...several.steps], []);
});

test("Elections: the first timeout is fast-forwarded once, when a quorum is connected (RA-01)", () => {
  const { connected, steps, elections } = setUp();
  elections.tick();
  assert.deepEqual(steps, [], "alone it cannot win");
  connected.add(2n);
  elections.tick();
  assert.equal(steps.length, ELECTION_TICKS - 2, "two ticks are left to hear a leader in");
  connected.add(3n);
  elections.tick();
  assert.equal(steps.length, ELECTION_TICKS - 2);
});

test("Elections: a quorum is connected after startup, but no heartbeat comes → a voter with pre-vote campaigns", () => {
  const campaignsOf = (options: Parameters<typeof setUp>[0], leader = 0n): number[] => {
    const { time, connected, steps, driver, elections } = setUp(options);
    connected.add(2n).add(3n);
    elections.tick();
    driver.leader = leader;
    return [99, 31].map((ms) => {
      time.advance(ms);
      return steps.filter((step) => step === "campaign").length;
    });
  };
  assert.deepEqual(campaignsOf({}), [0, 1]);
  assert.deepEqual(campaignsOf({}, 2n), [0, 0]);
  assert.deepEqual(campaignsOf({ hasPreVote: false }), [0, 0]);
  assert.deepEqual(campaignsOf({ voters: [2n, 3n] }), [0, 0]);
});

test("Elections: the first election timeout is not shortened if the option is off, a leader was seen, or startup is long past (RA-01)", () => {
  const off = setUp({ isAdvancing: false });
  off.connected.add(2n);
  off.elections.tick();
  const led = setUp();
  led.driver.leader = 2n;
  led.elections.tick();
  led.driver.leader = 0n;
  led.connected.add(2n);
  led.elections.tick();
  const late = setUp();
  for (let tick = 0; tick < 50; tick += 1) late.elections.tick();
  late.connected.add(2n);
  late.elections.tick();
  assert.deepEqual([...off.steps, ...led.steps, ...late.steps], []);
});

test("Elections: when the leader's process is gone, a follower forgets it and campaigns within 30 ms", () => {
  const { time, steps, driver, elections } = setUp();
  driver.leader = 2n;
  elections.processGone(2n);
  assert.deepEqual(steps, ["forget"]);
  time.advance(30);
  assert.deepEqual(steps, ["forget", "campaign"]);
  driver.leader = 3n;
  time.advance(1_000);
  assert.deepEqual(steps, ["forget", "campaign"], "somebody leads");
});

test("Elections: if no leader emerges, a follower campaigns four times, then falls back to the election timeout", () => {
  const { time, steps, driver, elections } = setUp();
  driver.leader = 2n;
  elections.processGone(2n);
  driver.leader = 3n;
  elections.processGone(3n);
  time.advance(10_000);
  assert.equal(steps.filter((step) => step === "campaign").length, 4);
  driver.leader = 3n;
  elections.processGone(3n);
  time.advance(30);
  assert.equal(steps.filter((step) => step === "campaign").length, 5, "and again the next time");
});

test("Elections: a leadership transfer begins → no early campaign disrupts it, until the next leader is gone", () => {
  const beforeQuorum = setUp();
  beforeQuorum.driver.transferTerm = 3;
  beforeQuorum.connected.add(2n);
  beforeQuorum.elections.tick();
  beforeQuorum.time.advance(10_000);
  assert.deepEqual(beforeQuorum.steps, []);

  const { time, connected, steps, driver, elections } = setUp();
  connected.add(2n);
  elections.tick();
  steps.length = 0;
  driver.transferTerm = 3;
  time.advance(10_000);
  assert.deepEqual(steps, []);
  driver.leader = 2n;
  elections.processGone(2n);
  time.advance(30);
  assert.deepEqual(steps, ["forget", "campaign"]);
  driver.transferTerm = 5;
  time.advance(10_000);
  assert.deepEqual(steps, ["forget", "campaign"]);
});

test("Elections: the exit of a non-leader is ignored, and a learner never campaigns", () => {
  const { time, steps, driver, elections } = setUp();
  driver.leader = 2n;
  elections.processGone(3n);
  const learner = setUp({ voters: [2n, 3n] });
  learner.driver.leader = 2n;
  learner.elections.processGone(2n);
  time.advance(1_000);
  learner.time.advance(1_000);
  assert.deepEqual([...steps, ...learner.steps], []);
});

test("Elections: with distant voters, a campaign is not repeated before its votes can arrive", () => {
  const { time, steps, driver, elections } = setUp({ quorumMs: 150 });
  driver.leader = 2n;
  elections.processGone(2n);
  time.advance(449);
  assert.deepEqual(steps, ["forget", "campaign"]);
  time.advance(500);
  assert.deepEqual(steps, ["forget", "campaign", "campaign"]);
});

test("Elections: a replica forgets a leader that is gone or silent, and another learner keeps it", () => {
  for (const isReplica of [true, false]) {
    const { time, steps, driver, elections } = setUp({ voters: [2n, 3n, 4n], isReplica });
    driver.leader = 2n;
    elections.tick();
    assert.deepEqual(steps, []);
    elections.processGone(2n);
    Object.assign(driver, { leader: 3n, isLeaderOverdue: true });
    elections.tick();
    time.advance(10_000);
    assert.deepEqual(steps, isReplica ? ["forget", "forget"] : []);
  }
});
