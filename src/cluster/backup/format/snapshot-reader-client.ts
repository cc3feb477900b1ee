/**
 * Reads a newly written snapshot back to verify it. A large file is read in a worker thread
 * (snapshot-reader-worker.ts), so that the member's event loop is not blocked.
 */
import { createHash } from "node:crypto";
import { closing } from "#base";
import type { Disk } from "#io";
import { SupervisedThread } from "#thread";
import type { ReaderMethods } from "./snapshot-reader-worker.ts";
import {
  FileSnapshotReader,
  type SnapshotReader,
  type SnapshotSummary,
} from "./snapshot-reader.ts";

/** A file up to this size is read on the calling thread, to avoid starting a worker. */
const SMALL_BYTES = 128 * 1024;

/**
 * Opens a snapshot file for verification (`BackupParts.openReader`). `disk` must be the real file
 * system, because a worker thread opens a large file directly by its path.
 */
export async function openSnapshotReader(
  disk: Disk,
  path: string,
  rest: (bytes: number) => Promise<void>,
): Promise<SnapshotReader> {
  const bytes = await closing(disk.open(path, "read"), (file) => file.size());
  if (bytes > SMALL_BYTES) return new ThreadSnapshotReader(path, rest);
  return new FileSnapshotReader(await disk.open(path, "read"), createHash("sha256"));
}

export class ThreadSnapshotReader implements SnapshotReader {
  readonly #thread: SupervisedThread<ReaderMethods>;
  readonly #rest: (bytes: number) => Promise<void>;

  /**
   * The thread awaits `rest` between reads, which lets the caller throttle it. If `rest` rejects,
   * so does the call in progress.
   */
  constructor(path: string, rest: (bytes: number) => Promise<void>) {
    this.#rest = rest;
    this.#thread = new SupervisedThread({
      feature: "backup reader",
      entry: ["snapshot-reader-worker", import.meta.url],
      workerData: () => ({ path }),
    });
  }

  facts(): Promise<SnapshotSummary> {
    return this.#thread.call("facts", undefined, { onItem: this.#rest });
  }

  hash(revision: number, compactRevision: number): Promise<number> {
    return this.#thread.call("hash", [revision, compactRevision], { onItem: this.#rest });
  }

  close(): Promise<void> {
    // Do not wait for the thread to exit: it may be stuck reading from a hung file system.
    void this.#thread.close();
    return Promise.resolve();
  }
}
