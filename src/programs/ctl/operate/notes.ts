/**
 * A local state file that lets `member replace` and `rolling-restart` resume after an interruption.
 * It records facts that the cluster stops reporting during the operation, such as a removed
 * member's name. Losing the file loses no cluster data.
 */
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { CliError, type CliIo, Exit, type Flags, type FlagSpec, textFlag } from "#cli";
import { replaceFile } from "#host/replace-file";
import { matches, type Schema } from "#schema";

export const STATE_FLAG: FlagSpec = textFlag(
  "state-file",
  "",
  "file that records the progress, for resuming (default: in ~/.local/state/holdfast)",
);

/** A state file that holds one value of type `T`, stored as JSON. */
export class Notes<T> {
  readonly path: string;
  readonly #schema: Schema<T>;

  constructor(path: string, schema: Schema<T>) {
    this.path = path;
    this.#schema = schema;
  }

  /** Returns undefined if the file does not exist. Throws CliError if it cannot be read. */
  read(): T | undefined {
    let value: unknown;
    try {
      value = JSON.parse(readFileSync(this.path, "utf8"));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw this.#failed("cannot be read", error as Error);
    }
    if (matches(this.#schema, value)) return value;
    throw this.#failed("is not a valid state file", new Error("delete it to start over"));
  }

  /** Replaces the file atomically. Throws CliError if it cannot be written. */
  write(value: T): void {
    try {
      mkdirSync(dirname(this.path), { recursive: true });
      replaceFile(this.path, `${JSON.stringify(value)}\n`, { mode: 0o666 });
    } catch (error) {
      throw this.#failed("cannot be written", error as Error);
    }
  }

  remove(): void {
    rmSync(this.path, { force: true });
  }

  #failed(what: string, { message }: Error): CliError {
    return new CliError(
      `${this.path} ${what}: ${message}; use --state-file to choose another`,
      Exit.IO,
    );
  }
}

/** The value of --state-file, or else the file `name` in the user's state directory. */
export function notesPath(io: CliIo, flags: Flags, name: string): string {
  const given = flags.text(STATE_FLAG.name);
  if (given !== "") return given;
  const home = io.env["XDG_STATE_HOME"] || join(io.env["HOME"] || homedir(), ".local", "state");
  return join(home, "holdfast", name);
}
