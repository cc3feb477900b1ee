/**
 * Takes one snapshot of the store and streams it to the backup location.
 *
 * A plain file in a directory is read back and compared with the running store (snapshot-file.ts).
 * Other files cannot be read back without a download, a local copy or a key. Their rows are checked
 * against their checksums as they are read, and the ObjectStore checks that the bytes arrive.
 */
import { assert, closing } from "#base";
import { requestOf, workingBytesOn } from "#datadir";
import { DiskTooFull, type Timer } from "#io";
import type { Lineage, LineageRecorder } from "#lineage";
import type { SnapshotSource } from "#peer-api";
import type { PacedTask } from "#scheduler";
import { BackupStopped, MemberQuarantined } from "../errors.ts";
import { COLLECT_BYTES, STALLED_MS } from "../limits.ts";
import type { DirectoryStore } from "../location/directory-store.ts";
import { writeLineageFile } from "../location/lineage-files.ts";
import { pathIn } from "../location/location.ts";
import { isPlain, nameSnapshotFile, type SnapshotFileName } from "../format/names.ts";
import type { OwnDirectory } from "../timelines/own-directory.ts";
import {
  checkSnapshotFile,
  type CheckSnapshotOptions,
  withChecksum,
} from "../format/snapshot-file.ts";
import type { BackupParts, BackupSource } from "../types.ts";

/**
 * For rate limiting, each step of HashKV is treated as reading this many bytes. A step actually
 * reads at most 500 records or 1 MiB.
 */
const HASH_STEP_BYTES = 256 * 1024;
const SPACE_CHECK_BYTES = 4 * 1024 * 1024;

export interface Uploaded {
  readonly file: SnapshotFileName;
  /** The stored size. */
  readonly bytes: number;
  /** Whether the file was read back and compared with the running store. */
  readonly isVerified: boolean;
}

type Parts = Omit<BackupParts, "settings" | "logger" | "entropy">;

export class SnapshotUploader {
  readonly #parts: Parts;
  #isStopped = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Makes the upload in progress, and later ones, reject with BackupStopped. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Takes and uploads one snapshot. If it rejects, no snapshot file has been stored. */
  async upload(own: Pick<OwnDirectory, "require" | "claim">, directory: string): Promise<Uploaded> {
    const { source, location, digests, clock } = this.#parts;
    const { local, store, encoding } = location;
    this.#refuseQuarantined();
    const { revision: revisionBefore, applied: before } = source.position;
    const recorder = source.lineageRecorder.copy();
    const { snapshot, applied, revision } = await source.maintenance.openBboltSnapshot();
    // Date the file after opening the snapshot, so that it holds no write later than its date.
    const timeMs = clock.wallMs();
    const file = nameSnapshotFile({ timeMs, revision, index: applied.index }, encoding);
    const path = pathIn(directory, file.name);
    const isVerified = local !== undefined && isPlain(encoding);
    const sent = { bytes: 0 };
    // Recheck the directory while streaming: a copy of the cluster may start writing to it at any
    // time during a long upload.
    async function* owned(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
      const lineage = await lineageAt(source, recorder, before.index, applied.index);
      let checkAt = 0;
      let written = 0;
      for await (const chunk of chunks) {
        own.require(directory);
        if (local !== undefined && written >= checkAt) {
          checkAt = written + SPACE_CHECK_BYTES;
          const size = { written, total: snapshot.sizeBytes, isExact: isVerified };
          await requireSpace(local, size);
        }
        written += chunk.length;
        yield chunk;
      }
      await own.claim(directory, path, applied.index);
      if (lineage !== undefined)
        await writeLineageFile(store, directory, file, lineage, sent.bytes);
    }
    const watchdog = this.#watch(snapshot);
    // Start hashing now: by the time the file is verified, the revision may be compacted.
    const hashing = isVerified ? this.#hash(revisionBefore) : undefined;
    try {
      if (local !== undefined && hashing !== undefined) {
        const chunks = this.#counted(
          this.#paced(watchdog.guard(withChecksum(snapshot.read(0), digests.sha256()))),
          sent,
        );
        await local.writeVerified(path, owned(chunks), async (written) =>
          this.#verify({ path: written, applied, revision, wanted: await hashing }),
        );
      } else {
        const encoded = location.encode(this.#paced(watchdog.guard(snapshot.read(0))), true);
        await store.write(
          path,
          owned(this.#counted(encoded, sent)),
          snapshot.sizeBytes,
          watchdog.progressed,
        );
      }
    } catch (error) {
      throw this.#isStopped ? new BackupStopped() : error;
    } finally {
      watchdog.end();
      await hashing;
    }
    return { file, bytes: sent.bytes, isVerified };
  }

  #hash(revision: number): Promise<CheckSnapshotOptions["wanted"]> {
    const { source, pacer, clock } = this.#parts;
    const task = pacer.begin();
    let stepStartMs = clock.monotonicMs();
    const rest = async (): Promise<void> => {
      await this.#rest(task, HASH_STEP_BYTES, clock.monotonicMs() - stepStartMs);
      stepStartMs = clock.monotonicMs();
    };
    return source.maintenance.hashKv(revision, rest).catch((error: Error) => error);
  }

