/** What replicas cost the leader and save it, and how long a switchover pauses writes. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "#client";
import { flagsOf, misused, positive } from "../test/support/harness/arguments.ts";
import { ProcessCluster, type ClusterMember } from "../test/support/harness/cluster.ts";
import { ctl } from "../test/support/harness/ctl.ts";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { freePort } from "../test/support/harness/ports.ts";
import { Background, holdfastCommand, poll, probe, ROOT } from "../test/support/harness/process.ts";
import { readCpuMicros } from "./process-stats.ts";
import { median } from "./ratio.ts";

const USAGE = `npm run build && node bench/replicas.ts [options]
  --cases a,b      writes, watchers, proxy, switchover (default: all)
  --rate N         puts a second (default 200)
  --seconds N      length of a measurement (default 10)
  --rounds N       measurements of each layout (default 3)
  --base-port N    the first of 18 ports for the switchover (default 19000)`;

const flags = flagsOf(
  {
    cases: { type: "string", default: "writes,watchers,proxy,switchover" },
    rate: { type: "string", default: "200" },
    seconds: { type: "string", default: "10" },
    rounds: { type: "string", default: "3" },
    "base-port": { type: "string", default: "19000" },
  },
  USAGE,
);
const RATE = positive("rate", flags.rate, USAGE);
const SECONDS = positive("seconds", flags.seconds, USAGE);
const ROUNDS = positive("rounds", flags.rounds, USAGE);
const BASE_PORT = positive("base-port", flags["base-port"], USAGE);
const VALUE = randomBytes(1_000);
const KEYS = 100;
const WATCHERS = 10_000;
const WATCHERS_PER_CONNECTION = 100;
const WAIT_TIMEOUT_MS = 120_000;

/** Puts at the fixed rate, to each of the keys in turn. */
async function write(endpoint: string, seconds: number): Promise<void> {
  const client = connect({ endpoints: [endpoint], timeoutMs: WAIT_TIMEOUT_MS });
  const startMs = performance.now();
  const puts: Promise<unknown>[] = [];
  while (puts.length < RATE * seconds) {
    const due = Math.min(RATE * seconds, ((performance.now() - startMs) * RATE) / 1_000);
    while (puts.length < due) puts.push(client.kv.put(`key-${puts.length % KEYS}`, VALUE));
    await sleep(1);
  }
  await Promise.all(puts);
  client.close();
}

/** Each process's CPU time for a put, in µs. The watchers are spread over `watched`. */
async function measure(
  endpoint: string,
  pids: number[],
  watched: string[] = [],
): Promise<number[]> {
  const connections = watched.length === 0 ? 0 : WATCHERS / WATCHERS_PER_CONNECTION;
  const clients = Array.from({ length: connections }, (_, at) =>
    connect({ endpoints: [watched[at % watched.length] ?? ""], timeoutMs: WAIT_TIMEOUT_MS }),
  );
  const watches = clients.flatMap((client) =>
    Array.from({ length: WATCHERS_PER_CONNECTION }, (_, at) => client.watch(`key-${at % KEYS}`)),
  );
  await Promise.all(watches.map(({ created }) => created));
  let [received, wanted] = [0, 0];
  const readers = watches.map(async (watch) => {
    for await (const { events } of watch) received += events.length;
  });
  const run = async (seconds: number): Promise<void> => {
    wanted += (RATE * seconds * watches.length) / KEYS;
    await write(endpoint, seconds);
    await poll("all events", () => received >= wanted, WAIT_TIMEOUT_MS);
  };
  // The JIT compiler needs this long.
  await run(SECONDS);
  const before = pids.map(readCpuMicros);
  await run(SECONDS);
  const micros = pids.map((pid, at) => (readCpuMicros(pid) - (before[at] ?? 0)) / (RATE * SECONDS));
  for (const watch of watches) watch.cancel();
  await Promise.all(readers);
  for (const client of clients) client.close();
  return micros;
}

async function withReplicas(
  count: number,
  use: (
    leader: ClusterMember,
    voters: ClusterMember[],
    replicas: ClusterMember[],
  ) => Promise<number[]>,
): Promise<number[]> {
  const cluster = await ProcessCluster.start("holdfast", { members: 3, electionMs: 5_000 });
  try {
    const voters = [...cluster.members];
    for (let added = 0; added < count; added += 1) {
      await (await cluster.register(true)).launch(["--replica"]).ready(WAIT_TIMEOUT_MS);
    }
    return await use(await cluster.leader(), voters, cluster.members.slice(voters.length));
  } finally {
    await cluster.dispose();
  }
}

/** The layouts take turns. Prints the median of each column. */
async function compare(columns: string[], layouts: Record<string, () => Promise<number[]>>) {
  const samples = new Map(Object.keys(layouts).map((name): [string, number[][]] => [name, []]));
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const [name, run] of Object.entries(layouts)) samples.get(name)?.push(await run());
  }
  for (const [name, rows] of samples) {
    const cells = (rows[0] ?? []).map((_, at) => {
      const all = rows.map((row) => row[at] ?? Number.NaN);
      return `${columns[at]} ${median(all).toPrecision(3)} (${all.map((one) => one.toPrecision(3)).join(", ")})`;
    });
    console.log(`${name}: ${cells.join("; ")}`);
  }
}

