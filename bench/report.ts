/** Formats the results of all rounds as Markdown: CPU and memory, other ratios, and raw figures. */
import {
  type CaseSpec,
  CASES,
  type Figures,
  HEADROOM_WANTED,
  type MetricName,
  METRICS,
  type MetricSpec,
} from "./cases.ts";
import { median, pairedRatio } from "./ratio.ts";

/** One case on one server in one round. */
export interface Sample {
  readonly caseName: string;
  readonly target: "etcd" | "holdfast" | "null";
  readonly round: number;
  readonly figures: Figures;
}

const RATIO_COLUMNS: readonly MetricName[] = [
  "throughput",
  "mean",
  "p50",
  "p99",
  "p999",
  "cpu",
  "peakRss",
];
const CPU_METRICS: readonly MetricName[] = ["cpu", "totalCpu", "startCpu", "idleCpu"];
/** Metrics that describe the load generator, not the server. */
const OWN_METRICS: readonly MetricName[] = ["generatorBusy", "failed"];

export function report(samples: readonly Sample[]): string {
  const parts = [costTable(samples), ratioTable(samples), figureTable(samples)];
  parts.push(headroomTable(samples));
  return `${parts.filter((part) => part !== "").join("\n\n")}\n`;
}

function specs(samples: readonly Sample[]): CaseSpec[] {
  return CASES.filter((spec) => samples.some((sample) => sample.caseName === spec.name));
}

/** One metric's values in round order, without the rounds that failed. */
export function valuesOf(
  samples: readonly Sample[],
  caseName: string,
  target: Sample["target"],
  metric: MetricName,
): number[] {
  return samples
    .filter((sample) => sample.caseName === caseName && sample.target === target)
    .toSorted((a, b) => a.round - b.round)
    .map((sample) => sample.figures[metric])
    .filter((value) => value !== undefined);
}

/** The median over the rounds of Holdfast's value divided by etcd's; NaN if no round has both. */
export function ratioOf(samples: readonly Sample[], caseName: string, metric: MetricName): number {
  return pairedRatio(
    valuesOf(samples, caseName, "holdfast", metric),
    valuesOf(samples, caseName, "etcd", metric),
  );
}

/** The CPU time of all members together, and the peak RSS of the largest. */
function costTable(samples: readonly Sample[]): string {
  const rss = METRICS.find((metric) => metric.id === "peakRss") as MetricSpec;
  const rows = specs(samples).flatMap((spec) =>
    METRICS.filter((metric) => CPU_METRICS.includes(metric.id))
      .filter((metric) => !Number.isNaN(ratioOf(samples, spec.name, metric.id)))
      .map((metric) => [
        spec.title,
        titleOf(spec, metric),
        ...comparison(samples, spec, metric),
        ...(metric.id === "startCpu" ? ["", "", ""] : comparison(samples, spec, rss)),
      ]),
  );
  const head = ["case", "figure", "etcd", "Holdfast", "ratio", "etcd RSS", "Holdfast RSS", "ratio"];
  return rows.length === 0 ? "" : table(head, rows);
}

/** Three cells: etcd's figure, Holdfast's, and their ratio. */
function comparison(samples: readonly Sample[], spec: CaseSpec, metric: MetricSpec): string[] {
  const figures = (["etcd", "holdfast"] as const).map((target) =>
    showFigure(median(valuesOf(samples, spec.name, target, metric.id)), metric),
  );
  return [...figures, showRatio(ratioOf(samples, spec.name, metric.id))];
}

function ratioTable(samples: readonly Sample[]): string {
  const rows = specs(samples)
    .filter((spec) => spec.kind === "requests" || spec.kind === "watch")
    .map((spec) => [
      spec.title,
      ...RATIO_COLUMNS.map((metric) => showRatio(ratioOf(samples, spec.name, metric))),
    ])
    .filter((row) => row.slice(1).some((cell) => cell !== ""));
  if (rows.length === 0) return "";
  const head = ["Holdfast / etcd", "throughput", "mean", "p50", "p99", "p99.9"];
  return table([...head, "CPU per request", "peak RSS"], rows);
}

function figureTable(samples: readonly Sample[]): string {
  const rows: string[][] = [];
  for (const spec of specs(samples)) {
    for (const metric of METRICS) {
      if (OWN_METRICS.includes(metric.id) && !hasFailed(samples, spec.name, metric.id)) continue;
      const cells = comparison(samples, spec, metric);
      if (cells.some((cell) => cell !== ""))
        rows.push([spec.title, titleOf(spec, metric), ...cells]);
    }
  }
  return rows.length === 0 ? "" : table(["case", "figure", "etcd", "Holdfast", "ratio"], rows);
}

