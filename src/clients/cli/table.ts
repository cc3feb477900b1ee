/**
 * Tabular output: etcdctl's framed tables, and plain aligned columns. Control characters in cells
 * are escaped, so that a key or name cannot forge a row or control the terminal.
 */
import { printable } from "#base";

type Rows = readonly (readonly string[])[];

const printableRows = (rows: Rows): Rows => rows.map((row) => row.map(printable));

/** Left-aligned columns, two spaces apart. Every line ends with a newline. */
export function columns(given: Rows): string {
  const rows = printableRows(given);
  const width = (column: number): number =>
    rows.reduce((most, row) => Math.max(most, lengthOf(row[column] ?? "")), 0);
  const widths = (rows[0] ?? []).map((_, column) => width(column));
  const pad = (cell: string, column: number): string =>
    cell + " ".repeat(Math.max(0, (widths[column] ?? 0) - lengthOf(cell)));
  return rows.map((row) => `${row.map(pad).join("  ").trimEnd()}\n`).join("");
}

/** Formats `rows` as `columns` does, and returns the lines followed by an empty line. */
export function columnBlock(rows: Rows): string[] {
  return [...columns(rows).trimEnd().split("\n"), ""];
}

/** A framed table. The header is shown in capitals, `_` as a space. Ends with a newline. */
export function table(header: readonly string[], given: Rows): string {
  const rows = printableRows(given);
  const names = header.map((name) => name.replaceAll("_", " ").toUpperCase());
  const widths = names.map((name, column) =>
    Math.max(name.length, ...rows.map((row) => lengthOf(row[column] ?? ""))),
  );
  const rule = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+`;
  const line = (cells: readonly string[], align: (text: string, width: number) => string): string =>
    `|${cells.map((cell, column) => ` ${align(cell, widths[column] as number)} `).join("|")}|`;
  const body = rows.map((row) => line(row, (text, width) => padStart(text, width)));
  return [rule, line(names, centred), rule, ...body, rule, ""].join("\n");
}

function padStart(text: string, width: number): string {
  return " ".repeat(width - lengthOf(text)) + text;
}

function centred(text: string, width: number): string {
  const left = Math.floor((width - text.length) / 2);
  return " ".repeat(left) + text + " ".repeat(width - text.length - left);
}

/** The length in code points, not UTF-16 units. */
function lengthOf(text: string): number {
  return text.replace(/[\ud800-\udbff][\udc00-\udfff]/g, "x").length;
}
