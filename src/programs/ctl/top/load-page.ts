/** Renders `top --by client` and `top --by prefix`. No I/O. */
import {
  type ClusterLoad,
  heaviest,
  isIdle,
  LOAD_COLUMNS,
  type LoadColumn,
  type LoadQuery,
  type LoadRates,
  loadCells,
} from "#health-report";

/**
 * The number of screen lines that are not available for data rows: the title, the column headers,
 * the "(other)" and "(total)" rows, two empty lines, and the line with the cursor.
 */
const FRAME_LINES = 7;
const NAME_COLUMNS_MIN = 12;

export interface LoadView extends LoadQuery {
  readonly sort: LoadColumn;
  /** The maximum number of rows to show. The remaining rows are summed in a row named "(other)". */
  readonly limit: number;
}

export interface LoadScreen {
  /** The start of the first line: the current time. */
  readonly title: string;
  readonly columns: number;
  readonly lines: number;
  /** The last line, which lists the keyboard shortcuts of a live view. */
  readonly footer?: string;
}

export function loadPage(load: ClusterLoad, view: LoadView, screen: LoadScreen): string {
  const notes = load.members.flatMap(({ name, problem }) =>
    problem ? `! ${name}: ${problem}` : [],
  );
  if (screen.footer !== undefined) notes.push(screen.footer);
  const count = Math.max(1, Math.min(view.limit, screen.lines - FRAME_LINES - notes.length));
  const { rows, other, total } = heaviest(load, view.sort.field, count);
  const cellsOf = (name: string, rates: LoadRates): string[] => [
    name,
    ...loadCells(rates, view.agoSeconds > 0),
  ];
  const table = [
    [view.by, ...LOAD_COLUMNS.map(({ title }) => title)].map((title) => title.toUpperCase()),
    ...rows.map((row) => cellsOf(row.name, row)),
    ...(isIdle(other) ? [] : [cellsOf("(other)", other)]),
    cellsOf("(total)", total),
  ];
  const lines = [headOf(load, view, screen.title), "", ...aligned(table, screen.columns)];
  if (notes.length > 0) lines.push("", ...notes);
  return lines.map((line) => `${line.slice(0, screen.columns)}\n`).join("");
}

export function loadJson(load: ClusterLoad, view: LoadView): string {
  const { by, seconds, agoSeconds, sort, limit } = view;
  const round = (_: string, value: unknown): unknown =>
    typeof value === "number" ? Math.round(value * 1000) / 1000 : value;
  const sample = { by, seconds, agoSeconds, ...heaviest(load, sort.field, limit) };
  return `${JSON.stringify(sample, round)}\n`;
}

function headOf({ members }: ClusterLoad, { agoSeconds, sort }: LoadView, title: string): string {
  const counted = members.filter(({ seconds }) => seconds > 0);
  const length = durationText(Math.max(0, ...counted.map(({ seconds }) => seconds)));
  const period = agoSeconds === 0 ? `last ${length}` : `${length}, ${durationText(agoSeconds)} ago`;
  return (
    `${title}  ${period}; ${counted.length} of ${members.length} members; ` +
    `sorted by ${sort.name}`
  );
}

function durationText(seconds: number): string {
  return seconds < 120 ? `${Math.round(seconds)}s` : `${Math.round(seconds / 60)}m`;
}

/**
 * Lays out the table, with numbers aligned to the right. If it is wider than `columns`, the names
 * in the first column are shortened in the middle.
 */
function aligned(table: readonly (readonly string[])[], columns: number): string[] {
  const [longest = 0, ...widths] = (table[0] ?? []).map((_, at) =>
    Math.max(...table.map((row) => Array.from(row[at] ?? "").length)),
  );
  const left = columns - widths.reduce((sum, width) => sum + width + 2, 0);
  const nameWidth = Math.min(longest, Math.max(NAME_COLUMNS_MIN, left));
  return table.map(([name = "", ...cells]) =>
    [fitted(name, nameWidth), ...cells.map((cell, at) => cell.padStart(widths[at] ?? 0))].join(
      "  ",
    ),
  );
}

function fitted(name: string, width: number): string {
  const letters = Array.from(name);
  if (letters.length <= width) return name + " ".repeat(width - letters.length);
  const head = Math.floor(width / 4);
  return [...letters.slice(0, head), "…", ...letters.slice(head + 1 - width)].join("");
}
