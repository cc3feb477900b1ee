/**
 * Renders metrics in the Prometheus text format, version 0.0.4. Each metric has a callback that
 * reads its current value at scrape time.
 */
import type { Histogram } from "#base";

export type Labels = Readonly<Record<string, string>>;

export interface MetricSample {
  readonly labels?: Labels;
  readonly value: number;
}

export interface Metric {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge";
  /** Returns the metric's current values. Called at each scrape. */
  readonly samples: () => readonly MetricSample[];
}

export interface HistogramSample {
  readonly labels?: Labels;
  readonly histogram: Histogram;
}

export interface HistogramMetric {
  readonly name: string;
  readonly help: string;
  readonly type: "histogram";
  /** Returns the metric's current histograms. Called at each scrape. */
  readonly histograms: () => readonly HistogramSample[];
}

export type MetricSource = Metric | HistogramMetric;

export function gauge(name: string, help: string, read: () => number): Metric {
  return { name, help, type: "gauge", samples: () => [{ value: read() }] };
}

export function counter(name: string, help: string, read: () => number): Metric {
  return { name, help, type: "counter", samples: () => [{ value: read() }] };
}

export function histogramOf(name: string, help: string, histogram: Histogram): HistogramMetric {
  return { name, help, type: "histogram", histograms: () => [{ histogram }] };
}

export function exposition(sources: readonly MetricSource[]): string {
  const byName = [...sources].sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
  let text = "";
  for (const source of byName) {
    const body = source.type === "histogram" ? histogramLines(source) : sampleLines(source);
    if (body === "") continue;
    text += `# HELP ${source.name} ${source.help}\n# TYPE ${source.name} ${source.type}\n${body}`;
  }
  return text === "" ? "\n" : text;
}

function sampleLines({ name, samples }: Metric): string {
  let text = "";
  for (const { labels, value } of samples()) {
    text += `${name}${labelText(labels)} ${numberText(value)}\n`;
  }
  return text;
}

function histogramLines({ name, histograms }: HistogramMetric): string {
  let text = "";
  for (const { labels, histogram } of histograms()) text += bucketLines(name, labels, histogram);
  return text;
}

function bucketLines(name: string, labels: Labels | undefined, histogram: Histogram): string {
  const own = labelText(labels);
  const bucket = `${name}_bucket${own.length > 2 ? `${own.slice(0, -1)},` : "{"}le="`;
  let text = "";
  let cumulative = 0;
  histogram.bounds.forEach((bound, position) => {
    cumulative += histogram.counts[position] as number;
    text += `${bucket}${numberText(bound)}"} ${cumulative}\n`;
  });
  return (
    `${text}${bucket}+Inf"} ${histogram.count}\n` +
    `${name}_sum${own} ${numberText(histogram.sum)}\n${name}_count${own} ${histogram.count}\n`
  );
}

function labelText(labels: Labels | undefined): string {
  if (labels === undefined) return "";
  let text = "";
  for (const name in labels) {
    text += `${text === "" ? "" : ","}${name}="${escapeLabel(labels[name] as string)}"`;
  }
  return `{${text}}`;
}

function escapeLabel(value: string): string {
  if (!/["\\\n]/.test(value)) return value;
  return value.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}

function numberText(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return "+Inf";
  if (value === Number.NEGATIVE_INFINITY) return "-Inf";
  return Number.isNaN(value) ? "NaN" : String(value);
}
