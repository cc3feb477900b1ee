/**
 * Where a program spent its time: `node bench/profile-summary.ts FILE.cpuprofile ... [--top N]
 * [--skip S]`.
 *
 * Reads what `node --cpu-prof` writes and prints self time per module, per file and per
 * function, as shares of the time that the thread was not idle. `--skip` leaves out the first S
 * seconds of each profile, in which a server mostly loads its modules.
 */
import { existsSync, readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { table } from "./report.ts";

const CHECKOUT_URL = new URL("..", import.meta.url).href;

interface ProfileNode {
  readonly id: number;
  readonly children?: readonly number[];
  readonly callFrame: {
    readonly functionName: string;
    readonly url: string;
    /** Line and column are zero-based. */
    readonly lineNumber: number;
    readonly columnNumber: number;
  };
}

/** The parts of Chrome's CPU profile format that are used here. */
export interface CpuProfile {
  readonly nodes: readonly ProfileNode[];
  /**
   * Ids of the nodes that were on top of the stack, and the time since the sample before, in us.
   */
  readonly samples: readonly number[];
  readonly timeDeltas: readonly number[];
}

export interface ProfileSummary {
  readonly busyMicros: number;
  readonly idleMicros: number;
  /** Self time in us by name, largest first. */
  readonly modules: readonly (readonly [string, number])[];
  readonly files: readonly (readonly [string, number])[];
  readonly functions: readonly (readonly [string, number])[];
}

export function summarize(profiles: readonly CpuProfile[], skipSeconds = 0): ProfileSummary {
  const modules = new Map<string, number>();
  const files = new Map<string, number>();
  const functions = new Map<string, number>();
  let busyMicros = 0;
  let idleMicros = 0;
  for (const profile of profiles) {
    const frames = new Map(profile.nodes.map((node) => [node.id, node.callFrame]));
    let skipMicros = skipSeconds * 1e6;
    for (const [position, id] of profile.samples.entries()) {
      const micros = Math.max(0, profile.timeDeltas[position] ?? 0);
      skipMicros -= micros;
      if (skipMicros >= 0) continue;
      const frame = frames.get(id);
      if (frame === undefined) continue;
      if (frame.functionName === "(idle)") {
        idleMicros += micros;
        continue;
      }
      busyMicros += micros;
      const file = fileOf(frame.url);
      const name = frame.functionName === "" ? "(anonymous)" : frame.functionName;
      const place = frame.url === "" ? name : `${name} ${file}:${frame.lineNumber + 1}`;
      add(functions, place, micros);
      add(files, frame.url === "" ? name : file, micros);
      add(modules, frame.url === "" ? name : moduleOf(file), micros);
    }
  }
  return {
    busyMicros,
    idleMicros,
    modules: sorted(modules),
    files: sorted(files),
    functions: sorted(functions),
  };
}

function add(into: Map<string, number>, name: string, micros: number): void {
  into.set(name, (into.get(name) ?? 0) + micros);
}

function sorted(map: Map<string, number>): [string, number][] {
  return [...map].toSorted((a, b) => b[1] - a[1]);
}

/**
 * Maps the functions of the bundled program back to their source files. Frames without a source map
 * are unchanged.
 */
export function unbundled(profile: CpuProfile): CpuProfile {
  const maps = new Map<string, SourceMap | undefined>();
  const nodes = profile.nodes.map((node) => {
    const { url, lineNumber, columnNumber } = node.callFrame;
    if (!maps.has(url)) maps.set(url, mapOf(url));
    const origin = maps.get(url)?.findEntry(lineNumber, columnNumber);
    if (origin === undefined || !("originalSource" in origin)) return node;
    const callFrame = {
      functionName: node.callFrame.functionName,
      url: new URL(origin.originalSource, url).href,
      lineNumber: origin.originalLine,
      columnNumber: origin.originalColumn,
    };
    return { ...node, callFrame };
  });
  return { ...profile, nodes };
}

function mapOf(url: string): SourceMap | undefined {
  const path = url.startsWith("file:") ? `${fileURLToPath(url)}.map` : undefined;
  if (path === undefined || !existsSync(path)) return undefined;
  return new SourceMap(JSON.parse(readFileSync(path, "utf8")));
}

/** Shortens a URL in a checkout or package to a path like "src/main.ts". Node's are unchanged. */
export function fileOf(url: string): string {
  // The path of this checkout may itself have a part like "src".
  if (url.startsWith(CHECKOUT_URL)) return url.slice(CHECKOUT_URL.length);
  const found = /(?:^|\/)((?:src|dist|bench|node_modules)\/.+)$/.exec(url);
  return found?.[1] ?? url;
}

export function moduleOf(file: string): string {
  const parts = file.split("/");
  if (parts[0] === "src" || parts[0] === "dist") return parts.length > 3 ? (parts[2] ?? "") : file;
  if (parts[0] === "node_modules") return `node_modules/${parts[1] ?? ""}`;
  if (parts[0] === "bench") return "bench";
  return file.startsWith("node:") ? "node" : file;
}

export function showSummary(summary: ProfileSummary, top: number): string {
  const share = (micros: number): string => `${((micros / summary.busyMicros) * 100).toFixed(1)} %`;
  const rows = (list: readonly (readonly [string, number])[]): string[][] =>
    list.slice(0, top).map(([name, micros]) => [name, share(micros), (micros / 1000).toFixed(0)]);
  const total = summary.busyMicros + summary.idleMicros;
  const busy = total === 0 ? 0 : (summary.busyMicros / total) * 100;
  return [
    `busy ${(summary.busyMicros / 1e6).toFixed(2)} s, ${busy.toFixed(0)} % of the time profiled`,
    table(["module", "self", "ms"], rows(summary.modules)),
    table(["file", "self", "ms"], rows(summary.files)),
    table(["function", "self", "ms"], rows(summary.functions)),
  ].join("\n\n");
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      top: { type: "string", default: "25" },
      skip: { type: "string", default: "0" },
    },
  });
  if (positionals.length === 0) throw new Error("give at least one .cpuprofile file");
  const profiles = positionals.map((path) =>
    unbundled(JSON.parse(readFileSync(path, "utf8")) as CpuProfile),
  );
  process.stdout.write(
    `${showSummary(summarize(profiles, Number(values.skip)), Number(values.top))}\n`,
  );
}
