/** Chooses what `npm run test:changed` runs after `npm test`, most relevant first. */
import { allTests, tierOf } from "../../../tools/test/tiers.ts";
import { MUTANTS } from "../mutants/list.ts";

export interface Job {
  /** Arguments of node. */
  readonly words: readonly string[];
  /** Output that means a failure, although the exit code is 0. */
  readonly failure?: RegExp;
}

/** Seeds of a mutant's trial. Most mutants are caught within ten. */
const TRIAL_SEEDS = 30;

/** By the start of a changed path: the test files that reach it through real processes. */
const PROCESS_TESTS: Readonly<Record<string, RegExp>> = {
  "src/api/audit": /e2e\/audit-log/,
  "src/api/gateway": /compat\/gateway|python-http/,
  "src/api/load": /e2e\/(client-memory|memory-limit|slow-reader)/,
  "src/api/metrics-and-probes": /e2e\/(http|open-routes)|compat\/metrics/,
  "src/api/profiling": /e2e\/pprof/,
  "src/api/rpc": /e2e\/(auth|forwarding|watch)\.|compat\/differential/,
  "src/api/tracing": /e2e\/tracing/,
  "src/api/v2http": /\/v2\./,
  "src/clients/client": /process\/client\//,
  "src/clients": /e2e\/(ctl|ctl-health|completion)\./,
  "src/cluster/backup": /e2e\/backup/,
  "src/cluster/fleet": /process\/fleet\/(lifecycle|standby|adoption)\./,
  "src/cluster/integrity": /e2e\/(disk-rollback|store-repair|incarnations)/,
  "src/cluster/member": /e2e\/(cluster|catch-up|leader-stop)\.|simulated\/cluster\//,
  "src/cluster/peer": /e2e\/(cluster|catch-up)\.|compat\/swap/,
  "src/cluster/recovery": /process\/recovery\/|e2e\/disaster/,
  "src/cluster/supervisor": /process\/recovery\//,
  "src/foundation": /e2e\/(lifecycle|cluster-secret|directories)|portable/,
  "src/health": /e2e\/(ctl-health|cluster-report|diagnosis|findings-)/,
  "src/programs/console": /console\/views/,
  "src/programs/ctl": /e2e\/(ctl|top)|compat\/ctl\./,
  "src/programs/dev": /e2e\/dev/,
  "src/programs/disaster": /e2e\/disaster|recovery\/repairs/,
  "src/programs/guard": /process\/guard\//,
  "src/programs/pki": /e2e\/cluster-secret/,
  "src/programs/server": /e2e\/(lifecycle|etcd-flags|directories|cluster)\./,
  "src/programs/subnet": /\/subnet\//,
  "src/programs/utl": /e2e\/utl-|compat\/(restore|rehearse)\./,
  "src/protocol": /codecs\.contract|interop\/(grpc-js|nghttp2|node-http2)|e2e\/cluster\./,
  "src/state": /compat\/(differential|hashkv|data-directory)|release\/stored-data/,
  "src/storage": /backend\.contract|robustness\/crash|release\/stored-data/,
  "deploy/": /process\/deploy|kubernetes\/chart/,
  "docs/": /process\/(docs|limits-page)/,
  "examples/": /client\/examples/,
  "proto/": /codecs\.contract|compat\/gateway/,
  "README.md": /process\/docs/,
  "tools/build": /process\/package/,
};

/** For what nearly every test of processes depends on. */
const SHARED = /^(bin\/|package|src\/[^/]+$|test\/support\/)/;
const SHARED_TESTS = /e2e\/(lifecycle|cluster)\./;

const moduleOf = (path: string): string => `${path.split("/").slice(0, 3).join("/")}/`;
const testJob = (file: string): Job => ({ words: ["--test", file] });

/** Every simulator, on seeds from `seed` on. */
function simulatorJobs(seed: number): Job[] {
  const sim = (runs: number, ...flags: string[]): Job => ({
    words: ["test/simulated/sim/main.ts", `--seed=${seed}`, `--runs=${runs}`, ...flags],
  });
  const fleet = (kind: string): Job => ({
    words: ["test/simulated/fleet/sim-main.ts", `${seed}`, "2", kind],
  });
  return [
    sim(8, "--minutes=0.3", "--smaller=0"),
    sim(2, "--minutes=0.25", "--patterns", "--smaller=0"),
    sim(3, "--disk-loss"),
    ...[
      "faults",
      "hardware",
      "forks",
      "disaster",
      "mistakes",
      "aftermath",
      "mishaps",
      "incidents",
    ].map(fleet),
    // These read SEED.
    testJob("test/simulated/subnet/scenarios.sim.test.ts"),
    testJob("test/simulated/guard/simulation.test.ts"),
  ];
}

/** A mutant's trial is a check that is known to notice a fault in the files that it patches. */
function trialJobs(isChanged: (file: string) => boolean, seed: number): Job[] {
  const chosen = MUTANTS.filter(
    ({ patches, trial }) => !("isLong" in trial) && patches.some(({ file }) => isChanged(file)),
  );
  const byTrial = new Map(chosen.map(({ name, trial }) => [JSON.stringify(trial), name]));
  return [...byTrial.values()].map((name) => ({
    words: ["test/standalone/mutants/trial.ts", name, `${seed}`, `${TRIAL_SEEDS}`],
    failure: /"isCaught":true/,
  }));
}

export function jobsFor(changed: readonly string[], seed: number): Job[] {
  const files = allTests().filter((path) => tierOf(path) !== "quick");
  const isUsedNearby = (path: string): boolean =>
    path.startsWith("src/") || (path.startsWith("test/") && !path.endsWith(".test.ts"));
  const modules = changed.filter(isUsedNearby).map(moduleOf);
  const patterns = changed.flatMap(
    (path) => Object.entries(PROCESS_TESTS).find(([start]) => path.startsWith(start))?.[1] ?? [],
  );
  if (changed.some((path) => SHARED.test(path))) patterns.push(SHARED_TESTS);
  const testsWhere = (isChosen: (file: string) => boolean) => files.filter(isChosen).map(testJob);
  const jobs = [
    ...testsWhere((file) => changed.includes(file)),
    ...trialJobs((file) => changed.includes(file), seed),
    ...simulatorJobs(seed),
    ...testsWhere((file) => modules.includes(moduleOf(file))),
    ...testsWhere((file) => patterns.some((pattern) => pattern.test(file))),
  ];
  return [...new Map(jobs.map((job) => [job.words.join(), job])).values()];
}
