/** Tests when the log is released, how far, and in which order. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { emptyConfState } from "#wire";
import { LogReleaser, type LogReleaserOptions } from "./log-releaser.ts";

const CONF_STATE = { ...emptyConfState(), voters: [1n, 2n, 3n] };

interface World {
  readonly releaser: LogReleaser;
  readonly time: ManualTime;
  readonly calls: string[];
  readonly failures: Error[];
  /** If set, `saveSnapshot` throws it. */
  fault: Error | undefined;
  /** The last index of the follower; undefined while it is not connected. */
  match?: number | undefined;
  /** The first indexes of the WAL's segments, in a cluster with replicas. */
  segments?: number[];
  isDiskLow?: boolean;
}

const SENT = { to: 2n, index: 100, sizeBytes: 1_000 };

function newWorld(settings: Partial<LogReleaserOptions["settings"]> = {}, from = 0): World {
  const calls: string[] = [];
  const failures: Error[] = [];
  const time = new ManualTime();
  const world: Pick<World, "fault" | "match" | "segments" | "isDiskLow"> = { fault: undefined };
  const releaser = new LogReleaser({
    hasReplicas: () => world.segments !== undefined,
    isDiskLow: () => world.isDiskLow === true,
    wal: {
      get segments() {
        return (world.segments ?? []).map((firstIndex) => ({ firstIndex }));
      },
      cut: async () => {
        await Promise.resolve();
        calls.push("cut");
        return 141;
      },
      saveSnapshot: async ({ index, term, confState }) => {
        await Promise.resolve();
        if (world.fault !== undefined) throw world.fault;
        assert.deepEqual(confState, CONF_STATE);
        calls.push(`record ${index} of term ${term}`);
      },
      release: (index) => calls.push(`wal ${index}`),
      purge: async (segmentsMax) => {
        await Promise.resolve();
        calls.push(`purge ${segmentsMax}`);
        return [];
      },
    },
    storage: { release: (index) => calls.push(`raft ${index}`) },
    confState: () => CONF_STATE,
    settings: { snapshotCount: 100, snapshotCatchUpEntries: 30, walsMax: 5, ...settings },
    matchOf: () => world.match,
    timers: time,
    snapshotIndex: from,
    onFatal: (error) => failures.push(error),
  });
  return Object.assign(world, { releaser, time, calls, failures });
}

test("LogReleaser: writes a snapshot record, compacts the Raft log, then purges (RA-05, WL-09, WL-10)", async () => {
  const { releaser, calls } = newWorld();
  releaser.durable({ index: 99, term: 2 });
  await releaser.idle();
  assert.deepEqual(calls, []);
  releaser.durable({ index: 130, term: 2 });
  releaser.durable({ index: 131, term: 2 });
  await releaser.idle();
  assert.deepEqual(calls, ["record 130 of term 2", "raft 100", "wal 100", "purge 5"]);
  releaser.durable({ index: 229, term: 2 });
  await releaser.idle();
  assert.equal(calls.length, 4, "the next record comes snapshot-count entries later");
});

test("LogReleaser: an unreadable WAL gets a new segment, and the old ones are removed once the store covers them", async () => {
  const { releaser, calls } = newWorld();
  await releaser.discardUnreadable();
  await releaser.discardUnreadable();
  releaser.durable({ index: 139, term: 2 });
  await releaser.idle();
  const released = ["record 139 of term 2", "raft 109", "wal 109", "purge 5"];
  assert.deepEqual(calls.splice(0), ["cut", ...released]);
  releaser.durable({ index: 141, term: 2 });
  await releaser.idle();
  assert.deepEqual(calls.splice(0), ["record 141 of term 2", "raft 141", "wal 141", "purge 1"]);
  releaser.durable({ index: 142, term: 2 });
  await releaser.idle();
  assert.deepEqual(calls, []);
});

