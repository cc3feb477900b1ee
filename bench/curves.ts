/**
 * How the costs of one member grow with the number of keys, the number of watchers and the size of
 * a store of pods. bench/README.md describes the columns.
 */
import { loadavg, tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { flagsOf, misused, positive } from "../test/support/harness/arguments.ts";
import { PAGE_KEYS } from "./cases.ts";
import { type KeyCosts, measureKeyCurve } from "./key-curve.ts";
import { namesOf } from "./name-list.ts";
import { measurePodCurves, POD_PHASES, POD_TARGETS, podRefusal, TASK_PHASES } from "./pod-curve.ts";
import { showFigure, table } from "./report.ts";
import { runCase } from "./runner.ts";
import { abandonAllOnSignals, holdfastProgram } from "./targets.ts";

const CONNECTIONS_MAX = 100;
const WATCH_SETTINGS = { warmupSeconds: 5, seconds: 5, rate: 0, seed: 1 };

const PHASES = [...new Set([...POD_PHASES, ...TASK_PHASES])];

const USAGE = `npm run bench:curves -- [options]
  --keys A,B       numbers of keys (default 100000,1000000,10000000; none with --pods)
  --watchers A,B   numbers of watchers (default 1,10,100,1000,10000,100000; none with --pods)
  --pods A,B       sizes of a store of pods, in GB of keys and values, such as 0.3,3,30
  --holdfast FILE  the program to measure (default bin/holdfast)
  --directory DIR  where the data directories are made (default: the temporary directory)
With --pods:
  --targets a,b    ${POD_TARGETS.join(", ")} (default: all)
  --phases a,b     ${PHASES.join(", ")}
                   (default: the first ${POD_PHASES.length})
  --tasks          what an operator waits for: --learner --phases ${TASK_PHASES.join(",")}
  --warm           keep the member running between phases, and its files in the page cache
  --learner        also measure a new member, where the disk has space for it
  --updates N      writes in the phase "updates" (default 20000)`;

const values = flagsOf(
  {
    keys: { type: "string" },
    watchers: { type: "string" },
    pods: { type: "string", default: "" },
    holdfast: {
      type: "string",
      default: fileURLToPath(new URL("../bin/holdfast", import.meta.url)),
    },
    directory: { type: "string" },
    targets: { type: "string", default: POD_TARGETS.join(",") },
    phases: { type: "string" },
    tasks: { type: "boolean", default: false },
    warm: { type: "boolean", default: false },
    learner: { type: "boolean", default: false },
    updates: { type: "string", default: "20000" },
  },
  USAGE,
);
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
const hasPods = values.pods !== "";
const { keys = hasPods ? "" : "100000,1000000,10000000" } = values;
const { watchers: watcherList = hasPods ? "" : "1,10,100,1000,10000,100000" } = values;
const keyCounts = countsOf("--keys", keys, PAGE_KEYS + 1);
const watcherCounts = countsOf("--watchers", watcherList, 1);
if (hasPods) {
  const sizes = values.pods.split(",").map((size) => positive("pods", size, USAGE));
  const { phases = (values.tasks ? TASK_PHASES : POD_PHASES).join(",") } = values;
  const plan = {
    gigabytes: [...new Set(sizes)].toSorted((a, b) => a - b),
    targets: namesOf("targets", values.targets, POD_TARGETS, USAGE),
    phases: namesOf("phases", phases, PHASES, USAGE),
    isWarm: values.warm,
    hasLearner: values.learner || values.tasks,
    updates: positive("updates", values.updates, USAGE),
    holdfast: program,
    directory: values.directory ?? tmpdir(),
  };
  const refusal = podRefusal(plan);
  if (refusal !== undefined) misused(refusal, USAGE);
  await measurePodCurves(plan);
}
print(
  ["keys", "CPU per put", "CPU per page", "RSS", "anonymous"].concat(
    ["SIGTERM", "kill -9"].flatMap((end) => [`start after ${end}, CPU`, "wall"]),
  ),
  keyCounts.length === 0
    ? []
    : (await measureKeyCurve(program, keyCounts, values.directory)).map(keyRow),
);
const watcherRows: string[][] = [];
for (const watchers of watcherCounts) watcherRows.push(await watcherRow(watchers));
print(["watchers", "CPU per event", "peak RSS"], watcherRows);
