/**
 * Finishes a conversion, recovery or move that crashed partway through renaming files. Every
 * process does this before it reads a data directory.
 */
import { type DataPlace, finishJournal, type Journal, readJournal } from "./journal.ts";
import { finishOldConversion, finishOldMove, finishOldRecovery } from "./migrations/renames.ts";

/**
 * Finishes any interrupted renames, and returns the kind of operation that they belonged to. The
 * caller must hold the directory's lock. Throws DataDirectoryError.
 */
export async function finishInterrupted(place: DataPlace): Promise<Journal["kind"] | undefined> {
  let finished: Journal["kind"] | undefined;
  for (const finish of [finishOldConversion, finishJournal, finishOldRecovery, finishOldMove]) {
    finished = (await finish(place)) ?? finished;
  }
  return finished;
}

/** Whether a recovery was begun and not finished. Changes nothing on disk. */
export async function isRecoveryInterrupted(place: DataPlace): Promise<boolean> {
  if (await place.disk.exists(place.paths.oldRecovery)) return true;
  return (await readJournal(place))?.kind === "recovery";
}
