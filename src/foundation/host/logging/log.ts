/**
 * Logs in etcd's format: one JSON object per line with level, ts, caller, msg and the fields.
 * LineWriter writes the lines asynchronously. Call `flush` before the process exits.
 */
import { createRequire } from "node:module";
import type { pino } from "pino";
import type { LogFields, Logger, LogLevel } from "#io";
import { LineWriter } from "./line-writer.ts";
import { LogFile } from "./log-file.ts";
import type { LogRotation } from "./log-rotation.ts";

/** Bytes that may be queued for one output. Further lines are dropped. */
const LOG_BACKLOG_BYTES_MAX = 4 * 1024 * 1024;

export const LOG_LEVELS: readonly LogLevel[] = ["debug", "info", "warn", "error", "panic", "fatal"];

export interface LogOptions {
  readonly level: LogLevel;
  readonly format: "json" | "console";
  /** "stderr", "stdout", "default" (stderr), "systemd/journal" (stderr), or paths of files. */
  readonly outputs: readonly string[];
  /** Rotation settings for those `outputs` that are files. */
  readonly rotation?: LogRotation | undefined;
}

export interface HostLogger extends Logger {
  /** Logs why the process is about to exit. */
  fatal(message: string, fields?: LogFields): void;
  /**
   * Opens the log files, and rejects if one cannot be opened. Resolves to the paths of the files
   * whose file system does not respond. Lines for those files are queued until it does.
   */
  open(): Promise<string[]>;
  /** Resolves when all lines are written, or after half a second. Never rejects. */
  flush(): Promise<void>;
  /** Like `flush`, but drops all later lines, so that the exit reason is the log's last line. */
  end(): Promise<void>;
  /** Whether lines come out on stderr. */
  readonly isOnStderr: boolean;
}

const FLUSH_LIMIT_MS = 500;
/** The delay between write attempts while a named pipe has no reader, or the disk is full. */
const FILE_RETRY_MS = 500;

let anchorMs = Date.now() - performance.now();

/** The wall-clock time with microseconds, which Date lacks. Follows jumps of the system clock. */
function microsecondStamp(): string {
  const wall = Date.now();
  let now = anchorMs + performance.now();
  if (Math.abs(now - wall) > 2) {
    anchorMs = wall - performance.now();
    now = wall;
  }
  const whole = Math.floor(now);
  const micros = Math.floor((now - whole) * 1000);
  return `${new Date(whole).toISOString().slice(0, -1)}${String(micros).padStart(3, "0")}Z`;
}

function isStderr(name: string): boolean {
  return name === "default" || name === "stderr" || name === "systemd/journal";
}

interface Output {
  readonly name: string;
  readonly writer: LineWriter;
  readonly file?: LogFile;
}

function openOutput(
  name: string,
  rotation: LogRotation | undefined,
  onRotationError: (error: Error) => void,
): Output {
  if (name === "stdout") return { name, writer: new LineWriter(1, LOG_BACKLOG_BYTES_MAX) };
  if (isStderr(name)) return { name: "stderr", writer: new LineWriter(2, LOG_BACKLOG_BYTES_MAX) };
  const file = new LogFile(name, rotation, onRotationError);
  const writer = new LineWriter(file, LOG_BACKLOG_BYTES_MAX, { retryMs: FILE_RETRY_MS });
  return { name, writer, file };
}

async function openFiles(outputs: readonly Output[]): Promise<string[]> {
  const hung: string[] = [];
  for (const { name, file } of outputs) if ((await file?.open()) === false) hung.push(name);
  return hung;
}

function problemOf({ name, writer: { failure, rotationError } }: Output): string[] {
  if (failure !== undefined) return [`${name} cannot be written: ${failure}`];
  return rotationError ? [`${name} cannot be rotated: ${rotationError.message}`] : [];
}

/**
 * Converts a JSON log line to the console format:
 * `time<TAB>level<TAB>caller<TAB>message<TAB>{fields}`.
 */
