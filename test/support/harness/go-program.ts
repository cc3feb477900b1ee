/** Builds the Go programs of tests. etcd's Go module has their dependencies, compiled. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { ROOT, run, temporaryDirectory } from "./process.ts";

const builds = new Map<string, Promise<string>>();

async function build(name: string, source: string): Promise<string> {
  const program = join(temporaryDirectory(name), name);
  const result = await run("go", ["build", "-buildvcs=false", "-o", program, source], {
    cwd: join(ROOT, "test/etcd/3.7"),
    env: { CGO_ENABLED: "0", GOWORK: "off" },
    deadlineMs: 600_000,
  });
  assert.equal(result.code, 0, result.stderr);
  return program;
}

/** The path of the program built from NAME.go. */
export function goProgram(name: string, directory = import.meta.dirname): Promise<string> {
  const source = join(directory, `${name}.go`);
  if (!builds.has(source)) builds.set(source, build(name, source));
  return builds.get(source)!;
}
