/** `npm run fuzz`: coverage-guided fuzzing of our own parsers, with Jazzer.js. */
import { spawnSync } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { machine } from "node:os";
import { join, relative } from "node:path";
import { NPM_CI, npm, packagesMissing, ROOT } from "../../../tools/build/setup.mjs";
import { flagsOf, misused, positive } from "../../support/harness/arguments.ts";
import { loadTarget, TARGET_NAMES } from "./target.ts";

const USAGE = `npm run fuzz -- [options]
  --minutes M  for each parser (default 10)
  --only a,b   only these of ${TARGET_NAMES.join(", ")}
  --input F    run only this file, such as a crash that was found`;
const HERE = import.meta.dirname;
const FUZZER = join(ROOT, "tools", "fuzzer");
const WORK = join(ROOT, ".cache", "fuzz");
/** One input may take this many seconds, and the process this much memory. */
const LIMITS = ["--timeout=5000", "--", "-rss_limit_mb=2048"];
/** The fuzzer cuts longer inputs, so a target with a longer seed gets that length instead. */
const INPUT_BYTES = 40_000;

const flags = flagsOf(
  {
    minutes: { type: "string", default: "10" },
    only: { type: "string" },
    input: { type: "string" },
  },
  USAGE,
);
const seconds = Math.ceil(60 * positive("minutes", flags.minutes, USAGE));
const names = flags.only?.split(",") ?? TARGET_NAMES;
if (!names.every((name) => TARGET_NAMES.includes(name))) misused("unknown parser", USAGE);

/** The command for a Node.js that can load the fuzzer, which was built for glibc 2.38. */
function nodeCommand(): string[] {
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
  if (!(Number(header.glibcVersionRuntime?.split(".")[1]) < 38)) return [process.execPath];
  const prefix = join(WORK, "glibc");
  const libraries = join(prefix, `${machine()}-conda-linux-gnu/sysroot/lib64`);
  const [system, loader] =
    process.arch === "x64" ? ["64", "x86-64.so.2"] : ["aarch64", "aarch64.so.1"];
  if (!existsSync(libraries)) {
    const words = ["create", "--quiet", "--yes", "--prefix", prefix, "--channel", "conda-forge"];
    spawnSync("micromamba", [...words, `sysroot_linux-${system}>=2.38`, "libstdcxx"]);
  }
  if (!existsSync(libraries)) {
    misused("Jazzer.js needs glibc 2.38, or micromamba to get it from conda-forge", USAGE);
  }
  const path = `${libraries}:${join(prefix, "lib")}`;
  return [join(libraries, `ld-linux-${loader}`), "--library-path", path, process.execPath];
}

/** The percentages of lines and branches that the corpus reaches. Undefined if an input fails. */
function coverageOf(sources: readonly string[], env: NodeJS.ProcessEnv): string | undefined {
  const includes = sources.map((prefix) => `--test-coverage-include=${prefix}*`);
  const words = ["--test", "--experimental-test-coverage", ...includes];
  const options = { env, encoding: "utf8" } as const;
  const { stdout, status } = spawnSync(
    process.execPath,
    [...words, join(HERE, "targets.test.ts")],
    options,
  );
  writeFileSync(join(WORK, `${env["FUZZ_TARGET"]}-coverage.txt`), stdout);
  const [, lines, branches] = /all files +\| +([\d.]+) \| +([\d.]+)/.exec(stdout) ?? [];
  return status === 0 ? `${lines} % of lines, ${branches} % of branches` : undefined;
}

async function fuzz(name: string, [program, ...words]: string[]): Promise<boolean> {
  const target = await loadTarget(name);
  const corpus = join(WORK, name);
  mkdirSync(corpus, { recursive: true });
  const seeds = await target.seeds();
  for (const [at, seed] of seeds.entries()) writeFileSync(join(corpus, `seed-${at}`), seed);
  words.push("--no-warnings", "--import", join(HERE, "strip-types.mjs"));
  words.push(join(FUZZER, "node_modules/@jazzer.js/core/dist/cli.js"), join(HERE, "entry.mjs"));
  words.push(flags.input ?? corpus, "--disable_bug_detectors=.*");
  if (target.fuzz.constructor === Function) words.push("--sync");
  words.push(...target.SOURCES.map((prefix) => `--includes=${prefix}`), ...LIMITS);
  words.push(`-max_len=${Math.max(INPUT_BYTES, ...seeds.map(({ length }) => length))}`);
  words.push(`-max_total_time=${seconds}`, `-artifact_prefix=${corpus}-`);
  const log = `${corpus}.log`;
  const env = { ...process.env, FUZZ_TARGET: name, FUZZ_CORPUS: corpus };
  const output = openSync(log, "w");
  const { status } = spawnSync(program!, words, { env, stdio: ["ignore", output, output] });
  closeSync(output);
  // Without `cov`, no source was instrumented.
  const printed = readFileSync(log, "utf8");
  const runs = /^#(\d+)\s+DONE +cov: /m.exec(printed)?.[1];
  if (status !== 0 || (runs === undefined && flags.input === undefined)) {
    console.log(`${name}: FAILED; see ${relative(ROOT, log)}`);
    const input = /Test unit written to (.+)/.exec(printed)?.[1];
    if (input !== undefined) {
      console.log(`again: npm run fuzz -- --only ${name} --input ${relative(ROOT, input)}`);
    }
    return false;
  }
  const coverage = coverageOf(target.SOURCES, env);
  const failure = `FAILED; see ${relative(ROOT, corpus)}-coverage.txt`;
  console.log(`${name}: ${coverage === undefined ? failure : `${runs ?? 1} inputs, ${coverage}`}`);
  return coverage !== undefined;
}

if (packagesMissing(FUZZER).length > 0) npm([...NPM_CI, "--ignore-scripts"], FUZZER);
mkdirSync(WORK, { recursive: true });
const node = nodeCommand();
for (const name of names) if (!(await fuzz(name, node))) process.exitCode = 1;
