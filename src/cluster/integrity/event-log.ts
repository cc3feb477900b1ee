/**
 * The integrity event log records the faults that a member found and the repairs that it made. Each
 * event is logged, and is also appended to the file `care.jsonl`, so that it survives a restart.
 * The file has one JSON object per line, oldest first. It is trimmed when it has grown to twice
 * `EVENT_LOG_ROWS_MAX` lines.
 */
import { closing, errorText, parseJsonObject } from "#base";
import { readWhole, writeWhole } from "#datadir";
import type { Clock, Disk, Logger } from "#io";

export type RepairEventKind =
  /** Another member's state differs from the majority's. */
  | "difference"
  /** This member's state differs from the majority's. */
  | "suspect"
  /** States differ, and no digest has a majority. */
  | "split"
  /** The store or the WAL is corrupt. */
  | "damage"
  | "quarantined"
  /** This member's store was replaced with a peer's. */
  | "replaced"
  | "healed"
  /** The disk is nearly full. */
  | "space"
  /** The disk has free space again. */
  | "space recovered"
  /** The leader's disk is slower than the others'. */
  | "slow disk"
  /** This member detected a disk rollback. */
  | "disk rollback"
  /** This member has rejoined under a new ID. */
  | "rejoined"
  /** The store was replaced too often, which points to faulty hardware. */
  | "hardware";

export interface RepairEvent {
  readonly kind: RepairEventKind;
  /** What was found, and where. */
  readonly found: string;
  /** The reason for the diagnosis. */
  readonly why: string;
  /** The action taken. */
  readonly done: string;
}

export interface RepairEventRow extends RepairEvent {
  /** The time of the event, in ISO 8601 format. */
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
  "space recovered": "info",
  "slow disk": "warn",
  "disk rollback": "warn",
  rejoined: "info",
  hardware: "error",
};

/** The kinds that the file format spells differently. */
const STORED_KINDS: ReadonlyMap<RepairEventKind, string> = new Map([
  ["space recovered", "room"],
  ["disk rollback", "time travel"],
]);

/** How many events the event log keeps. */
export const EVENT_LOG_ROWS_MAX = 500;
/** An event's description (its `found` field) is truncated to this many characters. */
const TEXT_MAX = 2_000;

export interface EventLogOptions {
  readonly disk: Disk;
  readonly path: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class EventLog {
  /** Events since startup, by kind. */
  readonly counts = new Map<RepairEventKind, number>();
  readonly #options: EventLogOptions;
  #rows: RepairEventRow[];
  /** Rows that are not in the file yet. */
  #unwritten: RepairEventRow[] = [];
  #writing: Promise<void> | undefined;
  /** The file's current size; undefined if the file must be rewritten. */
  #file: { bytes: number; rows: number } | undefined;

  /** Loads the event log from its file, dropping rows that cannot be parsed. */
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

  /** The most recent events, oldest first. */
  get rows(): readonly RepairEventRow[] {
    return this.#rows;
  }

  /** Counts the events of `kind` in the last `ms` milliseconds, including before a restart. */
  recent(kind: RepairEventKind, ms: number): number {
    const sinceMs = this.#options.clock.wallMs() - ms;
    return this.#rows.filter((row) => row.kind === kind && Date.parse(row.at) >= sinceMs).length;
  }

  /** Logs and stores an event. `level` overrides the default log level of its kind. */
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

  /** Resolves once all events are written, or writing has failed. */
  async close(): Promise<void> {
    await this.#writing;
  }

  /** Writes pending events to the file. Never rejects: a failure must not stop the member. */
  async #write(): Promise<void> {
    while (this.#unwritten.length > 0) {
      const rows = this.#unwritten;
      this.#unwritten = [];
      try {
        if (this.#file === undefined || this.#file.rows > 2 * EVENT_LOG_ROWS_MAX)
          await this.#rewrite();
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
    await closing(disk.open(path, "write"), (opened) => opened.writeDurable(bytes, file.bytes));
    this.#file = { bytes: file.bytes + bytes.length, rows: file.rows + rows.length };
  }

  async #rewrite(): Promise<void> {
    const { disk, path } = this.#options;
    const rows = this.#rows;
    const bytes = encode(rows);
    await writeWhole(disk, path, bytes);
    this.#unwritten = this.#unwritten.filter((row) => !rows.includes(row));
    this.#file = { bytes: bytes.length, rows: rows.length };
  }
}

function encode(rows: readonly RepairEventRow[]): Buffer {
  const stored = rows.map((row) => ({ ...row, kind: STORED_KINDS.get(row.kind) ?? row.kind }));
  return Buffer.from(stored.map((row) => `${JSON.stringify(row)}\n`).join(""));
}

function rowOf(line: string): RepairEventRow[] {
  const row = parseJsonObject(line);
  const texts = ["at", "kind", "found", "why", "done"].map((name) => row?.[name]);
  if (!texts.every((text) => typeof text === "string")) return [];
  const [kind] = STORED_KINDS.entries().find(([, stored]) => stored === row?.["kind"]) ?? [];
  return [{ ...row, ...(kind && { kind }) } as RepairEventRow];
}
