/**
 * A progress line, redrawn in place on a terminal and erased at the end. Without a terminal nothing
 * is written, so that scripts see only results.
 */
import { CLEAR_TO_LINE_END, humanBytes } from "#base";
import type { CliIo } from "./io.ts";

export type ProgressIo = Pick<CliIo, "isTerminal" | "columns" | "stdout">;

/** The minimum interval between redraws. */
const DRAW_MS = 100;
const BAR_COLUMNS = 24;

export interface ProgressOptions {
  /** What is being done: `fetching snapshot`. */
  readonly what: string;
  /** The total amount of work, in `unit`. If 0 (unknown), the elapsed time is shown instead. */
  readonly total: number;
  readonly unit: "bytes" | "things";
  /** A monotonic clock in milliseconds. */
  readonly now: () => number;
}

export class ProgressReporter {
  readonly #io: ProgressIo;
  readonly #options: ProgressOptions;
  readonly #beganMs: number;
  #drawnMs = Number.NEGATIVE_INFINITY;

  constructor(io: ProgressIo, options: ProgressOptions) {
    this.#io = io;
    this.#options = options;
    this.#beganMs = options.now();
  }

  /** Redraws the line with `done` out of `total`. Pass `total` if it was unknown at the start. */
  show(done: number, total = this.#options.total): void {
    const now = this.#options.now();
    if (!this.#io.isTerminal || now - this.#drawnMs < DRAW_MS) return;
    this.#drawnMs = now;
    const text = lineOf(this.#options, done, total, now - this.#beganMs);
    this.#io.stdout(`\r${text.slice(0, this.#io.columns - 1)}${CLEAR_TO_LINE_END}`);
  }

  /** Erases the progress line. */
  end(): void {
    if (this.#drawnMs === Number.NEGATIVE_INFINITY) return;
    this.#io.stdout(`\r${CLEAR_TO_LINE_END}`);
    this.#drawnMs = Number.NEGATIVE_INFINITY;
  }
}

function lineOf({ what, unit }: ProgressOptions, done: number, total: number, ms: number): string {
  const seconds = ms / 1000;
  const size = (value: number): string => (unit === "bytes" ? humanBytes(value) : String(value));
  if (total === 0) return `${what}  ${seconds.toFixed(1)} s`;
  const share = Math.min(1, done / total);
  const filled = Math.round(share * BAR_COLUMNS);
  const bar = `${"#".repeat(filled)}${".".repeat(BAR_COLUMNS - filled)}`;
  const rate = seconds > 0 ? `  ${size(Math.round(done / seconds))}/s` : "";
  const percent = String(Math.floor(share * 100)).padStart(3);
  return `${what}  [${bar}] ${percent} %  ${size(done)} of ${size(total)}${rate}`;
}
