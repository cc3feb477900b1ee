/**
 * The latency of ordinary requests, and the CPU time of an idle cluster. See bench/README.md.
 *
 *   node bench/latency.ts --targets etcd,bin/holdfast --tls
 */
import { flagsOf, misused } from "../test/support/harness/arguments.ts";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { goProgram } from "../test/support/harness/go-program.ts";
import { run } from "../test/support/harness/process.ts";
import { ClusterHome, pause, settleDisk } from "./cluster-home.ts";
import { clientTlsFiles } from "./load/dial.ts";
import { sumCpuMicros } from "./process-stats.ts";
import { abandonAllOnSignals, etcdProgram, holdfastProgram } from "./targets.ts";
import { setUpTls, withTls } from "./tls.ts";

const USAGE = `usage: latency.ts [options]
  --targets LIST   "etcd", or the path of a Holdfast (default: etcd,bin/holdfast)
  --rounds N       new clusters of each target (default: 2)
  --seconds N      of load on each cluster (default: 30)
  --warmup N       seconds of the same load before that (default: 0)
  --tls            mutual TLS for clients and peers`;
const IDLE_SECONDS = 10;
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

interface Side {
  readonly name: string;
  /** What ordinary-load.go has printed, and the members' CPU time, over all rounds. */
  samples: string;
  loadMicros: number;
  idleMicros: number;
}

async function load({ ports }: ClusterHome, forSeconds: number): Promise<string> {
  const files = clientTlsFiles();
  const tls = files
    ? (["caFile", "certFile", "keyFile"] as const).map((name) => `-${name}=${files[name]}`)
    : [];
  const urls = ports.map((port) => `${files ? "https" : "http"}://127.0.0.1:${port}`);
  // The client's own garbage collection would add to the tail.
  const options = { deadlineMs: 1_000 * (forSeconds + 60), env: { GOGC: "2000" } };
  const { code, stdout, stderr } = await run(
    client,
    [`-for=${forSeconds}s`, ...tls, ...urls],
    options,
  );
  if (code !== 0) throw new Error(`the load failed: ${stderr}`);
  return stdout;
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
    await settleDisk();
    if (warmup > 0) await load(home, warmup);
    const before = sumCpuMicros(home.pids);
    side.samples += await load(home, seconds);
    const loaded = sumCpuMicros(home.pids);
    // The last commit and garbage collection are no idle work.
    await pause(IDLE_SECONDS * 1_000);
    const settled = sumCpuMicros(home.pids);
    await pause(IDLE_SECONDS * 1_000);
    side.loadMicros += loaded - before;
    side.idleMicros += sumCpuMicros(home.pids) - settled;
  } finally {
    await home.remove();
  }
}

function medianAndP99({ samples }: Side, row: RegExp): string {
  const lines = samples.split("\n").filter((line) => row.test(line));
  const times = lines.map((line) => Number(line.split(" ")[2])).sort((a, b) => a - b);
  return [0.5, 0.99].map((share) => times[Math.floor(share * times.length)]?.toFixed(2)).join(", ");
}

abandonAllOnSignals();
const sides = flags.targets
  .split(",")
  .map((name): Side => ({ name, samples: "", loadMicros: 0, idleMicros: 0 }));
for (let round = 0; round < rounds; round += 1) {
  for (const side of round % 2 === 0 ? sides : sides.toReversed()) await measure(side);
}
const print = (title: string, cell: (side: Side) => string): void =>
  console.log(`${title}: ${sides.map(cell).join(" / ")} ms`);
const perSecond = (micros: number, of: number): string => (micros / 1_000 / rounds / of).toFixed(0);
console.log(flags.targets.replaceAll(",", " / "));
for (const [title, row] of Object.entries(ROWS)) {
  print(`median and p99, ${title}`, (side) => medianAndP99(side, row));
}
print("CPU time for a second of that load", (side) => perSecond(side.loadMicros, seconds));
print("CPU time for an idle second", (side) => perSecond(side.idleMicros, IDLE_SECONDS));
