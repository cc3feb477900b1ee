/**
 * Saves the watermarks that reveal a disk rollback: the highest term, vote and log index that a
 * member is known to have reached. The peers' watermarks are kept in the data directory. This
 * member's own watermark is kept in a witness file on another volume.
 */
import { errorText } from "#base";
import { writeWatermarks } from "#datadir";
import type { RollbackDetector, RollbackDetectorView } from "#integrity";
import type { Disk, Logger } from "#io";
import type { BootEpoch, Watermark } from "#wire";
import { WATERMARKS_SAVE_MS } from "../common/limits.ts";

const WITNESS_HUNG_MS = 10_000;

interface FileOptions {
  readonly path: string;
  readonly disk: Disk;
  readonly logger: Logger;
}

export interface PeerWatermarkFileOptions extends FileOptions {
  readonly detector: Pick<RollbackDetector, "watermarks" | "forgetRemoved">;
  readonly nowMs: number;
}

/** Persists the highest terms, votes and log indexes that this member has seen from its peers. */
export class PeerWatermarkFile {
  readonly #options: PeerWatermarkFileOptions;
  #saving: Promise<boolean> = Promise.resolve(true);
  #nowMs: number;
  #savedAtMs: number;
  #isClosed = false;

  constructor(options: PeerWatermarkFileOptions) {
    this.#options = options;
    this.#nowMs = options.nowMs;
    this.#savedAtMs = options.nowMs;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    const isDue = nowMs - this.#savedAtMs >= WATERMARKS_SAVE_MS;
    if (isDue && this.#options.detector.watermarks.isDirty) void this.save();
  }

  /** Saves the current watermarks, and resolves to whether they are durable. Never rejects. */
  save(): Promise<boolean> {
    this.#saving = this.#saving.then(() => this.#write());
    return this.#saving;
  }

  async #write(): Promise<boolean> {
    const { detector, disk, path, logger } = this.#options;
    const { watermarks } = detector;
    if (!watermarks.isDirty || this.#isClosed) return !this.#isClosed;
    detector.forgetRemoved();
    watermarks.isDirty = false;
    this.#savedAtMs = this.#nowMs;
    try {
      await writeWatermarks(disk, path, watermarks.all());
      return true;
    } catch (error) {
      watermarks.isDirty = true;
      logger.warn("cannot write the peer watermark file", { error: errorText(error) });
      return false;
    }
  }

  async close(): Promise<void> {
    await this.save();
    this.#isClosed = true;
    await this.#saving;
  }
}

export interface WitnessFileOptions extends FileOptions {
  readonly id: bigint;
  readonly bootEpoch: BootEpoch;
  readonly view: () => RollbackDetectorView;
}

/** Records this member's term, vote and log index on another volume, once they are durable. */
export class WitnessFile {
  readonly #options: WitnessFileOptions;
  #written: Watermark | undefined;
  #writtenAtMs = Number.NEGATIVE_INFINITY;
  #isWriting = false;
  #failure: string | undefined;

  constructor(options: WitnessFileOptions) {
    this.#options = options;
  }

  /** Describes a failed or hanging write of the witness file; undefined if there is none. */
  problem(nowMs: number): string | undefined {
    if (!this.#isWriting || nowMs - this.#writtenAtMs < WITNESS_HUNG_MS) return this.#failure;
    return `a write to ${this.#options.path} has not completed in ${WITNESS_HUNG_MS / 1000} s`;
  }

  /** Updates the witness file when due. `isDurable` is whether the term and vote are on disk. */
  tick(nowMs: number, isDurable: boolean): void {
    if (this.#isWriting || nowMs - this.#writtenAtMs < WATERMARKS_SAVE_MS) return;
    const { id, bootEpoch, view } = this.#options;
    const now = view();
    const before = this.#written;
    const { term, votedTerm } = isDurable ? now : (before ?? { term: 0, votedTerm: 0 });
    const stable = now.applied;
    if (before?.stable === stable && before.term === term && before.votedTerm === votedTerm) return;
    const { epoch, nonce, base } = bootEpoch;
    this.#writtenAtMs = nowMs;
    void this.#write({ id, epoch, nonce, base, term, votedTerm, ackTerm: 0, match: 0, stable });
  }

  async #write(watermark: Watermark): Promise<void> {
    const { disk, path, logger } = this.#options;
    this.#isWriting = true;
    try {
      await writeWatermarks(disk, path, [watermark]);
      this.#written = watermark;
      this.#failure = undefined;
    } catch (error) {
      this.#failure = errorText(error);
      logger.warn("cannot write the rollback witness file", { path, error: errorText(error) });
    } finally {
      this.#isWriting = false;
    }
  }
}
