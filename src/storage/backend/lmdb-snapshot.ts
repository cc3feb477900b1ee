/**
 * A snapshot of an LMDB store, built by a worker thread (lmdb-snapshot-thread.ts). The main thread
 * only forwards the chunks.
 */
import { Worker } from "node:worker_threads";
import {
  backendError,
  BackendFailed,
  CorruptRecord,
  DamagedTable,
  errorCodeName,
} from "./errors.ts";
import type {
  SnapshotReply,
  SnapshotRequest,
  SnapshotThreadOptions,
  ThreadFault,
} from "./lmdb-snapshot-thread.ts";
import type { BboltSnapshot, AppliedPoint } from "./types.ts";

/** Chunks requested ahead, so that the worker builds one while another is sent. */
const CHUNKS_AHEAD = 3;

interface Reading {
  chunk(bytes: Buffer | undefined): void;
  fail(error: Error): void;
}

/**
 * Starts the worker. `viewed` resolves once its read transaction is open (the file may then be
 * replaced), and `snapshot` once the size is known. A failure rejects whichever is still pending.
 */
export function startSnapshot(path: string): StartedSnapshot {
  return new SnapshotThread(path);
}

export interface StartedSnapshot {
  readonly viewed: Promise<void>;
  readonly snapshot: Promise<BboltSnapshot>;
  /** Settles when the thread is gone; never rejects. */
  readonly ended: Promise<void>;
  close(): void;
}

class SnapshotThread implements BboltSnapshot, StartedSnapshot {
  applied: AppliedPoint = { index: 0, term: 0 };
  revision = 0;
  sizeBytes = 0;
  readonly viewed: Promise<void>;
  readonly snapshot: Promise<BboltSnapshot>;
  readonly ended: Promise<void>;
  readonly #path: string;
  readonly #worker: Worker;
  readonly #readings = new Map<number, Reading>();
  #lastReading = 0;
  #failure: Error | undefined;
  #isClosed = false;
  #settle: {
    viewed(): void;
    planned(): void;
    fail(error: Error): void;
  };

  constructor(path: string) {
    this.#path = path;
    const viewed = Promise.withResolvers<void>();
    const snapshot = Promise.withResolvers<BboltSnapshot>();
    this.viewed = viewed.promise;
    this.snapshot = snapshot.promise;
    // A caller may await only one of these promises; the other must not be an unhandled rejection.
    viewed.promise.catch(() => undefined);
    snapshot.promise.catch(() => undefined);
    this.#settle = {
      viewed: viewed.resolve,
      planned: () => snapshot.resolve(this),
      fail: (error) => {
        viewed.reject(error);
        snapshot.reject(error);
      },
    };
    const suffix = import.meta.url.endsWith(".ts") ? "ts" : "js";
    const workerData: SnapshotThreadOptions = { path };
    this.#worker = new Worker(new URL(`./lmdb-snapshot-thread.${suffix}`, import.meta.url), {
      workerData,
      resourceLimits: { maxYoungGenerationSizeMb: 8, maxOldGenerationSizeMb: 64 },
    });
    this.#worker.on("message", (reply: SnapshotReply) => this.#take(reply));
    this.#worker.on("error", (error) => this.#fail(errorOf(error as ThreadFault, path)));
    const ended = Promise.withResolvers<void>();
    this.ended = ended.promise;
    this.#worker.on("exit", () => {
      this.#fail(new BackendFailed("the snapshot thread exited unexpectedly", "UNKNOWN"));
      ended.resolve();
    });
  }

  async *read(offset: number): AsyncGenerator<Buffer, void, void> {
    if (this.#failure !== undefined) throw this.#failure;
    const reading = this.#lastReading + 1;
    this.#lastReading = reading;
    const arrived: (Buffer | undefined)[] = [];
    let failure: Error | undefined;
    let wake = (): void => {};
    this.#readings.set(reading, {
      chunk: (bytes) => {
        arrived.push(bytes);
        wake();
      },
      fail: (error) => {
        failure = error;
        wake();
      },
    });
    this.#worker.ref();
    try {
      for (let ahead = 0; ahead < CHUNKS_AHEAD; ahead += 1) this.#ask(reading, offset);
      for (;;) {
        if (arrived.length === 0) {
          if (failure !== undefined) throw failure;
          await new Promise<void>((resolve) => {
            wake = resolve;
          });
          continue;
        }
        const bytes = arrived.shift();
        if (bytes === undefined) return;
        this.#ask(reading, offset);
        yield bytes;
      }
    } finally {
      this.#readings.delete(reading);
      if (this.#readings.size === 0) this.#worker.unref();
      if (this.#failure === undefined) this.#send({ kind: "end", reading });
    }
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    // Keep the process alive until the worker exits, so that `ended` resolves.
    this.#worker.ref();
    if (this.#failure === undefined) this.#send({ kind: "close" });
    this.#fail(new BackendFailed("the snapshot is closed", "CLOSED"));
  }

  #ask(reading: number, offset: number): void {
    this.#send({ kind: "next", reading, offset });
  }

  #send(request: SnapshotRequest): void {
    this.#worker.postMessage(request);
  }

  #take(reply: SnapshotReply): void {
    switch (reply.kind) {
      case "viewed":
        this.applied = reply.applied;
        this.#settle.viewed();
        return;
      case "planned":
        this.revision = reply.revision;
        this.sizeBytes = reply.sizeBytes;
        // An idle snapshot must not keep the process alive.
        this.#worker.unref();
        this.#settle.planned();
        return;
      case "chunk": {
        const { bytes } = reply;
        const chunk =
          bytes === undefined
            ? undefined
            : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
        this.#readings.get(reply.reading)?.chunk(chunk);
        return;
      }
      case "failed": {
        const error = errorOf(reply.fault, this.#path);
        if (reply.reading !== undefined) {
          this.#readings.get(reply.reading)?.fail(error);
          return;
        }
        this.#fail(error);
        this.#send({ kind: "close" });
      }
    }
  }

  #fail(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#settle.fail(error);
    for (const reading of this.#readings.values()) reading.fail(error);
  }
}

function errorOf(fault: ThreadFault, path: string): Error {
  const { name, message, table, key, found, wanted } = fault;
  if (name === "CorruptRecord" && table !== undefined && key !== undefined) {
    return new CorruptRecord(table, Buffer.from(key), found ?? 0, wanted ?? 0, path);
  }
  if (name === "DamagedTable" && table !== undefined) {
    return new DamagedTable(table, message.replace(/^damaged table "\w+": /, ""));
  }
  return backendError(`cannot create a snapshot of ${path}: ${message}`, errorCodeName(fault.code));
}
