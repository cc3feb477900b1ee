/**
 * Takes a snapshot of an LMDB store. A worker thread builds it (lmdb-snapshot-thread.ts), and the
 * main thread only forwards the chunks. For a small store, the main thread builds the snapshot
 * itself, to avoid the cost of starting a thread.
 */
import { fstatSync } from "node:fs";
import { setImmediate as yieldNow } from "node:timers/promises";
import { SupervisedThread, ThreadLost } from "#thread";
import { backendError, BackendFailed, corruptionOf, errorCodeName } from "./errors.ts";
import { SnapshotBuilder } from "./lmdb-snapshot-builder.ts";
import type { SnapshotMethods } from "./lmdb-snapshot-thread.ts";
import type { OpenFile } from "./open-file.ts";
import type { BboltSnapshot, SnapshotContent } from "./types.ts";

/** If the store file is at most this large, the main thread builds the snapshot in memory. */
const SMALL_BYTES = 512 * 1024;

export interface StartedSnapshot {
  /** Resolves once the read transaction is open. The file may then be replaced. */
  readonly viewed: Promise<void>;
  /** Resolves with the snapshot once its size has been computed. */
  readonly snapshot: Promise<BboltSnapshot>;
  /** Settles when the file is no longer used; never rejects. */
  readonly ended: Promise<void>;
  close(): void;
}

/** A SnapshotBuilder that runs on either the main thread or a worker thread. */
interface Source {
  readonly viewed: Promise<void>;
  plan(): Promise<Pick<BboltSnapshot, "applied" | "sizeBytes" | "revision">>;
  read(offset: number): AsyncIterable<Uint8Array>;
  close(): Promise<void>;
}

/** Starts building a bbolt snapshot. The caller must keep `file` open until it has ended. */
export function startSnapshot(file: OpenFile, content: SnapshotContent): StartedSnapshot {
  const ended = Promise.withResolvers<void>();
  // A compressed store never counts as small, because its rows can expand to any size.
  const isSmall = !file.isCompressed && fstatSync(file.descriptor).size <= SMALL_BYTES;
  const source = isSmall ? inMemory(file, content) : onThread(file.path, content);
  let closed: BackendFailed | undefined;
  const close = (): void => {
    if (closed === undefined) ended.resolve(source.close());
    closed ??= new BackendFailed("the snapshot is closed", "CLOSED");
  };
  async function* buffersFrom(offset: number): AsyncGenerator<Buffer, void, void> {
    if (closed !== undefined) throw closed;
    try {
      for await (const { buffer, byteOffset, length } of source.read(offset)) {
        yield Buffer.from(buffer, byteOffset, length);
      }
    } catch (error) {
      throw closed ?? errorOf(error, file.path);
    }
  }
  const open = async (): Promise<BboltSnapshot> => {
    try {
      await source.viewed;
      const { applied, sizeBytes, revision } = await source.plan();
      return { applied, sizeBytes, revision, read: buffersFrom, close };
    } catch (error) {
      const failure = closed ?? errorOf(error, file.path);
      close();
      throw failure;
    }
  };
  return { viewed: source.viewed, snapshot: open(), ended: ended.promise, close };
}

function onThread(path: string, content: SnapshotContent): Source {
  const thread = new SupervisedThread<SnapshotMethods>({
    feature: "snapshot",
    entry: ["lmdb-snapshot-thread", import.meta.url],
    workerData: () => ({ path, content }),
    heapMb: 64,
    youngMb: 8,
    cleansUp: true,
    holdsLocks: true,
  });
  return {
    viewed: thread.call("open", undefined),
    plan: () => thread.call("plan", undefined),
    read: (offset) => thread.stream("read", offset),
    close: () => thread.close(),
  };
}

function inMemory(file: OpenFile, content: SnapshotContent): Source {
  const { environment, descriptor, path } = file;
  let builder: SnapshotBuilder;
  try {
    builder = new SnapshotBuilder(environment, descriptor, content);
  } catch (error) {
    throw errorOf(error, path);
  }
  const chunks: Buffer[] = [];
  const run = async <T>(steps: Generator<Buffer | undefined, T>): Promise<T> => {
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      if (step.value === undefined) await yieldNow();
      else chunks.push(step.value);
    }
  };
  const cached = file.cache();
  const planned = cached.then(() => run(builder.plan()));
  const built = planned.then((plan) => run(builder.chunks(plan)));
  // Close the builder even if the build fails. `plan` and `read` report that failure.
  const ended = Promise.allSettled([built]).then(() => builder.close());
  return {
    viewed: Promise.resolve(),
    plan: () => planned,
    async *read(offset) {
      await built;
      // Yield a copy, because the caller takes ownership of each chunk.
      const bytes = Buffer.concat(chunks).subarray(offset);
      if (bytes.length > 0) yield bytes;
    },
    close: () => ended,
  };
}

function errorOf(error: unknown, path: string): Error {
  const fault = error instanceof ThreadLost && error.cause instanceof Error ? error.cause : error;
  const { message, code } = fault as BackendFailed;
  const what = `cannot create a snapshot of ${path}: ${message}`;
  return corruptionOf(fault, path) ?? backendError(what, errorCodeName(code));
}
