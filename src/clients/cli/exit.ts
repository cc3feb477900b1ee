/** How a command ends: etcdctl's exit codes, and the one error class that carries them. */

export const Exit = {
  SUCCESS: 0,
  ERROR: 1,
  /** The server is unreachable, or the connection broke. */
  BAD_CONNECTION: 2,
  /** The input of `txn` or `watch -i` cannot be parsed. */
  INVALID_INPUT: 3,
  /** A valid flag with an unsupported value. */
  BAD_FEATURE: 4,
  /** The command was interrupted, or the cluster is unhealthy. */
  INTERRUPTED: 5,
  IO: 6,
  /** `undo` finished, but left some keys as they are. */
  PARTIAL: 7,
  BAD_ARGS: 128,
} as const;

/** The exit code that a shell reports for a program killed by the signal. */
export function exitCodeOfSignal(signal: "SIGINT" | "SIGTERM"): number {
  return signal === "SIGINT" ? 130 : 143;
}

/**
 * Ends the command with `Error: <message>` on stderr and an exit code. `cause` is the underlying
 * error from the client library, if any.
 */
export class CliError extends Error {
  readonly exitCode: number;

  constructor(message: string, exitCode: number = Exit.ERROR, cause?: unknown) {
    super(message, { cause });
    this.name = "CliError";
    this.exitCode = exitCode;
  }
}

/** Ends the command with an exit code and no further message. */
export class CliExit extends CliError {
  constructor(exitCode: number) {
    super("", exitCode);
    this.name = "CliExit";
  }
}

export function badArgs(message: string): CliError {
  return new CliError(message, Exit.BAD_ARGS);
}
