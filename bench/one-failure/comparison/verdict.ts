/** Decides whether a client did worse on Holdfast than on etcd. */

export interface Requests {
  readonly sent: number;
  /** The number of failed requests, by error. */
  readonly failures: Readonly<Record<string, number>>;
  /** Of the requests that succeeded, or 0. */
  readonly medianMs: number;
}

export interface Outcome {
  /** From the start of the fault until the cluster and the client have recovered. */
  readonly during: Requests;
  readonly after: Requests;
  /** The longest silence of the watch on the key that the load writes. */
  readonly watchGapMs: number;
  /** The watches, leases and locks that were lost, each with the reason. */
  readonly lost: Readonly<Record<string, string>>;
}

/** Texts by subject. */
export type Problems = Record<string, string>;

const NO_FAILURES: Requests = { sent: 0, failures: {}, medianMs: 0 };
/** Stands in for etcd's outcome when only Holdfast runs. */
export const FLAWLESS: Outcome = {
  during: NO_FAILURES,
  after: NO_FAILURES,
  watchGapMs: 0,
  lost: {},
};

export function failedOf({ failures }: Pick<Requests, "failures">): number {
  return Object.values(failures).reduce((sum, count) => sum + count, 0);
}

/** A figure is clearly worse if it exceeds etcd's by this factor, and then by its margin. */
const FACTOR = 1.25;
const FIGURES: readonly { name: string; margin: number; of: (outcome: Outcome) => number }[] = [
  { name: "failed requests", margin: 10, of: ({ during }) => failedOf(during) },
  { name: "failed requests afterwards", margin: 2, of: ({ after }) => failedOf(after) },
  { name: "median afterwards in ms", margin: 50, of: ({ after }) => after.medianMs },
  { name: "watch gap in ms", margin: 3_000, of: ({ watchGapMs }) => watchGapMs },
];

export function problemsOf(holdfast: Outcome, etcd: Outcome): Problems {
  const problems: Problems = {};
  for (const [name, reason] of Object.entries(holdfast.lost)) {
    if (!(name in etcd.lost)) problems[name] = `lost (${reason})`;
  }
  for (const { name, margin, of } of FIGURES) {
    const limit = Math.floor(of(etcd) * FACTOR + margin);
    if (of(holdfast) > limit) problems[name] = `${of(holdfast)}, where the limit is ${limit}`;
  }
  return problems;
}

/**
 * Elections and reconnections take random times on both servers. So a row with a problem is
 * repeated, and fails if two of three attempts have one.
 */
export function verdictOf(attempts: readonly Problems[]): "passed" | "failed" | "repeat" {
  const bad = attempts.filter((problems) => Object.keys(problems).length > 0).length;
  if (bad >= 2) return "failed";
  return attempts.length > 2 * bad ? "passed" : "repeat";
}
