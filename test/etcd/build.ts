/**
 * `npm run build:etcd [-- [--if-possible] SERIES ...]`: builds the etcd releases that the tests
 * compare with (default: 3.7). Programs that are already in the cache are kept.
 *
 * With `--if-possible`, a missing Go or a failed build is reported but is not an error.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import {
  binaryDirectory,
  BUILT_SERIES,
  type BuiltSeries,
  goModuleDirectory,
  DEFAULT_SERIES,
  pinnedVersion,
} from "../support/harness/etcd-binaries.ts";

const PACKAGES = {
  etcd: "go.etcd.io/etcd/server/v3",
  etcdctl: "go.etcd.io/etcd/etcdctl/v3",
  etcdutl: "go.etcd.io/etcd/etcdutl/v3",
};
/** etcd's load generator is only built for the default series. */
const BENCHMARK = { benchmark: "go.etcd.io/etcd/v3/tools/benchmark" };

function say(line: string): void {
  process.stderr.write(`holdfast: ${line}\n`);
}

/** Builds the missing programs of one etcd release series. Returns why it failed, or undefined. */
function build(series: BuiltSeries): string | undefined {
  const directory = binaryDirectory(series);
  const packages = series === DEFAULT_SERIES ? { ...PACKAGES, ...BENCHMARK } : PACKAGES;
  for (const [name, goPackage] of Object.entries(packages)) {
    const target = join(directory, name);
    if (existsSync(target)) continue;
    if (spawnSync("go", ["version"]).status !== 0) return "Go is not installed";
    say(`building ${name} ${pinnedVersion(series)} into ${directory} ...`);
    mkdirSync(directory, { recursive: true });
    // Another checkout may be building or running the same program: publish it with a rename.
    const temporary = `${target}.${process.pid}.tmp`;
    const result = spawnSync("go", ["build", "-buildvcs=false", "-o", temporary, goPackage], {
      cwd: goModuleDirectory(series),
      env: { ...process.env, CGO_ENABLED: "0", GOWORK: "off" },
      stdio: ["ignore", 2, 2],
    });
    if (result.status !== 0) {
      rmSync(temporary, { force: true });
      return `"go build ${goPackage}" failed`;
    }
    renameSync(temporary, target);
  }
  return undefined;
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { "if-possible": { type: "boolean", default: false } },
});
for (const wanted of positionals.length > 0 ? positionals : [DEFAULT_SERIES]) {
  const series = BUILT_SERIES.find((known) => known === wanted);
  if (series === undefined) {
    say(`unknown etcd series "${wanted}"; choose from ${BUILT_SERIES.join(", ")}`);
    process.exit(2);
  }
  const failure = build(series);
  if (failure === undefined) continue;
  if (values["if-possible"]) {
    say(`${failure}: the tests that compare with etcd ${series} are skipped`);
  } else {
    say(`cannot build etcd ${series}: ${failure}`);
    process.exitCode = 1;
  }
}
