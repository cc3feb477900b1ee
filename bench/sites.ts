/** A cluster at three sites, behind delaying proxies, for etcd 3.7 and Holdfast. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "#client";
import { flagsOf, misused, positive } from "../test/support/harness/arguments.ts";
import { METHODS } from "../test/support/harness/client.ts";
import {
  ProcessCluster,
  type ClusterMember,
  type ClusterOptions,
} from "../test/support/harness/cluster.ts";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { type Kind, poll, ROOT } from "../test/support/harness/process.ts";
import { DISTANT_TIMING, ThreeSites } from "../test/support/harness/sites.ts";
import { settleDisk } from "./cluster-home.ts";
import { LatencyHistogram } from "./histogram.ts";

const USAGE = `npm run build && node bench/sites.ts [options]
  --cases a,b      put, snapshot, priority (default: all)
  --targets a,b    etcd, holdfast (default: both)
  --puts N         requests of each kind, for each layout (default 200)
  --megabytes N    keys and values in the snapshot (default 1000)
  --returns N      returns of the preferred leader (default 3)`;

const flags = flagsOf(
  {
    cases: { type: "string", default: "put,snapshot,priority" },
    targets: { type: "string", default: "etcd,holdfast" },
    puts: { type: "string", default: "200" },
    megabytes: { type: "string", default: "1000" },
    returns: { type: "string", default: "3" },
  },
  USAGE,
);
const PUTS = positive("puts", flags.puts, USAGE);
const MEGABYTES = positive("megabytes", flags.megabytes, USAGE);
const RETURNS = positive("returns", flags.returns, USAGE);

const FAR_MS = 150;
/** Holdfast knows the round-trip times after two probes, 4 s apart. */
const WARM_UP_MS = 9_000;
const DEADLINE_MS = 3_600_000;
const VALUE_BYTES = 10_000;

async function withCluster<T>(
  kind: Kind,
  options: ClusterOptions,
  use: (cluster: ProcessCluster) => Promise<T>,
): Promise<T> {
  const cluster = await ProcessCluster.start(kind, {
    series: "3.7",
    ...DISTANT_TIMING,
    ...options,
  });
  try {
    await settleDisk();
    return await use(cluster);
  } finally {
    await cluster.dispose();
  }
}

/** Member 0 leads. Member 1 is the nearer follower. */
const REQUESTS = [
  { title: "put on the leader", member: 0, isPut: true },
  { title: "get on the leader", member: 0, isPut: false },
  { title: "put on a follower", member: 1, isPut: true },
  { title: "get on a follower", member: 1, isPut: false },
];

/** One client at the member's own site sends requests, one at a time, for as long as `goesOn`. */
async function timeRequests(
  { address }: ClusterMember,
  isPut: boolean,
  goesOn: (count: number) => boolean,
): Promise<LatencyHistogram> {
  const client = connect({ endpoints: [address] });
  const value = randomBytes(256);
  const latencies = new LatencyHistogram();
  await client.kv.get("key");
  while (goesOn(latencies.count)) {
    const startMs = performance.now();
    await (isPut ? client.kv.put("key", value) : client.kv.get("key"));
    latencies.record(performance.now() - startMs);
  }
  client.close();
  return latencies;
}

/** The nearer follower is `nearMs` away, the other 150 ms. */
async function timeLayout(kind: Kind, nearMs: number): Promise<void> {
  const network = new ThreeSites([nearMs, FAR_MS, FAR_MS], 0);
  await withCluster(kind, { members: 3, network }, async (cluster) => {
    await cluster.moveLeader(cluster.member(0));
    const warmMs = performance.now() + WARM_UP_MS;
    await timeRequests(cluster.member(0), true, () => performance.now() < warmMs);
    for (const { title, member, isPut } of REQUESTS) {
      const latencies = await timeRequests(cluster.member(member), isPut, (count) => count < PUTS);
      const [median, p99] = [latencies.percentileMs(0.5), latencies.percentileMs(0.99)];
      console.log(
        `${kind}: ${title}, quorum at ${nearMs} ms: median ${median.toFixed(1)} ms ` +
          `(${(median / nearMs).toFixed(2)} round trips), p99 ${p99.toFixed(1)} ms`,
      );
    }
  });
}

async function put(kind: Kind): Promise<void> {
  for (const nearMs of [2, 40, FAR_MS]) await timeLayout(kind, nearMs);
}

