/** Builds the Go programs in this folder. etcd's Go module has their dependencies, compiled. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { ROOT, run, temporaryDirectory } from "./process.ts";

const builds = new Map<string, Promise<string>>();

async function build(name: string): Promise<string> {
  const program = join(temporaryDirectory(name), name);
  const source = join(import.meta.dirname, `${name}.go`);
  const result = await run("go", ["build", "-buildvcs=false", "-o", program, source], {
    cwd: join(ROOT, "test/etcd/3.7"),
    env: { CGO_ENABLED: "0", GOWORK: "off" },
    deadlineMs: 600_000,
  });
  assert.equal(result.code, 0, result.stderr);
  return program;
}

/** The path of the program built from NAME.go. */
export function goProgram(name: string): Promise<string> {
  if (!builds.has(name)) builds.set(name, build(name));
  return builds.get(name)!;
}
