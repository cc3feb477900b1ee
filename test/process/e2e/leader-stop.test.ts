/**
 * Measures how long writes pause when the leader is stopped (it transfers leadership first) or
 * killed (the others elect a new one). Puts go sequentially to the other two members, with 300 ms
 * per attempt. etcd 3.4.23 on an idle machine: 25 to 308 ms stopped, 1.5 to 2.1 s killed.
 * LONG_SUITE=1 runs more rounds. Only IDLE_MACHINE=1 limits the pause: to the figures below, or
 * to what etcd takes.
 */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { connect } from "#client";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { IS_IDLE, IS_LONG } from "../../support/harness/long-suite.ts";
import { hasEtcd, type Kind, poll } from "../../support/harness/process.ts";

const RUNS = IS_LONG ? 9 : 1;
const TRY_MS = 300;
const START_MS_MAX = 60_000;
/** Limits on the median of the longest gap between acknowledgements. */
const STOPPED_MS_MAX = 35;
const KILLED_MS_MAX = 1_700;

/** The longest time between two acknowledged puts while `end` stops or kills the leader. */
async function longestGapMs(cluster: ProcessCluster, end: () => Promise<unknown>): Promise<number> {
  const others = await cluster.followers();
  using client = connect({ endpoints: others.map(({ clientUrl }) => clientUrl) });
  let [acknowledged, longestMs, lastMs] = [0, 0, performance.now()];
  let isOver = false;
  const writing = (async (): Promise<void> => {
    while (!isOver) {
      const isDone = await client.kv.put("k", `${acknowledged}`, { timeoutMs: TRY_MS }).then(
        () => true,
        () => false,
      );
      if (!isDone) continue;
      acknowledged += 1;
      longestMs = Math.max(longestMs, performance.now() - lastMs);
      lastMs = performance.now();
    }
  })();
  const more = async (count: number): Promise<void> => {
    const wanted = acknowledged + count;
    await poll("acknowledged writes", () => acknowledged >= wanted);
  };
  await more(20);
  longestMs = 0;
  await end();
  await more(20);
  isOver = true;
  await writing;
  return longestMs;
}

async function medianMs(
  kind: Kind,
  end: (leader: ClusterMember) => Promise<unknown>,
): Promise<number> {
  const cluster = await ProcessCluster.start(kind, { members: 3 });
  const gaps: number[] = [];
  try {
    for (let run = 0; run < RUNS; run += 1) {
      const leader = await cluster.leader();
      gaps.push(await longestGapMs(cluster, () => end(leader)));
      if (run < RUNS - 1) await leader.start(START_MS_MAX);
    }
  } finally {
    await cluster.dispose();
  }
  gaps.sort((a, b) => a - b);
  return gaps[Math.floor(gaps.length / 2)] as number;
}

async function check(
  t: TestContext,
  quietMsMax: number,
  end: (leader: ClusterMember) => Promise<unknown>,
): Promise<void> {
  const ours = await medianMs("holdfast", end);
  const theirs = IS_IDLE && hasEtcd() ? await medianMs("etcd", end) : 0;
  t.diagnostic(`median of the longest gaps: ${ours.toFixed(1)} ms, etcd ${theirs.toFixed(1)} ms`);
  if (IS_IDLE) assert.ok(ours <= Math.max(quietMsMax, theirs), `${ours} ms, etcd ${theirs} ms`);
}

test("leader stop: leadership is transferred first → writes barely pause", async (t) => {
  await check(t, STOPPED_MS_MAX, async (leader) => {
    await leader.stop();
    if (leader.kind === "etcd") return;
    assert.match(leader.server.log, /received signal.*transfer starting.*"elected leader"/s);
  });
});

test("leader kill: a new leader is elected → writes resume", async (t) => {
  await check(t, KILLED_MS_MAX, (leader) => leader.kill());
});