/** The watch cases count events, not requests. */
function titleOf(spec: CaseSpec, metric: MetricSpec): string {
  if (spec.kind === "catch-up" && metric.id === "growth") return "largest growth of a member";
  if (spec.kind === "catch-up" && metric.id === "idleMean") return "put, mean, before";
  if (spec.kind !== "watch") return metric.title;
  if (metric.id === "throughput") return "events delivered";
  if (metric.id === "cpu") return "server CPU per event";
  return metric.title;
}

function hasFailed(samples: readonly Sample[], caseName: string, metric: MetricName): boolean {
  return (
    metric === "failed" &&
    (["etcd", "holdfast"] as const).some((target) =>
      valuesOf(samples, caseName, target, "failed").some((count) => count > 0),
    )
  );
}

function headroomTable(samples: readonly Sample[]): string {
  const rows: string[][] = [];
  for (const spec of specs(samples)) {
    const own = median(valuesOf(samples, spec.name, "null", "throughput"));
    if (Number.isNaN(own)) continue;
    const rates = (["etcd", "holdfast"] as const).map((target) =>
      median(valuesOf(samples, spec.name, target, "throughput")),
    );
    const fastest = Math.max(...rates.filter((rate) => !Number.isNaN(rate)));
    const isEnough = own >= HEADROOM_WANTED * fastest;
    const show = (value: number): string => Math.round(value).toLocaleString("en-US");
    rows.push([
      spec.title,
      show(own),
      Number.isFinite(fastest) ? show(fastest) : "",
      Number.isFinite(fastest) ? showRatio(own / fastest) : "",
      Number.isFinite(fastest) ? (isEnough ? "yes" : "no") : "",
    ]);
  }
  if (rows.length === 0) return "";
  const wanted = `${HEADROOM_WANTED} x or more`;
  return table(["generator", "null server /s", "faster server /s", "headroom", wanted], rows);
}

/** Formats a ratio to three significant digits (four from 100 up); "" for NaN. */
export function showRatio(ratio: number): string {
  return Number.isNaN(ratio) ? "" : `${ratio.toPrecision(ratio >= 100 ? 4 : 3)} x`;
}

export function showFigure(value: number, metric: Pick<MetricSpec, "unit">): string {
  if (Number.isNaN(value)) return "";
  switch (metric.unit) {
    case "per second":
      return `${Math.round(value).toLocaleString("en-US")} /s`;
    case "ms":
      return value < 10 ? `${value.toFixed(3)} ms` : `${value.toFixed(1)} ms`;
    case "us":
      return `${value.toFixed(value < 10 ? 2 : 1)} us`;
    case "bytes":
      return `${(value / (1024 * 1024)).toFixed(1)} MB`;
    case "seconds":
      return `${value.toFixed(1)} s`;
    case "factor":
      return `${value.toFixed(2)} x`;
    case "share":
      return `${Math.round(value * 100)} %`;
    case "count":
      return Math.round(value).toLocaleString("en-US");
  }
}

/** A Markdown table whose columns are lined up: the first two left, numbers right. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = head.map((title, column) =>
    Math.max(3, title.length, ...rows.map((row) => row[column]?.length ?? 0)),
  );
  const isNumber = head.map((_, column) =>
    rows.some((row) => /^-?[0-9]/.test(row[column] ?? "")) ? column > 0 : false,
  );
  const line = (cells: readonly string[]): string => {
    const padded = cells.map((cell, column) => {
      const width = widths[column] ?? 0;
      return isNumber[column] === true ? cell.padStart(width) : cell.padEnd(width);
    });
    return `| ${padded.join(" | ")} |`;
  };
  const rule = widths.map((width, column) =>
    isNumber[column] === true ? `${"-".repeat(width - 1)}:` : "-".repeat(width),
  );
  return [line(head), line(rule), ...rows.map(line)].join("\n");
}

/**
 * Prints the head of a Markdown table, and returns a function that prints a row. Titles are padded
 * to the width of their column. An interrupted run thus keeps the rows that it has measured.
 */
export function startTable(head: readonly string[]): (cells: readonly string[]) => void {
  const print = (cells: readonly string[]): void => {
    const padded = head.map(({ length }, column) => (cells[column] ?? "").padEnd(length));
    process.stdout.write(`| ${padded.join(" | ")} |\n`);
  };
  print(head);
  print(head.map(({ length }) => "-".repeat(length)));
  return print;
}
