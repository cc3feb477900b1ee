/**
 * `npm run conformance`: runs other projects' test suites, unchanged, against the built program.
 * The Go modules beside this file pin their versions.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  cpSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { shellWord } from "#base";
import { flagsOf, misused } from "../../support/harness/arguments.ts";
import { Copy } from "../../support/harness/patched-copy.ts";
import { atExit, ROOT } from "../../support/harness/process.ts";
import { FAILPOINTS, patchOf } from "../../process/robustness/failpoints.ts";
import { type Demands, verdictOf } from "./verdict.ts";

const USAGE = `npm run conformance -- [options]
  --only a,b   only these suites
  --out DIR    for each suite's log and reports (default .cache/conformance)
It needs Go, unshare and ip, and root or user namespaces.`;

interface Suite extends Demands {
  readonly name: string;
  /** The directory of the Go module, beside this file. */
  readonly module: "robustness" | "kubernetes";
  readonly goPackage: string;
  /** Whether it runs a build with failpoints, as etcd itself is tested. */
  readonly hasFailpoints?: boolean;
  /** Matches the tests that are left out. */
  readonly without?: string;
}

/** Its faults are random, so `startsMin` counts each member's first start only. */
const ROBUSTNESS = {
  module: "robustness",
  goPackage: "go.etcd.io/etcd/tests/v3/robustness",
} as const;
const storage = (path: string) =>
  ({ module: "kubernetes", goPackage: `k8s.io/apiserver/pkg/storage/${path}` }) as const;
const SUITES: readonly Suite[] = [
  {
    name: "robustness",
    ...ROBUSTNESS,
    // These need a failpoint, so only the next suite runs them.
    without: "TestRobustnessRegression/Issue(14370|14685|17529|17780|18089|19179)",
    passedMin: 12,
    startsMin: 26,
  },
  { name: "failpoints", ...ROBUSTNESS, hasFailpoints: true, passedMin: 18, startsMin: 32 },
  { name: "kubernetes-store", ...storage("etcd3"), passedMin: 468, startsMin: 101 },
  {
    name: "kubernetes-cache",
    ...storage("cacher"),
    // Kubernetes skips a few cases of this test whenever its watch cache is on.
    maySkip: /^TestLists\/[^/]+\/List\//,
    passedMin: 592,
    startsMin: 63,
  },
  { name: "kubernetes-client", ...storage("storagebackend/factory"), passedMin: 14, startsMin: 5 },
];

/** etcd's suite uses fixed ports, so each suite gets its own network. No member outlives it. */
const ISOLATED = [
  `unshare ${process.getuid?.() === 0 ? "" : "--map-root-user"} --net --pid --kill-child --mount-proc`,
  `sh -c 'ip link set lo up && "$@"' sh`,
].join(" ");

/** Builds a copy of the program that has the failpoints, and returns its root. */
async function buildWithFailpoints(): Promise<string> {
  const copy = new Copy();
  atExit(() => copy.dispose());
  for (const part of ["bin", "tools", "LICENSE", "package-lock.json", "tsconfig.build.json"]) {
    cpSync(join(ROOT, part), join(copy.root, part), { recursive: true });
  }
  copy.apply(FAILPOINTS.map(patchOf));
  writeFileSync(
    join(copy.root, "src/failpoint.d.ts"),
    "declare var failpoint: (name: string) => void;",
  );
  const setup = pathToFileURL(join(copy.root, "tools/build/setup.mjs")).href;
  const { build } = (await import(setup)) as { build: () => boolean };
  if (!build()) throw new Error("the build with failpoints failed; see the output above");
  return copy.root;
}