function consoleLine(json: string): string {
  const { level, ts, caller, msg, ...fields } = JSON.parse(json) as Record<string, unknown>;
  const rest = Object.keys(fields).length === 0 ? "" : `\t${JSON.stringify(fields)}`;
  return `${String(ts)}\t${String(level)}\t${String(caller)}\t${String(msg)}${rest}\n`;
}

interface Outputs {
  open(): Promise<string[]>;
  problem(): string | undefined;
  flush(): Promise<void>;
  hasEnded: boolean;
  readonly isOnStderr: boolean;
}

/**
 * Loads pino on demand. Command-line tools do not log, and loading it would take a third of their
 * startup time.
 */
function loadPino(): typeof pino {
  return (createRequire(import.meta.url)("pino") as { readonly pino: typeof pino }).pino;
}

class PinoLogger implements HostLogger {
  readonly #root: pino.Logger<"panic">;
  readonly #pino: pino.Logger<"panic">;
  readonly #outputs: Outputs;

  constructor(root: pino.Logger<"panic">, caller: string, outputs: Outputs) {
    this.#root = root;
    this.#pino = root.child({ caller });
    this.#outputs = outputs;
  }

  get isOnStderr(): boolean {
    return this.#outputs.isOnStderr;
  }

  get outputProblem(): string | undefined {
    return this.#outputs.problem();
  }

  open(): Promise<string[]> {
    return this.#outputs.open();
  }

  debug(message: string, fields?: LogFields): void {
    if (this.isEnabled("debug")) this.#pino.debug({ msg: message, ...fields });
  }

  info(message: string, fields?: LogFields): void {
    if (this.isEnabled("info")) this.#pino.info({ msg: message, ...fields });
  }

  warn(message: string, fields?: LogFields): void {
    if (this.isEnabled("warn")) this.#pino.warn({ msg: message, ...fields });
  }

  error(message: string, fields?: LogFields): void {
    if (this.isEnabled("error")) this.#pino.error({ msg: message, ...fields });
  }

  fatal(message: string, fields?: LogFields): void {
    if (this.isEnabled("fatal")) this.#pino.fatal({ msg: message, ...fields });
  }

  isEnabled(level: LogLevel): boolean {
    return !this.#outputs.hasEnded && this.#pino.isLevelEnabled(level);
  }

  child(caller: string): Logger {
    return new PinoLogger(this.#root, caller, this.#outputs);
  }

  flush(): Promise<void> {
    return this.#outputs.flush();
  }

  end(): Promise<void> {
    this.#outputs.hasEnded = true;
    return this.flush();
  }
}

/** Creates the logger. Its files are opened by `open`, or when the first line is written. */
export function openLog(options: LogOptions): HostLogger {
  const outputs = [...new Set(options.outputs)].map((name) =>
    openOutput(name, options.rotation, (error) =>
      logger.error("log rotation failed", { error: error.message }),
    ),
  );
  const format = options.format === "console" ? consoleLine : (line: string): string => line;
  const write = (line: string): void => {
    const text = format(line);
    for (const output of outputs) output.writer.write(text);
  };
  const flush = async (): Promise<void> => {
    await Promise.all(outputs.map((output) => output.writer.flush(FLUSH_LIMIT_MS)));
  };
  const root = loadPino()<"panic">(
    {
      base: null,
      level: options.level,
      // Rename pino's unused message key, because this logger passes `msg` as an ordinary field.
      messageKey: "message",
      errorKey: "",
      serializers: { error: (value: unknown) => (value instanceof Error ? value.message : value) },
      customLevels: { panic: 55 },
      timestamp: () => `,"ts":"${microsecondStamp()}"`,
      formatters: { level: (label) => ({ level: label }) },
    },
    { write },
  );
  const logger: HostLogger = new PinoLogger(root, "server", {
    open: () => openFiles(outputs),
    problem: () => outputs.flatMap(problemOf).join("; ") || undefined,
    flush,
    hasEnded: false,
    isOnStderr: options.outputs.some(isStderr),
  });
  return logger;
}
