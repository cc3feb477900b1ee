import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";

const sourceOf = (word: string): string =>
  `(function (exports, require) { exports.word = () => "${word}"; })`;

/** Prints the module's word, and whether V8 took the compiled code. */
const MAIN = `
const vm = require("node:vm");
let isUsed;
vm.Script = class extends vm.Script {
  constructor(...args) { super(...args); isUsed = this.cachedDataRejected === false; }
};
console.log(require("./loader.js").load("./a.code.js").word(), isUsed);`;

function compiled(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-loader-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const source = join(directory, "a.code.js");
  for (const name of ["loader", "compile"]) {
    copyFileSync(join(import.meta.dirname, `${name}.cjs`), join(directory, `${name}.js`));
  }
  writeFileSync(join(directory, "package.json"), '{"type":"commonjs"}');
  writeFileSync(join(directory, "main.js"), MAIN);
  writeFileSync(source, sourceOf("older"));
  const run = (words = ["main.js"], env = {}): string => {
    const result = spawnSync(process.execPath, words, { cwd: directory, env, encoding: "utf8" });
    assert.equal(result.status, 0, result.stderr);
    return result.stdout.trim();
  };
  const umask = process.umask(0);
  t.after(() => process.umask(umask));
  run(["compile.js"]);
  const [name = ""] = readdirSync(join(directory, "compiled"));
  return { run, source, code: join(directory, "compiled", name) };
}

test("loader: compiled code → is used with the launcher's flags, and only its owner can change it", (t) => {
  const { run, code } = compiled(t);
  const launcher = readFileSync(join(import.meta.dirname, "../../../bin/holdfast"), "utf8");
  const [, tuning = ""] = /^tuning="(.*)"$/m.exec(launcher) ?? [];
  assert.equal(run([...tuning.split(" "), "main.js"]), "older true");
  assert.equal(statSync(code).mode & 0o777, 0o644);
  assert.equal(statSync(join(code, "..")).mode & 0o777, 0o755);
});

test("loader: other V8 flags, or NODE_DISABLE_COMPILE_CACHE → runs the source", (t) => {
  const { run } = compiled(t);
  assert.equal(run(["--no-opt", "main.js"]), "older false");
  assert.equal(run(["main.js"], { NODE_DISABLE_COMPILE_CACHE: "1" }), "older false");
});

test("loader: a buffer pool that is larger than Buffer.poolSize, as in Node.js 26 → runs", (t) => {
  const { run } = compiled(t);
  assert.equal(run(["-e", 'Buffer.poolSize -= 64; require("./main.js")']), "older true");
});

test("loader: another source of the same length → runs the new source", (t) => {
  const { run, source } = compiled(t);
  writeFileSync(source, sourceOf("later"));
  assert.equal(run(), "later false");
});

test("loader: damaged, cut, empty or missing compiled code → runs the source", (t) => {
  const { run, code } = compiled(t);
  const intact = readFileSync(code);
  const damaged = Buffer.from(intact);
  damaged.write("wrong", damaged.indexOf("older"));
  for (const bytes of [damaged, intact.subarray(0, 100), Buffer.alloc(0)]) {
    writeFileSync(code, bytes);
    assert.equal(run(), "older false");
  }
  rmSync(code);
  assert.equal(run(), "older false");
});
