/** The coverage file has a line of JSON for each finished row. A row's last line counts. */
import { chooseRows, pairsOf, type Row, rowNamed, ROWS } from "./rows.ts";
import type { Outcome, Problems } from "./verdict.ts";

export interface Attempt {
  readonly problems: Problems;
  readonly etcd?: Outcome;
  readonly holdfast?: Outcome;
}

export interface Result {
  readonly row: string;
  readonly commit: string;
  readonly hasPassed: boolean;
  readonly attempts: readonly Attempt[];
}

export interface Coverage {
  readonly passed: readonly Row[];
  readonly failed: readonly Row[];
}

export function parseCoverage(text: string): Coverage {
  const latest = new Map<Row, boolean>();
  for (const line of text.split("\n").filter(Boolean)) {
    const { row: name, hasPassed } = JSON.parse(line) as Result;
    const row = rowNamed(name);
    if (row === undefined)
      throw new Error(`the coverage file has the unknown row ${name}; delete its lines`);
    latest.set(row, hasPassed);
  }
  const rows = [...latest.keys()];
  return {
    passed: rows.filter((row) => latest.get(row)),
    failed: rows.filter((row) => !latest.get(row)),
  };
}

/** The failed rows come last, so that they do not keep short runs from making progress. */
export function remainingRows(seed: number, { passed, failed }: Coverage): Row[] {
  return [...chooseRows(seed, [...passed, ...failed]), ...failed];
}

export function describeCoverage({ passed, failed }: Coverage): string {
  const count = (rows: readonly Row[]): number => new Set(rows.flatMap(pairsOf)).size;
  return `Pairs: ${count(passed)} of ${count(ROWS)} covered; ${passed.length} rows passed, ${failed.length} failed`;
}
