/**
 * The worker thread that reads a snapshot file for snapshot-reader-client.ts. It reports its
 * progress and waits for the main thread, which can thereby limit the read rate.
 */
import { createHash } from "node:crypto";
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { workerData } from "node:worker_threads";
import { closing } from "#base";
import type { ReadableFile } from "#io";
import { noteProgress, type ServedCall, serveCalls } from "#thread";
import { FileSnapshotReader } from "./snapshot-reader.ts";

/** The thread reports its progress after this many bytes, which lets the caller throttle it. */
const STEP_BYTES = 1024 * 1024;

class PacedFile implements ReadableFile {
  readonly path = (workerData as { readonly path: string }).path;
  readonly #descriptor = openSync(this.path, "r");
  readonly #call: ServedCall;
  #unpacedBytes = 0;

  constructor(call: ServedCall) {
    this.#call = call;
  }

  async read(into: Uint8Array, offset: number): Promise<number> {
    let filled = 0;
    while (filled < into.length) {
      const left = into.length - filled;
      const count = readSync(this.#descriptor, into, filled, left, offset + filled);
      if (count === 0) break;
      filled += count;
      noteProgress();
    }
    this.#unpacedBytes += filled;
    if (this.#unpacedBytes >= STEP_BYTES) {
      const bytes = this.#unpacedBytes;
      this.#unpacedBytes = 0;
      await this.#call.send(bytes);
    }
    return filled;
  }

  size(): Promise<number> {
    return Promise.resolve(fstatSync(this.#descriptor).size);
  }

  close(): Promise<void> {
    closeSync(this.#descriptor);
    return Promise.resolve();
  }
}

function open(call: ServedCall): FileSnapshotReader {
  return new FileSnapshotReader(new PacedFile(call), createHash("sha256"));
}

const methods = {
  facts: (_: undefined, call: ServedCall) => closing(open(call), (reader) => reader.facts()),
  hash: ([revision, compactRevision]: [number, number], call: ServedCall) =>
    closing(open(call), (reader) => reader.hash(revision, compactRevision)),
};
export type ReaderMethods = typeof methods;
serveCalls(methods);
