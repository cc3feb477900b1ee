/** Builds and runs collector.go. etcd's Go module has its dependencies, already compiled. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { Background, hasEtcd, ROOT, run, temporaryDirectory } from "./process.ts";

export interface Span {
  readonly resource: Readonly<Record<string, unknown>>;
  readonly traceId: string;
  readonly spanId: string;
  /** Empty for the first span of a trace. */
  readonly parentId: string;
  readonly traceState: string;
  readonly name: string;
  readonly kind: string;
  readonly startUs: number;
  readonly endUs: number;
  readonly attributes: Readonly<Record<string, unknown>>;
  readonly status: string;
  /** Every field of the span, in protobuf's text format. */
  readonly text: string;
}

export function whyNoCollector(): string | false {
  return !(hasEtcd() && spawnSync("go", ["version"]).status === 0) && "needs Go and etcd's build";
}

let building: Promise<string> | undefined;

async function build(): Promise<string> {
  const program = join(temporaryDirectory("collector"), "collector");
  const source = join(ROOT, "test/harness/collector.go");
  const result = await run("go", ["build", "-buildvcs=false", "-o", program, source], {
    cwd: join(ROOT, "test/etcd/3.7"),
    env: { CGO_ENABLED: "0", GOWORK: "off" },
    deadlineMs: 600_000,
  });
  assert.equal(result.code, 0, result.stderr);
  return program;
}

/** Listens on 127.0.0.1 until the test ends. Returns a function that gives the spans so far. */
export async function startCollector(t: TestContext, port: number): Promise<() => Span[]> {
  building ??= build();
  const child = new Background(await building, [`127.0.0.1:${port}`]);
  t.after(() => child.end("SIGKILL"));
  await child.until((output) => output.startsWith("ready\n"), 60_000);
  return () =>
    child.stdout
      .split("\n")
      .slice(1, -1)
      .map((line) => JSON.parse(line) as Span);
}
