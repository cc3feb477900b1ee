/** Reports CPU time, memory and latency beside the previous release. The builds take turns. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../support/harness/process.ts";
import { buildDirectoryOf, PREVIOUS, RELEASES } from "../../support/harness/release.ts";

/** Rounds and loads of bench/interleaved.ts. Each gets new clusters, and so its own peak memory. */
const RUNS = [
  ["30", "paced"],
  ["30", "1"],
  ["30", "1000"],
  ["6", "pages"],
  ["6", "range-stream"],
];

function node(cwd: string, ...args: string[]): void {
  execFileSync(process.execPath, args, { cwd, stdio: "inherit" });
}

/** Builds it with its own dependencies and launcher, since both affect the figures. */
function buildPrevious(): string {
  const root = buildDirectoryOf(PREVIOUS, "costs");
  if (!existsSync(join(root, "tools"))) {
    mkdirSync(root, { recursive: true });
    const archive = execFileSync("git", ["archive", RELEASES[PREVIOUS]], {
      cwd: ROOT,
      maxBuffer: 2 ** 30,
    });
    execFileSync("tar", ["-x", "-C", root], { input: archive });
  }
  execFileSync("npm", ["run", "build"], { cwd: root, stdio: "inherit" });
  return join(root, "bin", "holdfast");
}

const programs = [buildPrevious(), join(ROOT, "bin", "holdfast")];
console.log(`this build / ${PREVIOUS}`);
for (const run of RUNS) node(ROOT, "bench/interleaved.ts", ...run, ...programs);
node(ROOT, "bench/latency.ts", "--tls", "--targets", programs.toReversed().join());
node(ROOT, "bench/starts.ts", "--targets", programs.join());
