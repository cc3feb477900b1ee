/**
 * Provides a temporary directory for a command. It may hold decrypted data, so it is also removed
 * if the process exits early or is interrupted by a signal.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { CliError } from "#cli";
import { explainFileError } from "#host";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export interface ScratchPlace {
  readonly parent: string;
  /** The command's name, which becomes part of the temporary directory's name. */
  readonly name: string;
  /** Advice for error messages on how to choose another parent directory. */
  readonly remedy: string;
}

export async function withScratch<T>(
  { parent, name, remedy }: ScratchPlace,
  use: (path: string) => Promise<T>,
): Promise<T> {
  let path: string | undefined;
  const cleanUp = (): void => {
    if (path !== undefined) rmSync(path, { recursive: true, force: true, maxRetries: 3 });
    for (const signal of SIGNALS) process.off(signal, interrupt);
    process.off("exit", cleanUp);
  };
  const interrupt = (signal: NodeJS.Signals): void => {
    cleanUp();
    process.kill(process.pid, signal);
  };
  for (const signal of SIGNALS) process.on(signal, interrupt);
  process.on("exit", cleanUp);
  try {
    path = mkdtempSync(join(parent, `holdfast-${name}-`));
  } catch (error) {
    cleanUp();
    const { code } = error as NodeJS.ErrnoException;
    throw new CliError(`cannot create a directory in ${parent} (${code}); ${remedy}`);
  }
  try {
    return await use(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
    throw new CliError(`${explainFileError(error, parent).message}; or ${remedy}`);
  } finally {
    cleanUp();
  }
}
