/**
 * What `npm start` and `npm test` do before anything else: install the packages
 * that package-lock.json names, and build dist/ when the sources have changed.
 *
 * Plain JavaScript without dependencies, since it runs before there are any.
 */
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import { serverUnsupportedReason, THIS_MACHINE } from "./requirements.mjs";

export const ROOT = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
const BIN = join(ROOT, "node_modules", ".bin");
export const NPM_CI = [
  "ci",
  "--no-audit",
  "--no-fund",
  "--loglevel=error",
  "--include=dev",
  "--include=optional",
];

/** Set-up messages go to stderr, to keep the started program's stdout clean. */
export function say(line) {
  process.stderr.write(`holdfast: ${line}\n`);
}

export function fail(line, code = 1) {
  say(line);
  process.exit(code);
}

export function bin(name) {
  return join(BIN, name);
}

/** Finds packages that are not installed as the lock file says. Optional ones may be absent. */
export function packagesMissing(root = ROOT) {
  const hidden = join(root, "node_modules", ".package-lock.json");
  const wanted = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")).packages;
  if (!existsSync(hidden)) return Object.keys(wanted).filter((path) => path !== "");
  const found = JSON.parse(readFileSync(hidden, "utf8")).packages;
  return Object.keys(wanted).filter((path) => {
    if (!path.startsWith("node_modules/")) return false;
    const have = found[path];
    if (have === undefined) return wanted[path].optional !== true;
    return have.version !== wanted[path].version;
  });
}

/** Runs npm, and exits if it fails. The arguments must need no quoting. */
export function npm(args, cwd = ROOT) {
  const options = { cwd, stdio: ["ignore", 2, 2] };
  // npm_execpath is the npm that runs this script; it is missing when started by hand. On Windows
  // the npm on PATH is a .cmd file, which only the system's shell can start.
  const script = process.env.npm_execpath;
  const result = script?.endsWith(".js")
    ? spawnSync(process.execPath, [script, ...args], options)
    : spawnSync(`npm ${args.join(" ")}`, { ...options, shell: true });
  if (result.error !== undefined) fail(`npm could not be started: ${result.error.message}`);
  if (result.status !== 0)
    fail(`npm ${args[0]} failed with exit code ${result.status}; see its output above`);
}

function secondsSince(started) {
  return ((performance.now() - started) / 1000).toFixed(1);
}

function install() {
  const missing = packagesMissing();
  if (missing.length === 0) return;
  say(`installing packages (${missing.length} missing or outdated) ...`);
  const started = performance.now();
  npm(NPM_CI);
  say(`installed in ${secondsSince(started)} s`);
}

/** Every file below `directory`, sorted, as paths relative to the root. */
export function filesBelow(directory, root = ROOT) {
  if (!existsSync(join(root, directory))) return [];
  const found = [];
  for (const entry of readdirSync(join(root, directory), { withFileTypes: true })) {
    if (entry.name === "node_modules" || entry.name === "dist") continue;
    const path = `${directory}/${entry.name}`;
    if (entry.isDirectory()) found.push(...filesBelow(path, root));
    else found.push(path);
  }
  return found.sort();
}

/** Changes when a source, the compiler or its options change. */
function buildStamp() {
  const hash = createHash("sha256");
  const sources = filesBelow("src").filter((path) =>
    /(?<!\.(test|bench|child))\.(tsx?|css|html|svg)$/.test(path),
  );
  const tools = [
    "tools/build/setup.mjs",
    "tools/build/bundle.mjs",
    "tools/build/private-names.mjs",
  ];
  tools.push("tools/build/client-package.mjs", ...filesBelow("tools/build/program"));
  const makers = [...tools, "tsconfig.json", "tsconfig.build.json"];
  for (const path of [...sources, ...makers, "package.json", "package-lock.json"]) {
    const stat = statSync(join(ROOT, path));
    hash.update(`${path} ${stat.size} ${stat.mtimeMs}\n`);
  }
  return hash.digest("hex");
}

/**
 * Replaces the `#module` imports in the compiled files by relative paths. package.json maps them to
 * src/, which does not ship.
 */
function resolveEntryPoints(directory) {
  const { imports } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  for (const file of filesBelow(".", directory)) {
    const text = readFileSync(join(directory, file), "utf8");
    const resolved = text.replace(/(?<=from |import\(|import )"(#[^"]+)"/g, (_, name) => {
      const from = posix.join("src", posix.dirname(file));
      const path = posix.relative(from, imports[name]).replace(/\.ts$/, ".js");
      return JSON.stringify(path.startsWith(".") ? path : `./${path}`);
    });
    if (resolved !== text) writeFileSync(join(directory, file), resolved);
  }
}

function succeeds(program, args, cwd = ROOT) {
  const { error, status } = spawnSync(program, args, { cwd, stdio: ["ignore", 2, 2] });
  if (error !== undefined) say(`${program} could not be started: ${error.message}`);
  return status === 0;
}

