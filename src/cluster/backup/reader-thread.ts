/** The worker thread of thread-reader.ts. Reads a snapshot file at the main thread's pace. */
import { createHash } from "node:crypto";
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { errorText } from "#base";
import type { ReadableFile } from "#io";
import { FileSnapshotReader, type SnapshotSummary } from "./snapshot-reader.ts";

/** The thread asks for a rest after reading this much. */
const STEP_BYTES = 1024 * 1024;

export type ReaderRequest =
  /** The answer to "rest". */
  | { readonly kind: "resume" }
  | { readonly kind: "facts" }
  | { readonly kind: "hash"; readonly revision: number; readonly compactRevision: number };

export type ReaderReply =
  | { readonly kind: "rest"; readonly bytes: number }
  | { readonly kind: "facts"; readonly facts: SnapshotSummary }
  | { readonly kind: "hash"; readonly hash: number }
  | { readonly kind: "failed"; readonly message: string };

const port = parentPort as MessagePort;
const { path } = workerData as { readonly path: string };

/** Reads that wait for "resume", oldest first. */
const resting: (() => void)[] = [];

class PacedFile implements ReadableFile {
  readonly path = path;
  readonly #descriptor = openSync(path, "r");
  #unpacedBytes = 0;

  async read(into: Uint8Array, offset: number): Promise<number> {
    let filled = 0;
    while (filled < into.length) {
      const left = into.length - filled;
      const count = readSync(this.#descriptor, into, filled, left, offset + filled);
      if (count === 0) break;
      filled += count;
    }
    this.#unpacedBytes += filled;
    if (this.#unpacedBytes >= STEP_BYTES) {
      port.postMessage({ kind: "rest", bytes: this.#unpacedBytes } satisfies ReaderReply);
      this.#unpacedBytes = 0;
      await new Promise<void>((resolve) => resting.push(resolve));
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

const reader = new FileSnapshotReader(new PacedFile(), createHash("sha256"));

async function answer(request: Exclude<ReaderRequest, { kind: "resume" }>): Promise<ReaderReply> {
  try {
    if (request.kind === "facts") return { kind: "facts", facts: await reader.facts() };
    const { revision, compactRevision } = request;
    return { kind: "hash", hash: await reader.hash(revision, compactRevision) };
  } catch (error) {
    return { kind: "failed", message: errorText(error) };
  }
}

port.on("message", (request: ReaderRequest) => {
  if (request.kind === "resume") resting.shift()?.();
  else void answer(request).then((reply) => port.postMessage(reply));
});
