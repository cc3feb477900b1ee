/**
 * Prints the output of `dump` and `diff`. Each item is a line of text, or a JSON object with `-w
 * json`.
 */
import { quote } from "#base";
import { CliError, type Flags, processIo } from "#cli";
import { idText } from "#feature";
import type { Pair } from "#undo";
import type { LocalState } from "./local-state.ts";

/** Text output truncates values to this many bytes. JSON output never truncates. */
const VALUE_BYTES_MAX = 200;
const BAD_FORMAT_EXIT = 3;

/**
 * The fields of one printed item. Buffers are base64 in JSON, and quoted in text. Undefined fields
 * are left out.
 */
export type OutputFields = Readonly<Record<string, unknown>>;

export class InspectOutput {
  /** Unlike the `io` of other utl commands, this one ends the process when a write fails. */
  readonly io = processIo();
  readonly #isJson: boolean;

  constructor(flags: Flags) {
    const format = flags.text("write-out");
    if (format !== "simple" && format !== "json") {
      throw new CliError(
        `${format} not supported as output format; use simple or json`,
        BAD_FORMAT_EXIT,
      );
    }
    this.#isJson = format === "json";
  }

  /** Prints one item: `start` in text output or `head` in JSON output, followed by `fields`. */
  line(start: string, head: OutputFields, fields: OutputFields = {}): void {
    const line = this.#isJson
      ? JSON.stringify({ ...head, ...fields }, withBase64)
      : [start, textOfFields(fields)].filter((part) => part !== "").join("  ");
    this.io.stdout(`${line}\n`);
  }
}

export function pairFields({ modRevision, lease, value }: Pair): OutputFields {
  return { mod_revision: modRevision, lease: idText(lease), value };
}

/** A summary line that warns of writes that may be uncommitted, or "" if there are none. */
export function uncommittedNote(path: string, { store, committedRevision }: LocalState): string {
  return committedRevision === store.currentRevision
    ? ""
    : `The writes in ${path} after revision ${committedRevision} are not known to be committed.\n`;
}

function withBase64(this: OutputFields, name: string, value: unknown): unknown {
  const original = this[name];
  return Buffer.isBuffer(original) ? original.toString("base64") : value;
}

function textOfFields(fields: object): string {
  return Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${textOf(value, name === "value" || name === "operand")}`)
    .join(" ");
}

function textOf(value: unknown, isValue = false): string {
  if (Buffer.isBuffer(value)) {
    if (!isValue || value.length <= VALUE_BYTES_MAX) return quote(value);
    return `${quote(value.subarray(0, VALUE_BYTES_MAX))}...(${value.length} bytes)`;
  }
  if (Array.isArray(value)) return `[${value.map((item) => textOf(item)).join(" ")}]`;
  if (typeof value === "object" && value !== null) return `{${textOfFields(value)}}`;
  return typeof value === "string" && !/^\w+$/.test(value) ? quote(value) : String(value);
}