const pidsOf = (...members: ClusterMember[]): number[] => members.map(({ server }) => server.pid);
const addressesOf = (members: ClusterMember[]): string[] => members.map(({ address }) => address);

function writes(count: number): () => Promise<number[]> {
  return () =>
    withReplicas(count, (leader, _, replicas) =>
      measure(leader.address, pidsOf(leader, ...replicas.slice(0, 1))),
    );
}

function watchers(count: number): () => Promise<number[]> {
  return () =>
    withReplicas(count, (leader, voters, replicas) => {
      const watched = addressesOf(count === 0 ? voters : replicas);
      return measure(leader.address, pidsOf(leader, ...replicas.slice(0, 1)), watched);
    });
}

const perEvent = (micros: number[]): number[] => micros.map((one) => one / (WATCHERS / KEYS));

function oneReplica(): Promise<number[]> {
  return withReplicas(1, async (leader, _, replicas) =>
    perEvent(await measure(leader.address, pidsOf(...replicas), addressesOf(replicas))),
  );
}

async function etcdProxy(): Promise<number[]> {
  const { etcd, skip } = etcdBinaries("3.7");
  if (skip !== false) misused(skip, USAGE);
  const cluster = await ProcessCluster.start("etcd", {
    members: 3,
    series: "3.7",
    electionMs: 5_000,
  });
  const { address } = await cluster.leader();
  const listened = `127.0.0.1:${await freePort()}`;
  const words = ["grpc-proxy", "start", `--endpoints=${address}`, `--listen-addr=${listened}`];
  const proxy = new Background(etcd, words);
  try {
    await poll("the proxy", async () => (await probe(`http://${listened}/health`)) !== undefined);
    return perEvent(await measure(address, [proxy.pid], [listened]));
  } finally {
    await proxy.end();
    await cluster.dispose();
  }
}

/** The longest time without an acknowledged put, for one client of these hosts. */
async function longestPauseMs(endpoints: string[], isOver: () => boolean): Promise<number> {
  const client = connect({ endpoints, timeoutMs: WAIT_TIMEOUT_MS });
  let [lastMs, longestMs] = [performance.now(), 0];
  while (!isOver()) {
    // An application repeats a write whose member went away.
    const failure = await client.kv.put("key", VALUE).then(() => undefined, String);
    if (failure !== undefined) console.error(failure);
    else [lastMs, longestMs] = [performance.now(), Math.max(longestMs, performance.now() - lastMs)];
    await sleep(5);
  }
  client.close();
  return longestMs;
}

async function switchovers(): Promise<void> {
  const { program, args } = holdfastCommand();
  const shape = ["--sites=2", "--hosts=6", "--latency=40ms", `--base-port=${BASE_PORT}`];
  const dev = new Background(program, [...args, "dev", ...shape, "--", "--voter-zones=site1"]);
  const sites = [0, 2].map((first) => [0, 4, 8].map((at) => `127.0.0.1:${BASE_PORT + first + at}`));
  const switchTo = (zone: string) => async (): Promise<number[]> => {
    const endpoints = `--endpoints=${sites.join()}`;
    const isReady = async () =>
      /3 of 3 replicas/.test((await ctl([endpoints, "fleet", "plan"])).stdout.split("\n")[0] ?? "");
    await poll("the replicas", isReady, WAIT_TIMEOUT_MS);
    let isOver = false;
    const startMs = performance.now();
    const pauses = sites.map((site) => longestPauseMs(site, () => isOver));
    const { code, stderr } = await ctl([endpoints, "fleet", "voter-zones", zone]);
    isOver = true;
    if (code !== 0) throw new Error(stderr);
    return [...(await Promise.all(pauses)), performance.now() - startMs].map((ms) => ms / 1_000);
  };
  try {
    await dev.until((stdout) => stdout.includes("ready;"), WAIT_TIMEOUT_MS);
    const layouts = { "to site2": switchTo("site2"), "to site1": switchTo("site1") };
    await compare(["s of pause at site1", "at site2", "s in all"], layouts);
  } finally {
    await dev.end();
  }
}

const PER_PUT = ["µs for a put on the leader", "on a replica"];
const CASES = new Map<string, () => Promise<void>>(
  Object.entries({
    writes: () =>
      compare(PER_PUT, {
        "no replica": writes(0),
        "3 replicas": writes(3),
        "9 replicas": writes(9),
      }),
    watchers: () =>
      compare(PER_PUT, { "watchers on voters": watchers(0), "on 3 replicas": watchers(3) }),
    proxy: () => compare(["µs for an event"], { replica: oneReplica, "grpc-proxy": etcdProxy }),
    switchover: switchovers,
  }),
);
const cases = flags.cases
  .split(",")
  .map((name) => CASES.get(name) ?? misused(`--cases: there is no case "${name}"`, USAGE));
process.env.HOLDFAST_UNDER_TEST ??= join(ROOT, "dist", "program", "main.js");
for (const run of cases) await run();
