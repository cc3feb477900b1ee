/**
 * Faults that were found and repairs that were made. Each event is a log line, and a row in a file
 * that survives restarts: `care.jsonl`, one JSON object per line, oldest first. The file is
 * rewritten when it has grown to twice the rows that are kept.
 */
import { errorText } from "../base/index.ts";
import { readWhole, writeWhole } from "../datadir/index.ts";
import type { Clock, Disk, Logger } from "../io/index.ts";

export type RepairEventKind =
  /** Another member's state differs from the majority's. */
  | "difference"
  /** This member's does. */
  | "suspect"
  /** Nobody can tell whose is right. */
  | "split"
  /** A record, a file or a log is not what was written. */
  | "damage"
  | "quarantined"
  /** Another member's store took the place of this one's. */
  | "replaced"
  | "healed"
  /** The disk is nearly full. */
  | "space"
  /** It is no longer. */
  | "room"
  /** The leader's disk is slower than the others'. */
  | "slow disk"
  /** This member's disk went back in time, or it came back from that. */
  | "time travel"
  /** It was replaced too often: what is wrong is not the data. */
  | "hardware";

export interface RepairEvent {
  readonly kind: RepairEventKind;
  /** What was found, and where. */
  readonly found: string;
  /** Why that is decided of it. */
  readonly why: string;
  /** What is done about it now. */
  readonly done: string;
}

export interface RepairEventRow extends RepairEvent {
  /** ISO 8601. */
  readonly at: string;
}

type Level = "info" | "warn" | "error";

/** `warn`: a fault that the cluster repairs by itself. `error`: one that needs an operator. */
const LEVELS: Readonly<Record<RepairEventKind, Level>> = {
  difference: "warn",
  suspect: "warn",
  split: "error",
  damage: "warn",
  quarantined: "warn",
  replaced: "info",
  healed: "info",
  space: "error",
  room: "info",
  "slow disk": "warn",
  "time travel": "warn",
  hardware: "error",
};

/** Rows that are kept. */
export const EVENT_LOG_ROWS_MAX = 500;
/** A row is cut to this. */
const TEXT_MAX = 2_000;

export interface EventLogOptions {
  readonly disk: Disk;
  readonly path: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class EventLog {
  /** Since the start, by kind. */
  readonly counts = new Map<RepairEventKind, number>();
  readonly #options: EventLogOptions;
  #rows: RepairEventRow[];
  /** Rows that are not in the file yet. */
  #unwritten: RepairEventRow[] = [];
  #writing: Promise<void> | undefined;
  /** Of the file; undefined = it is to be written anew. */
  #file: { bytes: number; rows: number } | undefined;

  /** Rows that cannot be read are dropped. */
  static async open(options: EventLogOptions): Promise<EventLog> {
    const { disk, path } = options;
    const bytes = (await readWhole(disk, path)) ?? Buffer.alloc(0);
    const lines = bytes.toString().split("\n").slice(0, -1);
    const rows = lines.flatMap(rowOf);
    const isWhole = rows.length === lines.length && bytes.length > 0 && bytes.at(-1) === 0x0a;
    return new EventLog(
      options,
      rows.slice(-EVENT_LOG_ROWS_MAX),
      isWhole ? { bytes: bytes.length, rows: rows.length } : undefined,
    );
  }

  private constructor(
    options: EventLogOptions,
    rows: RepairEventRow[],
    file: { bytes: number; rows: number } | undefined,
  ) {
    this.#options = options;
    this.#rows = rows;
    this.#file = file;
  }

  /** Oldest first. */
  get rows(): readonly RepairEventRow[] {
    return this.#rows;
  }

  /** How many of a kind there were in the last `ms`. */
  recent(kind: RepairEventKind, ms: number): number {
    const sinceMs = this.#options.clock.wallMs() - ms;
    return this.#rows.filter((row) => row.kind === kind && Date.parse(row.at) >= sinceMs).length;
  }

  /** `level`: of its log line, if not the usual one for its kind. */
  note(event: RepairEvent, level: Level = LEVELS[event.kind]): void {
    const { clock, logger } = this.#options;
    const { kind } = event;
    const found = event.found.slice(0, TEXT_MAX);
    const row = { at: new Date(clock.wallMs()).toISOString(), ...event, found };
    logger[level](`integrity: ${event.done}`, { kind, found, why: event.why });
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    this.#rows = [...this.#rows.slice(1 - EVENT_LOG_ROWS_MAX), row];
    this.#unwritten.push(row);
    this.#writing ??= this.#write();
  }

  /** Settles when all that was noted is in the file, or could not be written. */
  async close(): Promise<void> {
    await this.#writing;
  }

  /** Never rejects: a journal that cannot be written is no reason to stop. */
  async #write(): Promise<void> {
    while (this.#unwritten.length > 0) {
      const rows = this.#unwritten;
      this.#unwritten = [];
      try {
        if (this.#file === undefined || this.#file.rows > 2 * EVENT_LOG_ROWS_MAX)
          await this.#renew();
        else await this.#append(this.#file, rows);
      } catch (error) {
        this.#file = undefined;
        const text = errorText(error);
        this.#options.logger.warn("cannot write the integrity event log (care.jsonl)", {
          error: text,
        });
      }
    }
    this.#writing = undefined;
  }

  async #append(
    file: { bytes: number; rows: number },
    rows: readonly RepairEventRow[],
  ): Promise<void> {
    const { disk, path } = this.#options;
    const bytes = encode(rows);
    const opened = await disk.open(path, "write");
    try {
      await opened.writeDurable(bytes, file.bytes);
    } finally {
      await opened.close();
    }
    this.#file = { bytes: file.bytes + bytes.length, rows: file.rows + rows.length };
  }

  async #renew(): Promise<void> {
    const { disk, path } = this.#options;
    const rows = this.#rows;
    const bytes = encode(rows);
    await writeWhole(disk, path, bytes);
    this.#unwritten = this.#unwritten.filter((row) => !rows.includes(row));
    this.#file = { bytes: bytes.length, rows: rows.length };
  }
}

function encode(rows: readonly RepairEventRow[]): Buffer {
  return Buffer.from(rows.map((row) => `${JSON.stringify(row)}\n`).join(""));
}

function rowOf(line: string): RepairEventRow[] {
  try {
    const row = JSON.parse(line) as Partial<Record<keyof RepairEventRow, unknown>> | null;
    const texts = [row?.at, row?.kind, row?.found, row?.why, row?.done];
    return texts.every((text) => typeof text === "string")
      ? [row as unknown as RepairEventRow]
      : [];
  } catch {
    return [];
  }
}
