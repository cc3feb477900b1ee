export type LogLevel = "debug" | "info" | "warn" | "error" | "panic" | "fatal";

/**
 * The fields of a log line. Values must be valid in JSON, so callers format bigint IDs as lowercase
 * hex.
 */
export type LogFields = Readonly<Record<string, unknown>>;

/** Logs one JSON line per call: level, ts, caller, msg and fields. Each module gets a `child`. */
export interface Logger {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  isEnabled(level: LogLevel): boolean;
  child(caller: string): Logger;
  /** Why a log output cannot be written or rotated. A broken log cannot report that itself. */
  readonly outputProblem?: string | undefined;
}

/** An output for whole lines, with a bounded buffer. It never blocks and never throws. */
export interface LineSink {
  /** Queues text that ends in a line feed. False if the buffer is full: the text is dropped. */
  write(lines: string): boolean;
  /** Why the last attempt to write failed; undefined if it succeeded. */
  readonly error: Error | undefined;
  /** Why the output's file is not rotated as it should be. Lines are still written. */
  readonly rotationError: Error | undefined;
  readonly pendingBytes: number;
  /** The total bytes of the complete lines written so far. */
  readonly writtenBytes: number;
  /** Writes what is queued, for at most `limitMs`. Resolves to the number of lines left over. */
  close(limitMs: number): Promise<number>;
}

export const SILENT_LOGGER: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  isEnabled: () => false,
  child: () => SILENT_LOGGER,
};
