/** What the built program loads. Each file costs CPU time at a start, and memory for good. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { freePort } from "../../support/harness/ports.ts";
import { ROOT, run, temporaryDirectory } from "../../support/harness/process.ts";

const PROGRAM = join(ROOT, "dist", "program");

/** Once the member serves, prints the files and Node.js modules that it has loaded. */
const PRELOAD = `
const vm = require("node:vm");
const files = [];
vm.Script = class extends vm.Script {
  constructor(source, options) { super(source, options); files.push(options.filename); }
};
const timer = setInterval(() => {
  if (!require("node:fs").readFileSync(process.env.LOG, "utf8").includes("ready to serve")) return;
  clearInterval(timer);
  console.log(JSON.stringify({ files, modules: process.moduleLoadList }));
  process.kill(process.pid, "SIGTERM");
}, 50);
if (!require("node:worker_threads").isMainThread) clearInterval(timer);`;

/** The paths of the modules in the loaded files, and Node.js's own modules. */
async function loadedWith(flags: (directory: string) => readonly string[]): Promise<string[]> {
  const directory = temporaryDirectory("loaded-code");
  const [preload, log] = [join(directory, "preload.cjs"), join(directory, "log")];
  writeFileSync(preload, PRELOAD);
  writeFileSync(log, "");
  const url = `http://127.0.0.1:${await freePort()}`;
  const { stdout, stderr, code } = await run(
    process.execPath,
    [
      ...["--require", preload, join(PROGRAM, "main.js")],
      ...[`--data-dir=${directory}/data`, `--log-outputs=${log}`],
      ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
      `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
      ...flags(directory),
    ],
    { env: { LOG: log } },
  );
  assert.equal(code, 0, stderr + readFileSync(log, "utf8"));
  const { files, modules } = JSON.parse(stdout) as { files: string[]; modules: string[] };
  const sourcesOf = (file: string): string[] =>
    (JSON.parse(readFileSync(new URL(`${file}.map`), "utf8")) as { sources: string[] }).sources;
  return [...files.filter((file) => !file.includes("/package-")).flatMap(sourcesOf), ...modules];
}

const FEATURES = [
  /cluster\/backup\/(?!limits)/,
  /foundation\/host\/pki\//,
  /api\/audit\/audit/,
  /api\/v2http\/keys/,
  /api\/profiling\//,
  /api\/tracing\//,
  /startup\/initial-restore/,
  /^NativeModule tls$/,
];
const NEVER = /cluster\/fleet\/|clients\/client\/|s3\/(?!location)|etcd\/import|config\/texts/;

test("loaded code: a default member → none of a feature that is off", async () => {
  const loaded = await loadedWith(() => []);
  assert.ok(loaded.includes("../protocol/raft/raft.js"));
  const unwanted = loaded.filter((name) => [...FEATURES, NEVER].some((it) => it.test(name)));
  assert.deepEqual(unwanted, []);
});

test("loaded code: the features are on → each of them is loaded", async () => {
  const loaded = await loadedWith((directory) => [
    `--backup-location=${directory}/backups`,
    `--initial-restore-from=${directory}/backups`,
    `--audit-log=${directory}/audit.log`,
    ...["--enable-v2", "--enable-pprof", "--auto-tls"],
    ...["--enable-distributed-tracing", `--distributed-tracing-address=unix://${directory}/none`],
  ]);
  const missing = FEATURES.filter((pattern) => !loaded.some((name) => pattern.test(name)));
  assert.deepEqual(missing, []);
});
