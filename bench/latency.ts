/**
 * The latency of ordinary requests on a new and on a settled cluster, and the CPU time of an idle
 * one. See bench/README.md.
 *
 *   node bench/latency.ts --targets etcd,bin/holdfast --tls
 */
import { flagsOf, misused } from "../test/support/harness/arguments.ts";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { goProgram } from "../test/support/harness/go-program.ts";
import { run } from "../test/support/harness/process.ts";
import { ClusterHome, pause, settleDisk } from "./cluster-home.ts";
import { clientTlsFiles } from "./load/dial.ts";
import { sumCpuMicros, sumWrittenBytes } from "./process-stats.ts";
import { abandonAllOnSignals, etcdProgram, holdfastProgram } from "./targets.ts";
import { setUpTls, withTls } from "./tls.ts";

const USAGE = `usage: latency.ts [options]
  --targets LIST   "etcd", or the path of a Holdfast (default: etcd,bin/holdfast)
  --rounds N       new clusters of each target (default: 2)
  --seconds N      of load on each cluster, when new and when settled (default: 30)
  --warmup N       seconds of the same load before the first (default: 0)
  --tls            mutual TLS for clients and peers`;
/** As many requests as the load has in a quarter of an hour. V8 has then compiled the hot code. */
const SETTLING_REQUESTS = 80_000;
/** V8 shrinks its heap 8 or 16 s after a load, with two major collections. That is no idle work. */
const REST_SECONDS = 20;
const IDLE_SECONDS = 10;
/** ordinary-load.go begins with these. */
const UNMEASURED_PUTS = 300;
const PHASES = ["new", "settled"] as const;
/** The rows of the report, each with the start of its samples' "KIND ROLE". */
const ROWS = {
  "all requests": /^(put|get) /,
  "put on the leader": /^put leader/,
  "put on a follower": /^put follower/,
  "get on the leader": /^get leader/,
  "get on a follower": /^get follower/,
  "put to event on a follower": /^event follower/,
};

const flags = flagsOf(
  {
    targets: { type: "string", default: "etcd,bin/holdfast" },
    rounds: { type: "string", default: "2" },
    seconds: { type: "string", default: "30" },
    warmup: { type: "string", default: "0" },
    tls: { type: "boolean", default: false },
  },
  USAGE,
);
const [rounds, seconds, warmup] = [
  Number(flags.rounds),
  Number(flags.seconds),
  Number(flags.warmup),
];
if (!(rounds > 0 && seconds > 0 && warmup >= 0)) misused("N must be a positive number", USAGE);
const client = await goProgram("ordinary-load");
const serverTls = flags.tls ? setUpTls() : undefined;

/** What ordinary-load.go has printed, and what the members used, over all rounds. */
interface Phase {
  samples: string;
  cpuMicros: number;
  writtenBytes: number;
}

interface Side extends Record<(typeof PHASES)[number], Phase> {
  readonly name: string;
  idleMicros: number;
}

async function load({ ports }: ClusterHome, flag: string): Promise<string> {
  const files = clientTlsFiles();
  const tls = files
    ? (["caFile", "certFile", "keyFile"] as const).map((name) => `-${name}=${files[name]}`)
    : [];
  const urls = ports.map((port) => `${files ? "https" : "http"}://127.0.0.1:${port}`);
  // The client's own garbage collection would add to the tail.
  const options = { deadlineMs: 1_000 * (seconds + warmup + 600), env: { GOGC: "2000" } };
  const { code, stdout, stderr } = await run(client, [flag, ...tls, ...urls], options);
  if (code !== 0) throw new Error(`the load failed: ${stderr}`);
  return stdout;
}

async function measurePhase(home: ClusterHome, phase: Phase): Promise<void> {
  await settleDisk();
  const [cpuMicros, writtenBytes] = [sumCpuMicros(home.pids), sumWrittenBytes(home.pids)];
  phase.samples += await load(home, `-for=${seconds}s`);
  phase.cpuMicros += sumCpuMicros(home.pids) - cpuMicros;
  phase.writtenBytes += sumWrittenBytes(home.pids) - writtenBytes;
}

/** One cluster runs at a time: even an idle one would add its pauses to the others' p99. */
async function measure(side: Side): Promise<void> {
  const { name } = side;
  const program =
    name === "etcd" ? etcdProgram(etcdBinaries().etcd) : holdfastProgram(name, undefined);
  const home = await ClusterHome.make(
    serverTls ? withTls(program, serverTls) : program,
    3,
    undefined,
  );
  try {
    await home.start();
    if (warmup > 0) await load(home, `-for=${warmup}s`);
    await measurePhase(home, side.new);
    await load(home, `-hurry=${SETTLING_REQUESTS}`);
    await pause(REST_SECONDS * 1_000);
    const rested = sumCpuMicros(home.pids);
    await pause(IDLE_SECONDS * 1_000);
    side.idleMicros += sumCpuMicros(home.pids) - rested;
    await measurePhase(home, side.settled);
  } finally {
    await home.remove();
  }
}

function medianAndP99({ samples }: Phase, row: RegExp): string {
  const lines = samples.split("\n").filter((line) => row.test(line));
  const times = lines.map((line) => Number(line.split(" ")[2])).sort((a, b) => a - b);
  return [0.5, 0.99].map((share) => times[Math.floor(share * times.length)]?.toFixed(2)).join(", ");
}

function kilobytesPerPut({ samples, writtenBytes }: Phase): string {
  const puts = (samples.match(/^put /gm)?.length ?? 0) + rounds * UNMEASURED_PUTS;
  return (writtenBytes / 3 / puts / 1_000).toFixed(1);
}

abandonAllOnSignals();
const newPhase = (): Phase => ({ samples: "", cpuMicros: 0, writtenBytes: 0 });
const sides = flags.targets
  .split(",")
  .map((name): Side => ({ name, new: newPhase(), settled: newPhase(), idleMicros: 0 }));
for (let round = 0; round < rounds; round += 1) {
  for (const side of round % 2 === 0 ? sides : sides.toReversed()) await measure(side);
}
const print = (title: string, cell: (side: Side) => string, unit = "ms"): void =>
  console.log(`${title}: ${sides.map(cell).join(" / ")} ${unit}`);
const perSecond = (micros: number, of: number): string => (micros / 1_000 / rounds / of).toFixed(0);
console.log(flags.targets.replaceAll(",", " / "));
for (const phase of PHASES) {
  for (const [title, row] of Object.entries(ROWS)) {
    print(`median and p99, ${phase}, ${title}`, (side) => medianAndP99(side[phase], row));
  }
  print(`CPU time for a second of that load, ${phase}`, (side) =>
    perSecond(side[phase].cpuMicros, seconds),
  );
}
print("written by a member for a put", ({ settled }) => kilobytesPerPut(settled), "kB");
print("CPU time for an idle second", (side) => perSecond(side.idleMicros, IDLE_SECONDS));
