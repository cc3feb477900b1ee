/** Takes one snapshot of the store, writes it to the backup location and verifies it. */
import type { SnapshotSource, Timer } from "#io";
import { BackupStopped, MemberQuarantined } from "./errors.ts";
import { REST_MS, STALLED_MS, WORK_MS } from "./limits.ts";
import { pathIn } from "./location.ts";
import { nameSnapshotFile, type SnapshotFileName } from "./names.ts";
import { Pace } from "./pace.ts";
import { checkSnapshotFile, withChecksum } from "./snapshot-file.ts";
import type { BackupParts } from "./types.ts";

export class SnapshotUploader {
  readonly #parts: BackupParts;
  readonly #pace: Pace;
  #lastPauseMs = 0;
  #isStopped = false;

  constructor(parts: BackupParts) {
    this.#parts = parts;
    this.#pace = new Pace(parts);
  }

  /** Makes the upload in progress, and later ones, reject with BackupStopped. */
  stop(): void {
    this.#isStopped = true;
    this.#pace.stop();
  }

  /** Resolves with the new file and its stored size. If it rejects, no file has appeared. */
  async upload(directory: string): Promise<{ file: SnapshotFileName; bytes: number }> {
    const { source, location, digests, clock } = this.#parts;
    this.#refuseQuarantined();
    const { revision: revisionBefore } = source.position;
    const { snapshot, applied, revision } = await source.maintenance.openBboltSnapshot();
    // Date the file after opening the snapshot, so that it holds no write later than its date.
    const file = nameSnapshotFile({ timeMs: clock.wallMs(), revision, index: applied.index });
    // Start hashing now: by the time the file is verified, the revision may be compacted.
    const hashing = source.maintenance
      .hashKv(revisionBefore, () => this.#throttleHashing())
      .catch((error: Error) => error);
    const verify = async (path: string): Promise<void> => {
      const wanted = await hashing;
      const reader = await this.#parts.openReader(path);
      try {
        await checkSnapshotFile({ path, reader, applied, revision, wanted });
      } finally {
        await reader.close();
      }
      this.#refuseQuarantined();
    };
    const sent = { bytes: 0 };
    const chunks = this.#paced(withChecksum(snapshot, digests), sent);
    const path = pathIn(directory, file.name);
    const watchdog = this.#watch(snapshot);
    try {
      const guarded = watchdog.guard(chunks);
      await (location.local === undefined
        ? location.store.write(path, guarded, snapshot.sizeBytes)
        : location.local.write(path, guarded, snapshot.sizeBytes, verify));
    } finally {
      watchdog.end();
      await hashing;
    }
    return { file, bytes: sent.bytes };
  }

  async *#paced(
    chunks: AsyncIterable<Uint8Array>,
    sent: { bytes: number },
  ): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      sent.bytes += chunk.length;
      yield chunk;
      await this.#pace.spend(chunk.length);
    }
    this.#refuseQuarantined();
  }

  #refuseQuarantined(): void {
    if (this.#parts.source.isQuarantined) throw new MemberQuarantined();
  }

  /**
   * Closes `snapshot` when its last chunk is taken, or when writes stall for STALLED_MS. While a
   * snapshot is open the store cannot reuse pages, so it grows with every write.
   */
  #watch(snapshot: SnapshotSource) {
    let isOpen = true;
    const end = (): void => {
      timer.cancel();
      if (isOpen) snapshot.close();
      isOpen = false;
    };
    const wait = (): Timer => this.#parts.timers.after(STALLED_MS, end);
    let timer = wait();
    const proceed = (): void => {
      if (!isOpen) throw new Error(`writes to the backup location stalled for ${STALLED_MS} ms`);
      timer.cancel();
      timer = wait();
    };
    async function* guard(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
      proceed();
      for await (const chunk of chunks) {
        yield chunk;
        proceed();
      }
      end();
    }
    return { guard, end };
  }

  /**
   * Keeps HashKV from delaying client requests: yields to the event loop after each step, and
   * pauses for REST_MS after every WORK_MS of work.
   */
  #throttleHashing(): Promise<void> {
    if (this.#isStopped) return Promise.reject(new BackupStopped());
    const { clock, timers } = this.#parts;
    const { promise, resolve } = Promise.withResolvers<void>();
    if (clock.monotonicMs() - this.#lastPauseMs < WORK_MS) {
      timers.soon(resolve);
      return promise;
    }
    timers.after(REST_MS, () => {
      this.#lastPauseMs = clock.monotonicMs();
      resolve();
    });
    return promise;
  }
}