/**
 * The script that etcd's suite starts as `etcd`, with almost none of our environment. It counts the
 * starts of members, as embed.go does.
 *
 * The suite's blackhole cuts only a follower's responses, and waits for it to fall behind. That
 * begins when 512 appends are unacknowledged, and ends at the streams' read timeout. Holdfast puts
 * several writes into one append, so it needs more than the default 5 s to suffer the fault.
 *
 * To force a snapshot, the suite lets a follower fall behind by the snapshot count plus the
 * catch-up entries. Holdfast releases its log only after a commit to the store, up to 5 s later. So
 * in those scenarios it commits often, and keeps fewer entries to allow for the commit's duration.
 */
function launcher({ hasFailpoints }: Suite, program: string, startsPath: string): string {
  const hook = new URL("gofail-hook.ts", import.meta.url).href;
  return `#!/bin/sh
[ "$1" = --version ] || echo $$ >>${shellWord(startsPath)}
export FAILPOINT_NAMES=${hasFailpoints ? FAILPOINTS.map(({ name }) => name).join() : ""}
export ETCD_RAFT_READ_TIMEOUT=20s
export NODE_OPTIONS=--import=${shellWord(hook)}
case " $* " in
  *" --snapshot-catchup-entries=10 "*) set -- "$@" --backend-batch-limit=10 ;;
  *" --snapshot-catchup-entries=100 "*) set -- "$@" --backend-batch-limit=10 --snapshot-catchup-entries=30 ;;
esac
exec ${shellWord(program)} "$@"
`;
}

async function passes(suite: Suite, directory: string): Promise<boolean> {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const program = join(suite.hasFailpoints ? await buildWithFailpoints() : ROOT, "bin", "holdfast");
  const version = execFileSync(program, ["--version"], { encoding: "utf8" });
  if (!/^Holdfast Version: /m.test(version))
    throw new Error(`${program} is not Holdfast: ${version}`);
  const [logPath, startsPath] = [join(directory, "go.log"), join(directory, "starts")];
  writeFileSync(startsPath, "");
  const args = ["test", "-v", "-count=1", "-vet=off", "-timeout=60m", "-exec", ISOLATED];
  if (suite.without !== undefined) args.push("-skip", suite.without);
  args.push(suite.goPackage);
  if (suite.module === "robustness") {
    writeFileSync(join(directory, "etcd"), launcher(suite, program, startsPath), { mode: 0o755 });
    // A fault that targets the leader or a follower first waits for a leader with etcdctl.
    symlinkSync(program, join(directory, "etcdctl"));
    args.push("-args", "-bin-dir", directory);
  }
  console.log(`running ${suite.name} > ${logPath}`);
  const log = openSync(logPath, "w");
  const go = spawn("go", args, {
    cwd: join(import.meta.dirname, suite.module),
    stdio: ["ignore", log, log],
    env: {
      ...process.env,
      CGO_ENABLED: "0",
      GOWORK: "off",
      RESULTS_DIR: directory,
      HOLDFAST_PROGRAM: program,
      HOLDFAST_STARTS: startsPath,
    },
  });
  closeSync(log);
  const [status] = await once(go, "exit").catch((error: Error) =>
    misused(`cannot run Go: ${error.message}`, USAGE),
  );
  const starts = readFileSync(startsPath, "utf8").split("\n").length - 1;
  const run = { code: status, log: readFileSync(logPath, "utf8"), starts };
  const { summary, problems } = verdictOf(run, suite);
  for (const problem of problems) console.log(`problem in ${suite.name}: ${problem}`);
  console.log(`${suite.name}: ${summary}`);
  return problems.length === 0;
}

const flags = flagsOf(
  {
    only: { type: "string" },
    out: { type: "string", default: join(ROOT, ".cache", "conformance") },
  },
  USAGE,
);
const names = SUITES.map(({ name }) => name);
const chosen = flags.only?.split(",") ?? names;
if (!chosen.every((name) => names.includes(name)))
  misused(`the suites are ${names.join(", ")}`, USAGE);
for (const suite of SUITES.filter(({ name }) => chosen.includes(name))) {
  if (!(await passes(suite, resolve(flags.out, suite.name)))) process.exitCode = 1;
}
