/** Parses a member's /metrics page into values by name and histogram quantiles. */

interface Sample {
  readonly labels: ReadonlyMap<string, string>;
  readonly value: number;
}

/** The most lines that are parsed; the rest are ignored. No real member sends this many. */
const LINES_MAX = 100_000;
const LINE = /^([A-Za-z_:][A-Za-z0-9_:]*)(?:\{(.*)\})? (\S+)/;
const LABEL = /([A-Za-z_][A-Za-z0-9_]*)="((?:[^"\\]|\\.)*)"/g;

export class MetricsPage {
  readonly #samples = new Map<string, Sample[]>();

  /** Parses the Prometheus text format, ignoring invalid lines. */
  constructor(text: string) {
    for (const line of text.split("\n", LINES_MAX)) {
      const [, name, labels = "", value] = line.startsWith("#") ? [] : (LINE.exec(line) ?? []);
      if (name === undefined || value === undefined) continue;
      const sample = { labels: labelsOf(labels), value: numberOf(value) };
      const known = this.#samples.get(name);
      if (known === undefined) this.#samples.set(name, [sample]);
      else known.push(sample);
    }
  }

  /** The values of all samples of the metric `name`. */
  values(name: string): number[] {
    return (this.#samples.get(name) ?? []).map(({ value }) => value);
  }

  /** The value of the first sample of the metric `name`. */
  value(name: string): number | undefined {
    return this.values(name)[0];
  }

  /** The sum of the metric's samples in which `label` has the value `wanted`. */
  sumWhere(name: string, label: string, wanted: string): number {
    const found = (this.#samples.get(name) ?? []).filter(
      ({ labels }) => labels.get(label) === wanted,
    );
    return found.reduce((sum, { value }) => sum + value, 0);
  }

  /** The values of `label` for the samples whose value is `wanted`. */
  labelsWhere(name: string, label: string, wanted: number): string[] {
    const found = (this.#samples.get(name) ?? []).filter(({ value }) => value === wanted);
    return found.flatMap(({ labels }) => labels.get(label) ?? []);
  }

  /**
   * Estimates a histogram's quantile as the upper bound of the bucket that holds it. Counts only
   * observations made since the earlier page `before`. Returns undefined if there are no
   * observations, and Infinity if the quantile is beyond the last bucket. The series that
   * `isWanted` accepts are added up.
   */
  quantile(
    name: string,
    share: number,
    before?: MetricsPage,
    isWanted: (labels: Sample["labels"]) => boolean = () => true,
  ): number | undefined {
    const earlier = before === undefined ? undefined : before.#buckets(name, isWanted);
    const buckets = [...this.#buckets(name, isWanted)]
      .map(([bound, count]) => ({ bound, count: count - (earlier?.get(bound) ?? 0) }))
      .sort((a, b) => a.bound - b.bound);
    const total = buckets.at(-1)?.count ?? 0;
    if (total <= 0) return undefined;
    return buckets.find(({ count }) => count >= share * total)?.bound;
  }

  /** The cumulative counts by upper bound. */
  #buckets(name: string, isWanted: (labels: Sample["labels"]) => boolean): Map<number, number> {
    const counts = new Map<number, number>();
    for (const { labels, value } of this.#samples.get(`${name}_bucket`) ?? []) {
      const bound = numberOf(labels.get("le") ?? "");
      if (isWanted(labels)) counts.set(bound, (counts.get(bound) ?? 0) + value);
    }
    return counts;
  }
}

function labelsOf(text: string): ReadonlyMap<string, string> {
  const pairs = [...text.matchAll(LABEL)];
  return new Map(pairs.map(([, name = "", value = ""]) => [name, value]));
}

function numberOf(text: string): number {
  if (text === "+Inf") return Number.POSITIVE_INFINITY;
  return text === "-Inf" ? Number.NEGATIVE_INFINITY : Number(text);
}
