/** The output streams, which are all that the simplest programs need from their process. */
export interface CliOutput {
  stdout(text: string): void;
  stderr(text: string): void;
  readonly env?: Readonly<Record<string, string | undefined>>;
}

/**
 * A command's access to its process, injected so that tests can run commands in-process. Reading
 * stdin and handling signals start only when a command asks.
 */
export interface CliIo extends CliOutput {
  stdout(data: string | Uint8Array): void;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Whether stdout is a terminal, and its size now. */
  readonly isTerminal: boolean;
  readonly columns: number;
  readonly rows: number;
  /** Whether stdin is a terminal, so that a person can answer a question. */
  readonly isInteractive?: boolean;
  /**
   * Reads all of stdin as raw bytes, which `userText` can decode. Rejects if the read fails, or as
   * soon as there are more than `bytesMax`, by default 16 MiB.
   */
  readStdin(bytesMax?: number): Promise<Buffer>;
  /** The lines of stdin, decoded by `userLines`. */
  stdinLines(): AsyncIterable<string>;
  /** Reads one line of stdin, with its "\n", and leaves the rest unread. "" at the end of input. */
  readLine(): string;
  /** Prompts for a password at the terminal, without echoing it. */
  readPassword(prompt: string): Promise<string>;
  /**
   * Passes keystrokes to `take` without echo, until the returned function is called. Ctrl-C arrives
   * as a character too. Undefined if stdin is not a terminal.
   */
  onTyped(take: (text: string) => void): (() => void) | undefined;
  /** Runs `handle` at each SIGINT and SIGTERM until the returned function is called. */
  onInterrupt(handle: (signal: "SIGINT" | "SIGTERM") => void): () => void;
  /** Whether the command has this process to itself, and may take other signals and orphans. */
  readonly ownsProcess?: boolean;
  /**
   * Starts a child process, with `env` added to this process's environment. The child shares this
   * process's stdout and stderr, and has no stdin.
   */
  start(words: readonly string[], env: Readonly<Record<string, string>>): Child;
}

/** A child process. */
export interface Child {
  /** Undefined if it could not be started. */
  readonly pid?: number | undefined;
  /** Resolves with the exit status. Never rejects. */
  readonly ended: Promise<ChildEnd>;
  kill(signal: "SIGTERM" | "SIGKILL"): void;
}

export interface ChildEnd {
  readonly exitCode: number;
  readonly isSignaled?: true;
  /**
   * How the child failed, in Go's words: `exit status 1`, `signal: killed`. Undefined on success.
   */
  readonly error: string | undefined;
}
