import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import manifest from "../../../package.json" with { type: "json" };

const LAUNCHER = fileURLToPath(new URL("../../../bin/holdfast", import.meta.url));
const PROGRAM = "console.log(process.pid, process.argv.slice(2).join('|'), process.cwd());\n";

/** Creates a package with the real launcher and a stub program that prints how it was called. */
function installed(t: TestContext): string {
  const root = mkdtempSync(join(tmpdir(), "holdfast-launcher-"));
  t.after(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, "bin"));
  mkdirSync(join(root, "dist", "program"), { recursive: true });
  copyFileSync(LAUNCHER, join(root, "bin", "holdfast"));
  writeFileSync(join(root, "package.json"), '{"type":"module"}');
  writeFileSync(join(root, "dist", "program", "main.js"), PROGRAM);
  return root;
}

function call(path: string, parts: string[], options: { cwd?: string; path?: string } = {}) {
  const env = { PATH: options.path ?? `${dirname(process.execPath)}:/usr/bin:/bin` };
  const result = spawnSync(path, parts, { cwd: options.cwd, env, encoding: "utf8" });
  return { ...result, out: result.stdout.trim(), err: result.stderr.trim() };
}

test("launcher: execs the program with its arguments unchanged, from any directory", (t) => {
  const root = installed(t);
  const { pid, out } = call(join(root, "bin", "holdfast"), ["--name", "a b", "", "--x='y'"], {
    cwd: "/",
  });
  assert.equal(out, `${pid} --name|a b||--x='y' /`);
});

test("launcher: called through a link named etcd → tells the program that name", (t) => {
  const root = installed(t);
  const program = "console.log(process.env.HOLDFAST_PROCESS_NAME);\n";
  writeFileSync(join(root, "dist", "program", "main.js"), program);
  symlinkSync(join(root, "bin", "holdfast"), join(root, "etcd"));
  assert.equal(call(join(root, "etcd"), []).out, "etcd");
});

test("launcher: called through links, one named etcd → finds its package", (t) => {
  const root = installed(t);
  mkdirSync(join(root, "some where"));
  symlinkSync("../bin/holdfast", join(root, "some where", "holdfast"));
  symlinkSync(join(root, "some where", "holdfast"), join(root, "etcd"));
  const { pid, out } = call("./etcd", ["--version"], { cwd: root });
  assert.equal(out, `${pid} --version ${root}`);
});

test("launcher: a link named after an etcd tool or script runs that tool; other names run the server", (t) => {
  const root = installed(t);
  for (const [name, words] of [
    ["etcd", "--x|y"],
    ["etcdctl", "ctl|--x|y"],
    ["etcdutl", "utl|--x|y"],
    ["etcdctl3.sh", "ctl|--x|y"],
    ["etcd-health.sh", "ctl|--debug|cluster-health|--x|y"],
  ] as const) {
    symlinkSync(join(root, "bin", "holdfast"), join(root, name));
    assert.equal(call(`./${name}`, ["--x", "y"], { cwd: root }).out.split(" ")[1], words);
  }
});

test("launcher: uses Node.js from PATH if the package has none, and rejects one that is too old", (t) => {
  const root = installed(t);
  const launcher = join(root, "bin", "holdfast");
  const old = join(root, "old");
  mkdirSync(old);
  const under = (version: string) => {
    writeFileSync(join(old, "node"), `#!/bin/sh\necho ${version}\n`, { mode: 0o755 });
    return call(launcher, [], { path: `${old}:/usr/bin:/bin` });
  };
  const oldest = manifest.engines.node.replace(">=", "");
  const justBefore = oldest.replace(/\d+$/, (minor) => `${Number(minor) - 1}.1`);
  for (const version of ["v8.1.0", "v18.20.0", "v24.21.0", "v26.9.0", `v${justBefore}`]) {
    const { status, err } = under(version);
    assert.equal(status, 1);
    assert.equal(err, `holdfast: Node.js ${oldest} or newer must be on PATH, but found ${version}`);
  }
  assert.equal(under(`v${oldest}.0`).status, 0);
  const onPath = call(launcher, ["x"], { path: `${dirname(process.execPath)}:/usr/bin:/bin` });
  assert.match(onPath.out, /^\d+ x /);
});

test("launcher: uses the bundled runtime, and explains when it cannot be executed", (t) => {
  const root = installed(t);
  mkdirSync(join(root, "runtime", "bin"), { recursive: true });
  const [launcher, node] = [join(root, "bin", "holdfast"), join(root, "runtime", "bin", "node")];
  writeFileSync(node, "", { mode: 0o644 });
  const refused = call(launcher, []);
  assert.equal(refused.status, 1);
  assert.match(
    refused.err,
    /^holdfast: cannot run .*runtime\/bin\/node; it needs Linux with glibc/,
  );
  rmSync(node);
  symlinkSync(process.execPath, node);
  assert.match(call(launcher, ["x"], { path: "/nowhere" }).out, /^\d+ x /);
});

test("launcher: a missing build is an error, and a stale build is a warning", (t) => {
  const root = installed(t);
  const launcher = join(root, "bin", "holdfast");
  mkdirSync(join(root, "src"));
  writeFileSync(join(root, "src", "a.ts"), "");
  utimesSync(join(root, "dist", "program", "main.js"), 1, 1);
  const older = call(launcher, []);
  assert.equal(older.status, 0);
  assert.match(older.err, /^holdfast: dist\/ is older than src\/; run npm run build in .*$/);
  rmSync(join(root, "dist"), { recursive: true });
  const missing = call(launcher, []);
  assert.equal(missing.status, 1);
  assert.match(missing.err, /^holdfast: .*main\.js is missing; run npm run build in .*$/);
});

test("launcher: copied out of its installation → says to link it, or what to copy", (t) => {
  const copy = join(installed(t), "dist", "program", "etcd");
  copyFileSync(LAUNCHER, copy);
  const { status, err } = call(copy, ["--version"]);
  assert.equal(status, 1);
  assert.match(err, /etcd is a copy of the launcher.* symbolic link.* etcd-v\*\.tar\.gz/);
});