async function fill({ address }: ClusterMember): Promise<void> {
  const client = connect({ endpoints: [address] });
  let count = 0;
  const write = async (): Promise<void> => {
    while (count * VALUE_BYTES < MEGABYTES * 1e6) {
      count += 1;
      await client.kv.put(`key-${count}`, randomBytes(VALUE_BYTES));
    }
  };
  await Promise.all(Array.from({ length: 32 }, write));
  client.close();
}

/** When the member's log first has this message. */
async function loggedAtMs({ server }: ClusterMember, message: RegExp): Promise<number> {
  await poll(`${message}`, () => message.test(server.log), DEADLINE_MS);
  return performance.now();
}

/**
 * One member sends its store to a learner at the same site, and then to one 150 ms away. Both go
 * through the proxy, so that only the delay differs. The leader's log lines give the times.
 */
async function snapshot(kind: Kind): Promise<void> {
  const options = {
    members: 1,
    network: new ThreeSites([0, FAR_MS, FAR_MS], 0),
    flags: [
      `--quota-backend-bytes=${Math.max(2e9, 4e6 * MEGABYTES)}`,
      ...["--snapshot-count=50", "--snapshot-catchup-entries=10"],
    ],
  };
  await withCluster(kind, options, async (cluster) => {
    const leader = cluster.member(0);
    await fill(leader);
    // The log is released only after the store has committed it.
    await sleep(2_000);
    const seconds: number[] = [];
    for (const roundTripMs of [0, FAR_MS]) {
      const learner = await cluster.register(true);
      const { members } = await leader.client.must(METHODS.memberList, {});
      const id = members.find(({ isLearner }) => isLearner)?.id as bigint;
      const about = (message: string): RegExp => new RegExp(`"(${message})".*"${id.toString(16)}"`);
      learner.launch();
      const startMs = await loggedAtMs(leader, about("sending (a|database) snapshot"));
      const endMs = await loggedAtMs(leader, about("sent database snapshot"));
      const took = (endMs - startMs) / 1000;
      seconds.push(took);
      console.log(
        `${kind}: snapshot of ${MEGABYTES} MB over ${roundTripMs} ms: ${took.toFixed(2)} s, ` +
          `${(MEGABYTES / took).toFixed(0)} MB/s`,
      );
      await learner.dispose();
      await cluster.remove(learner, id);
    }
    const [local = 0, far = 0] = seconds;
    console.log(`${kind}: snapshot over ${FAR_MS} ms: ${(local / far).toFixed(2)} of local speed`);
  });
}

/** The preferred leader's site is cut off until another member leads, and then comes back. */
async function timeReturn(): Promise<number> {
  const network = new ThreeSites([40, FAR_MS, FAR_MS]);
  return await withCluster("holdfast", { members: 3, network }, async (cluster) => {
    const [preferred, other] = [cluster.member(0), cluster.member(1)];
    const id = await preferred.id();
    const untilLeader = (isWanted: (leader: bigint) => boolean): Promise<void> =>
      poll("the leader", async () => isWanted((await other.status())?.leader ?? 0n), DEADLINE_MS);
    await preferred.stop();
    preferred.launch(["--leader-priority=2"]);
    await preferred.server.ready();
    await untilLeader((leader) => leader === id);
    network.toggle(preferred.place);
    await untilLeader((leader) => leader !== id && leader !== 0n);
    // Long enough for the connections to time out.
    await sleep(WARM_UP_MS);
    network.toggle(preferred.place);
    const startMs = performance.now();
    await untilLeader((leader) => leader === id);
    return (performance.now() - startMs) / 1000;
  });
}

/** Each return has a new cluster, because a member that is lost repeatedly has to wait longer. */
async function priority(kind: Kind): Promise<void> {
  if (kind === "etcd") return console.log("etcd: has no leader priority");
  for (let round = 0; round < RETURNS; round += 1) {
    const seconds = await timeReturn();
    console.log(`${kind}: the preferred leader is back ${seconds.toFixed(1)} s after its site`);
  }
}

const CASES = new Map(Object.entries({ put, snapshot, priority }));
const cases = flags.cases
  .split(",")
  .map((name) => CASES.get(name) ?? misused(`--cases: there is no case "${name}"`, USAGE));
const targets = flags.targets
  .split(",")
  .map((name) =>
    name === "etcd" || name === "holdfast" ? name : misused(`--targets: unknown "${name}"`, USAGE),
  );
const { skip } = etcdBinaries("3.7");
if (targets.includes("etcd") && skip !== false) misused(skip, USAGE);
process.env.HOLDFAST_UNDER_TEST ??= join(ROOT, "dist", "program", "main.js");
for (const run of cases) for (const kind of targets) await run(kind);
