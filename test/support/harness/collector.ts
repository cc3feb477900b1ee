/** Runs collector.go, which receives traces. */
import { spawnSync } from "node:child_process";
import type { TestContext } from "node:test";
import { goProgram } from "./go-program.ts";
import { Background, hasEtcd } from "./process.ts";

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

/** Listens on 127.0.0.1 until the test ends. Returns a function that gives the spans so far. */
export async function startCollector(t: TestContext, port: number): Promise<() => Span[]> {
  const child = new Background(await goProgram("collector"), [`127.0.0.1:${port}`]);
  t.after(() => child.end("SIGKILL"));
  await child.until((output) => output.startsWith("ready\n"), 60_000);
  return () =>
    child.stdout
      .split("\n")
      .slice(1, -1)
      .map((line) => JSON.parse(line) as Span);
}