/** Compiles a TypeScript project of `root` into `directory`. Returns false if that failed. */
export function compile(project, directory, root = ROOT) {
  const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
  const args = [tsc, "-p", join(root, project), "--outDir", directory];
  if (!succeeds(process.execPath, args, root)) return false;
  resolveEntryPoints(directory);
  return true;
}

/** Makes `client/` of the compiled modules in `directory`. Returns false if that failed. */
export function writeClient(directory, root = ROOT) {
  const script = join(root, "tools", "build", "client-package.mjs");
  return succeeds(process.execPath, [script, directory]);
}

function bundle(directory) {
  return succeeds(process.execPath, [join(ROOT, "tools", "build", "bundle.mjs"), directory]);
}

/** Libraries in the console's bundle, whose licenses must ship with it. */
const CONSOLE_LIBRARIES = ["preact", "uplot", "diff"];

/** Writes the files that the console serves to a browser into `console-assets/`. */
function bundleConsole(directory) {
  const from = join(ROOT, "src", "programs", "console", "browser");
  const to = join(directory, "console-assets");
  const flags = ["--bundle", "--minify", "--format=esm", "--log-level=warning", `--outdir=${to}`];
  const files = [join(from, "main.tsx"), join(from, "main.css")];
  const result = spawnSync(bin("esbuild"), [...files, ...flags], { stdio: ["ignore", 2, 2] });
  if (result.status !== 0) return false;
  for (const name of ["index.html", "icon.svg"]) copyFileSync(join(from, name), join(to, name));
  for (const name of CONSOLE_LIBRARIES) {
    copyFileSync(join(ROOT, "node_modules", name, "LICENSE"), join(to, `LICENSE.${name}`));
  }
  return true;
}

/** Runs the steps of a build into `directory`, and announces each. Returns false if one failed. */
function runSteps(directory) {
  const precompile = join(directory, "program", "compile.js");
  const steps = [
    ["compiling the sources", () => compile("tsconfig.build.json", directory)],
    ["bundling the program", () => bundle(directory)],
    ["precompiling the program", () => succeeds(process.execPath, [precompile])],
    ["packaging the client library", () => writeClient(directory)],
    ["bundling the console", () => bundleConsole(directory)],
  ];
  return steps.every(([name, step], at) => {
    say(`building, step ${at + 1} of ${steps.length}: ${name} ...`);
    return step();
  });
}

/**
 * Builds dist/ when it is stale; false when the compiler refuses. The result is built aside and
 * moved into place, so that a failed build leaves the last good one, and a removed source leaves
 * nothing behind.
 */
export function build() {
  const stampPath = join(ROOT, "dist", ".build-stamp");
  const stamp = buildStamp();
  if (existsSync(stampPath) && readFileSync(stampPath, "utf8") === stamp) return true;
  const aside = join(ROOT, ".cache", `build-${process.pid}`);
  mkdirSync(aside, { recursive: true });
  const started = performance.now();
  try {
    if (!runSteps(aside)) {
      say("the build failed; see the compiler's output above");
      return false;
    }
    writeFileSync(join(aside, ".build-stamp"), stamp);
    const old = join(ROOT, ".cache", `old-${process.pid}`);
    if (existsSync(join(ROOT, "dist"))) renameSync(join(ROOT, "dist"), old);
    renameSync(aside, join(ROOT, "dist"));
    rmSync(old, { recursive: true, force: true });
    say(`built in ${secondsSince(started)} s`);
    return true;
  } finally {
    rmSync(aside, { recursive: true, force: true });
  }
}

/** Installs the packages without building, for programs that run from the sources. */
export function setUpPackages() {
  const refusal = serverUnsupportedReason(THIS_MACHINE);
  if (refusal !== undefined) fail(refusal);
  install();
}

/** Installs the packages and builds dist/. Returns false if the build failed. */
export function setUp() {
  setUpPackages();
  return build();
}

/**
 * Runs a program in the foreground with our standard streams; signals that ask this process to end
 * are passed on. Resolves to the exit code, 128 + n when a signal ended it.
 */
export function runInForeground(program, args, env = process.env) {
  const child = spawn(program, args, { stdio: "inherit", env });
  const signals = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"];
  // The terminal already sends Ctrl-C to the child. A second SIGINT would force it to exit.
  const isTold = (signal) => signal === "SIGINT" && process.stdin.isTTY;
  const forward = (signal) => {
    if (!isTold(signal)) child.kill(signal);
  };
  for (const signal of signals) process.on(signal, forward);
  return new Promise((resolve) => {
    child.on("error", (error) => fail(`${program} could not be started: ${error.message}`));
    child.on("exit", (code, signal) => {
      for (const name of signals) process.off(name, forward);
      const numbers = { SIGHUP: 1, SIGINT: 2, SIGQUIT: 3, SIGKILL: 9, SIGTERM: 15 };
      resolve(code ?? 128 + (numbers[signal] ?? 0));
    });
  });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) process.exitCode = setUp() ? 0 : 1;
