/**
 * How Holdfast's costs grow with the number of keys and of watchers, on one member:
 *
 *   npm run bench:curves -- [--keys A,B] [--watchers A,B] [--holdfast FILE] [--directory DIR]
 *
 * An empty list leaves its table out. bench/README.md describes the columns.
 */
import { loadavg } from "node:os";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { PAGE_KEYS } from "./cases.ts";
import { type KeyCosts, measureKeyCurve } from "./key-curve.ts";
import { showFigure, table } from "./report.ts";
import { runCase } from "./runner.ts";
import { abandonAllOnSignals, holdfastProgram } from "./targets.ts";

const CONNECTIONS_MAX = 100;
const WATCH_SETTINGS = { warmupSeconds: 5, seconds: 5, rate: 0, seed: 1 };

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "100000,1000000,10000000" },
    watchers: { type: "string", default: "1,10,100,1000,10000,100000" },
    holdfast: {
      type: "string",
      default: fileURLToPath(new URL("../bin/holdfast", import.meta.url)),
    },
    directory: { type: "string" },
  },
});
const program = holdfastProgram(values.holdfast, undefined);

/** Parses a comma-separated list of counts, and sorts it in ascending order. */
function countsOf(flag: string, list: string, least: number): number[] {
  const counts = list === "" ? [] : list.split(",").map(Number);
  if (counts.every((count) => Number.isSafeInteger(count) && count >= least)) {
    return [...new Set(counts)].toSorted((a, b) => a - b);
  }
  process.stderr.write(`curves: ${flag} "${list}" is not a list of whole numbers from ${least}\n`);
  return process.exit(2);
}

const count = (value: number): string => showFigure(value, { unit: "count" });
const micros = (value = Number.NaN): string => showFigure(value, { unit: "us" });
const bytes = (value = Number.NaN): string => showFigure(value, { unit: "bytes" });
const seconds = (value: number): string => showFigure(value, { unit: "seconds" });

function keyRow(costs: KeyCosts): string[] {
  return [
    count(costs.keys),
    ...[costs.putMicros, costs.pageMicros].map(micros),
    ...[costs.memory.rssBytes, costs.memory.anonymousBytes].map(bytes),
    ...[costs.afterStop, costs.afterKill].flatMap(({ cpuSeconds, wallSeconds }) =>
      [cpuSeconds, wallSeconds].map(seconds),
    ),
  ];
}

async function watcherRow(watchers: number): Promise<string[]> {
  const connections = Math.min(watchers, CONNECTIONS_MAX);
  const { cpu, peakRss } = await runCase(
    { kind: "watch", name: "watch", title: "watch", watchers, connections, aheadMax: 1 },
    program,
    { ...WATCH_SETTINGS, directory: values.directory },
  );
  return [count(watchers), micros(cpu), bytes(peakRss)];
}

function print(head: readonly string[], rows: readonly string[][]): void {
  if (rows.length === 0) return;
  const load = loadavg().map((each) => each.toFixed(1));
  process.stdout.write(`${table(head, rows)}\n\nLoad average: ${load.join(", ")}\n\n`);
}

abandonAllOnSignals();
const keyCounts = countsOf("--keys", values.keys, PAGE_KEYS + 1);
const watcherCounts = countsOf("--watchers", values.watchers, 1);
print(
  ["keys", "CPU per put", "CPU per page", "RSS", "anonymous"].concat(
    ["SIGTERM", "kill -9"].flatMap((end) => [`start after ${end}, CPU`, "wall"]),
  ),
  (await measureKeyCurve(program, keyCounts, values.directory)).map(keyRow),
);
const watcherRows: string[][] = [];
for (const watchers of watcherCounts) watcherRows.push(await watcherRow(watchers));
print(["watchers", "CPU per event", "peak RSS"], watcherRows);