test("LogReleaser: a nearly full disk keeps two segments, unless a snapshot is being sent", async () => {
  const world = newWorld();
  const { releaser, calls } = world;
  const callsAt = async (index) => {
    releaser.durable({ index, term: 2 });
    await releaser.idle();
    return calls.splice(0);
  };
  world.segments = [0, 20, 40, 60];
  assert.deepEqual(await callsAt(30), []);
  world.isDiskLow = true;
  assert.deepEqual(await callsAt(39), [], "the store lacks entries of a segment that would go");
  releaser.hold();
  assert.deepEqual(await callsAt(61), []);
  releaser.unhold(undefined);
  assert.deepEqual(await callsAt(62), ["record 62 of term 2", "raft 40", "wal 40", "purge 2"]);
  world.segments = [40, 60];
  assert.deepEqual(await callsAt(63), []);
});

test("LogReleaser: compacts nothing while the log is shorter than snapshotCatchUpEntries", async () => {
  const { releaser, calls } = newWorld({ snapshotCatchUpEntries: 5000 });
  releaser.durable({ index: 100, term: 2 });
  await releaser.idle();
  assert.deepEqual(calls, ["record 100 of term 2"]);
});

test("LogReleaser: counts entries from the snapshot record found at startup (WL-09)", async () => {
  const { releaser, calls } = newWorld({}, 500);
  releaser.durable({ index: 599, term: 2 });
  await releaser.idle();
  assert.deepEqual(calls, []);
  releaser.durable({ index: 600, term: 2 });
  await releaser.idle();
  assert.equal(calls[0], "record 600 of term 2");
});

test("LogReleaser: keeps the log while a snapshot is sent, and for 30 s after (RA-05)", async () => {
  const { releaser, calls, time } = newWorld();
  releaser.hold();
  releaser.hold();
  releaser.durable({ index: 200, term: 2 });
  await releaser.idle();
  assert.deepEqual(calls, ["record 200 of term 2"], "the record costs no follower anything");
  releaser.unhold(SENT);
  time.advance(40_000);
  assert.ok(releaser.isHeld, "one of two is still on its way");
  releaser.unhold(SENT);
  time.advance(29_999);
  releaser.durable({ index: 310, term: 2 });
  await releaser.idle();
  assert.deepEqual(calls.slice(1), ["record 310 of term 2"]);
  time.advance(1);
  await releaser.idle();
  assert.deepEqual(calls.slice(2), ["raft 280", "wal 280", "purge 5"]);
});

/** Asserts that the release for the record at index 200 happens exactly 30 s from now. */
async function releasesIn30s({ releaser, calls, time }: ReturnType<typeof newWorld>) {
  time.advance(29_999);
  await releaser.idle();
  assert.deepEqual(calls, ["record 200 of term 2"]);
  time.advance(1);
  await releaser.idle();
  assert.deepEqual(calls.slice(1), ["raft 170", "wal 170", "purge 5"]);
}

test("LogReleaser: another snapshot within the 30 s restarts the wait (RA-05)", async () => {
  const world = newWorld();
  const { releaser, time } = world;
  releaser.hold();
  releaser.durable({ index: 200, term: 2 });
  await releaser.idle();
  releaser.unhold(SENT);
  time.advance(20_000);
  releaser.hold();
  time.advance(20_000);
  releaser.unhold(SENT);
  await releasesIn30s(world);
});

// Regression: a follower with a full disk failed one snapshot after another. Each held the log for
// another 30 s, until the leader's disk was full too.
test("LogReleaser: repeatedly failing snapshots do not hold the log (RA-05)", async () => {
  const { releaser, calls, time } = newWorld();
  for (let index = 200; index <= 400; index += 100) {
    releaser.hold();
    time.advance(1_000);
    releaser.durable({ index, term: 2 });
    await releaser.idle();
    releaser.unhold(undefined);
    await releaser.idle();
  }
  assert.deepEqual(
    calls.filter((call) => call.startsWith("wal")),
    ["wal 170", "wal 270", "wal 370"],
  );
});