  async #verify(options: Omit<CheckSnapshotOptions, "reader">): Promise<void> {
    const task = this.#parts.pacer.begin();
    const reader = await this.#parts.openReader(options.path, (bytes) => this.#rest(task, bytes));
    await closing(reader, () => checkSnapshotFile({ ...options, reader }));
    this.#refuseQuarantined();
  }

  async *#paced(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    const task = this.#parts.pacer.begin();
    for await (const chunk of chunks) {
      // Read the length first: the consumer may transfer the chunk to another thread, which empties
      // it.
      const { length } = chunk;
      yield chunk;
      await this.#rest(task, length);
    }
  }

  async #rest(task: Pick<PacedTask, "rest">, bytes: number, blockedMs = 0): Promise<void> {
    if (!this.#isStopped) await task.rest({ bytes, blockedMs });
    if (this.#isStopped) throw new BackupStopped();
  }

  /** Counts the stored bytes, and aborts the file if the member is stopping or quarantined. */
  async *#counted(
    chunks: AsyncIterable<Uint8Array>,
    sent: { bytes: number },
  ): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      sent.bytes += chunk.length;
      yield chunk;
    }
    if (this.#isStopped) throw new BackupStopped();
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
    const progressed = (): void => {
      timer.cancel();
      if (isOpen) timer = wait();
    };
    const proceed = (): void => {
      if (!isOpen) throw new Error(`writes to the backup location stalled for ${STALLED_MS} ms`);
      progressed();
    };
    async function* guard(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
      proceed();
      let bytes = 0;
      for await (const chunk of chunks) {
        bytes += chunk.length;
        yield chunk;
        proceed();
      }
      // The checksum cannot detect a truncated snapshot, because it is computed from these chunks.
      assert(bytes >= snapshot.sizeBytes, "a snapshot must be read to its end", bytes);
      end();
    }
    return { guard, progressed, end };
  }
}

/**
 * Stops a snapshot before it fills the disk, which may be the member's own. Of a compressed file,
 * only the largest possible size is known.
 */
async function requireSpace(
  local: DirectoryStore,
  { written, total, isExact }: { written: number; total: number; isExact: boolean },
): Promise<void> {
  const path = local.describe("");
  const { freeBytes, totalBytes } = await local.disk.space(path);
  const spareBytes = workingBytesOn(totalBytes);
  if (freeBytes - spareBytes >= (isExact ? total - written : 0)) return;
  throw new DiskTooFull(path, total + spareBytes, freeBytes + written);
}

/** Advances `recorder` over the entries that were applied while a snapshot was being opened. */
async function lineageAt(
  { appliedLog }: BackupSource,
  recorder: LineageRecorder,
  recorded: number,
  wanted: number,
): Promise<Lineage | undefined> {
  let index = recorded;
  while (index < wanted) {
    const entries = await appliedLog.read(index + 1, wanted + 1, COLLECT_BYTES);
    if (entries === "released") return undefined;
    assert(entries.length > 0, "the log must have its applied entries", index);
    for (const entry of entries) recorder.record(entry.index, entry.term, requestOf(entry));
    index += entries.length;
  }
  return index === wanted ? recorder.current : undefined;
}