test("LogReleaser: a failed snapshot does not shorten the 30 s for which the log is kept after a successful one (RA-05)", async () => {
  const world = newWorld();
  const { releaser } = world;
  releaser.hold();
  releaser.durable({ index: 200, term: 2 });
  await releaser.idle();
  releaser.unhold(SENT);
  releaser.hold();
  releaser.unhold(undefined);
  await releasesIn30s(world);
});

test("LogReleaser: a failed snapshot record is reported once, and nothing is released (WL-09)", async () => {
  const world = newWorld();
  world.fault = new Error("EIO");
  world.releaser.durable({ index: 200, term: 2 });
  await world.releaser.idle();
  assert.deepEqual([world.calls, world.failures], [[], [world.fault]]);
});

test("LogReleaser: close finishes the work in progress and starts no more", async () => {
  const { releaser, calls, time } = newWorld();
  releaser.hold();
  releaser.durable({ index: 200, term: 2 });
  await releaser.close();
  releaser.unhold(SENT);
  time.advance(60_000);
  releaser.durable({ index: 400, term: 2 });
  await releaser.idle();
  assert.deepEqual(calls, ["record 200 of term 2"]);
});

/** A snapshot of 30 GB at index 100 has been delivered, and the log has grown meanwhile. */
async function afterLargeSnapshot() {
  const world = newWorld();
  world.match = 0;
  world.releaser.hold();
  world.releaser.durable({ index: 100_000, term: 2 });
  await world.releaser.idle();
  world.releaser.unhold({ ...SENT, sizeBytes: 30e9 });
  return world;
}

test("LogReleaser: keeps the log while a large snapshot is installed and its receiver catches up", async () => {
  const world = await afterLargeSnapshot();
  const { releaser, time, calls } = world;
  time.advance(600_000);
  await releaser.idle();
  assert.deepEqual(calls.splice(0), ["record 100000 of term 2"]);
  // A receiver that gains ground slowly holds only the entries that it lacks.
  for (world.match = 1_000; world.match < 100_000; world.match += 1_000) {
    time.advance(30_000);
    await releaser.idle();
    assert.deepEqual(calls.splice(0), [`raft ${world.match}`, `wal ${world.match}`, "purge 5"]);
  }
  assert.ok(releaser.isHeld);
  time.advance(30_000);
  await releaser.idle();
  assert.deepEqual([calls, releaser.isHeld], [["raft 99970", "wal 99970", "purge 5"], false]);
});

test("LogReleaser: a receiver that is gone, gains no ground or never installs stops holding the log", async () => {
  for (const [match, heldMs] of [
    [undefined, 30_000],
    [500, 150_000],
    [0, 3_120_000],
  ] as const) {
    const world = await afterLargeSnapshot();
    world.match = match;
    world.time.advance(heldMs - 1);
    assert.ok(world.releaser.isHeld, `at index ${match}`);
    world.time.advance(1);
    assert.ok(!world.releaser.isHeld, `at index ${match}`);
  }
});

test("LogReleaser: with replicas, only the segments beyond --max-wals are released", async () => {
  const world = newWorld({ walsMax: 2 });
  const releasedAfter = async (index: number, segments: number[]): Promise<string[]> => {
    world.segments = segments;
    world.calls.length = 0;
    world.releaser.durable({ index, term: 1 });
    await world.releaser.idle();
    return world.calls.filter((call) => call.startsWith("raft"));
  };
  assert.deepEqual(await releasedAfter(500, [0]), []);
  assert.deepEqual(await releasedAfter(900, [0, 600]), []);
  assert.deepEqual(await releasedAfter(910, [0, 600, 905]), ["raft 600"]);
  assert.deepEqual(await releasedAfter(920, [600, 905, 915]), ["raft 870"]);
});
