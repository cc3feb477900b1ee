/**
 * Reads the records of one segment in order through a window of bounded size, checks the crc chain,
 * and tells a torn tail from damage (WL-06).
 *
 * A crash leaves parts of a write missing, usually whole sectors, and those read as zeros. The tail
 * is therefore torn if the file ends inside a frame, or if a frame is invalid and either one of its
 * sectors is all zeros or the file is all zeros from some byte of the frame onward. A zero length
 * word ends the WAL only if the rest of its sector is zero too. Anything else is corruption.
 */
import { crc32c } from "#base";
import type { ReadableFile } from "#io";
import { findLaterBatch } from "./beyond-tail.ts";
import { WalCorrupt } from "./errors.ts";
import { Frame, parseFrame } from "./frame.ts";
import { FRAME_BYTES, RecordType, SECTOR_BYTES } from "./record.ts";

const WINDOW_BYTES = 1024 * 1024;

export interface TornTail {
  readonly offset: number;
  readonly found: string;
}

interface BrokenFrame {
  /**
   * Offsets in the read buffer. `faultAt` is where the invalid bytes begin. If the file is all
   * zeros from `tornBelow` on, the frame is an interrupted write and not corruption.
   */
  readonly faultAt: number;
  readonly tornBelow: number;
  readonly found: string;
  readonly wanted: string;
}

export interface SegmentReaderOptions {
  /** Allows a torn tail. Set it only for the last segment of a WAL that is not being written. */
  readonly isLast: boolean;
  /** The running CRC before the first record. If undefined, the segment's CRC record sets it. */
  readonly crc: number | undefined;
  /** The record boundary at which reading starts. Defaults to 0. */
  readonly offset?: number;
  /** The end of the readable records, for a segment that is being written. */
  readonly limit?: number;
  /** Bytes read and scanned at a time. */
  readonly windowBytes?: number;
}

export class SegmentReader {
  readonly #file: ReadableFile;
  readonly #isLast: boolean;
  readonly #limit: number;
  readonly #windowBytes: number;
  #sizeBytes = 0;
  #window: Buffer = Buffer.alloc(0);
  /** Offset in the file of the window's first byte. */
  #base = 0;
  /** Offsets in the read buffer: the next frame, and the end of the data read. */
  #at = 0;
  #known = 0;
  /** Set when the next frame is invalid; `fill` then decides between torn tail and corruption. */
  #suspect: BrokenFrame | undefined;
  /** The offset in the read buffer up to which parsing the next frame needs data. */
  #needed = 0;
  /** The record that `next` last returned. Positions are relative to `window`. */
  readonly frame = new Frame();
  /** Running crc over the data of all records so far; undefined before the first crc record. */
  crc: number | undefined;
  isAtEnd = false;
  torn: TornTail | undefined;

  constructor(file: ReadableFile, options: SegmentReaderOptions) {
    this.#file = file;
    this.#isLast = options.isLast;
    this.#limit = options.limit ?? Number.MAX_SAFE_INTEGER;
    this.#windowBytes = options.windowBytes ?? WINDOW_BYTES;
    this.#base = options.offset ?? 0;
    this.crc = options.crc;
  }

  /**
   * The read buffer that holds the current record. It is never overwritten, so callers may keep
   * views of it.
   */
  get window(): Buffer {
    return this.#window;
  }

  /** Offset in the file after the records read so far. */
  get offset(): number {
    return this.#base + this.#at;
  }

  async open(): Promise<void> {
    this.#sizeBytes = Math.min(await this.#file.size(), this.#limit);
  }

  /**
   * Advances over the next record and returns its type. Returns 0 at the end (`isAtEnd`) or when
   * `fill` must be called. Throws WalCorrupt.
   */
  next(): number {
    const frame = this.frame;
    const step = parseFrame(this.#window, this.#at, this.#known, frame);
    if (step === "bad") {
      const { faultAt, faultHi, found, wanted } = frame;
      return this.#broken(faultAt, faultHi, { faultAt, tornBelow: faultHi - 1, found, wanted });
    }
    if (step !== "record") {
      this.#needed = step === "zero" ? this.#at + SECTOR_BYTES : frame.end;
      return 0;
    }
    if (frame.type === RecordType.CRC) {
      const wanted = this.crc ?? frame.crc;
      if (wanted !== frame.crc) return this.#brokenCrc(wanted);
      this.crc = frame.crc;
    } else if (this.crc === undefined) {
      throw this.fault(`record type ${frame.type}`, "a crc record first", this.#at);
    } else {
      const crc = crc32c(this.crc, this.#window, frame.dataLo, frame.dataHi);
      if (crc !== frame.crc) return this.#brokenCrc(crc);
      this.crc = crc;
    }
    this.#at = frame.end;
    return frame.type;
  }

  /** Reads more after `next` returned 0, or sets `isAtEnd`. Throws WalCorrupt. */
  async fill(): Promise<void> {
    if (this.#suspect !== undefined) return this.#checkTorn(this.#suspect);
    const reach = Math.min(this.#needed, this.#sizeBytes - this.#base);
    if (reach > this.#known) {
      await this.#more(reach - this.#at);
      // The window now starts at the next frame, so `next` can parse it again.
      if (this.#known > 0) return;
    }
    const step = parseFrame(this.#window, this.#at, this.#known, this.frame);
    if (this.#at === this.#known) this.isAtEnd = true;
    else if (step === "zero") this.#endAtZero();
    else this.#endTorn(`a frame cut after ${this.#known - this.#at} bytes`);
  }

  /** The data of the current record, as a view. */
  data(): Buffer {
    return this.#window.subarray(this.frame.dataLo, this.frame.dataHi);
  }

  /** Builds a WalCorrupt, by default located at the record that `next` last returned. */
  fault(found: string, wanted: string, at = this.frame.dataLo): WalCorrupt {
    return new WalCorrupt({ path: this.#file.path, offset: this.#base + at, found, wanted });
  }

  /**
   * Checks that the WAL really ends where reading stopped in the last segment. Throws WalCorrupt if
   * a later write follows, because acknowledged records have then been lost.
   */
  async checkBeyond(): Promise<void> {
    const later = await findLaterBatch(this.#file, this.offset);
    if (later === undefined) return;
    const found = this.torn?.found ?? "nothing written";
    const wanted = `what was acknowledged before the record at ${later}`;
    throw this.fault(found, wanted, this.#at);
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  /** Loads at least `count` bytes starting at the next frame, or the rest of the file. */
  async #more(count: number): Promise<void> {
    const kept = this.#known - this.#at;
    const offset = this.offset;
    const wanted = Math.min(Math.max(count, this.#windowBytes), this.#sizeBytes - offset);
    if (wanted <= kept) return;
    const window = Buffer.allocUnsafeSlow(wanted);
    this.#window.copy(window, 0, this.#at, this.#known);
    const read = await this.#file.read(window.subarray(kept), offset + kept);
    this.#window = window;
    this.#base = offset;
    this.#at = 0;
    this.#known = kept + read;
    // The file shrank during the read. Treat the missing part as never written.
    if (this.#known < wanted) this.#sizeBytes = offset + this.#known;
  }

  #endAtZero(): void {
    const hi = Math.min(this.#known, this.#sectorEnd(this.#at));
    if (!this.#isZero(this.#at, hi)) {
      const next = this.#window.toString("hex", this.#at + FRAME_BYTES, this.#at + FRAME_BYTES + 8);
      throw this.fault(`length word 0 before ${next}`, "the length of the record there", this.#at);
    }
    this.isAtEnd = true;
  }

  #brokenCrc(computed: number): 0 {
    const { dataLo, dataHi, crc, end } = this.frame;
    const found = `crc ${hex(crc)}`;
    const fault = { faultAt: dataLo, tornBelow: dataHi - 1, found, wanted: hex(computed) };
    return this.#broken(dataLo, end, fault);
  }

  /**
   * Handles an invalid range [lo, hi) in the frame at `#at`. An all-zero sector in the range means
   * a torn tail; otherwise `fill` examines what follows. The length word's sector is not checked,
   * since it was evidently written.
   */
  #broken(lo: number, hi: number, fault: BrokenFrame): 0 {
    const known = Math.min(this.#known, this.#sizeBytes - this.#base);
    this.#needed = this.#sectorEnd(hi - 1);
    if (known < Math.min(this.#needed, this.#sizeBytes - this.#base)) return 0;
    let at = Math.max(lo, this.#sectorEnd(this.#at));
    for (let end = 0; at < hi; at = end) {
      end = this.#sectorEnd(at);
      if (this.#isZero(Math.max(end - SECTOR_BYTES, this.#at), Math.min(end, known))) {
        this.#endTorn(`${fault.found} with an unwritten sector at ${this.#base + at}`);
        return 0;
      }
    }
    this.#suspect = fault;
    return 0;
  }

  /**
   * Classifies the invalid frame at `#at`, which has no all-zero sector. It is a torn tail if only
   * zeros follow, and otherwise corruption.
   */
  async #checkTorn(fault: BrokenFrame): Promise<void> {
    const zeroFrom = await this.#zeroFrom(this.offset);
    if (zeroFrom > this.#base + fault.tornBelow) {
      throw this.fault(fault.found, fault.wanted, fault.faultAt);
    }
    this.#endTorn(`${fault.found} and zeros from ${zeroFrom} on`);
  }

  /** Returns the first position at or after `offset` from which the file is all zeros. */
  async #zeroFrom(offset: number): Promise<number> {
    const bytes = Buffer.allocUnsafeSlow(WINDOW_BYTES);
    let zeroFrom = offset;
    for (let at = offset; at < this.#sizeBytes;) {
      const count = await this.#file.read(bytes, at);
      if (count === 0) break;
      let last = count;
      while (last > 0 && bytes[last - 1] === 0) last -= 1;
      if (last > 0) zeroFrom = at + last;
      at += count;
    }
    return zeroFrom;
  }

  #endTorn(found: string): void {
    if (!this.#isLast)
      throw this.fault(found, "a whole frame: only the last segment may be torn", this.#at);
    this.torn = { offset: this.offset, found };
    this.isAtEnd = true;
  }

  #isZero(lo: number, hi: number): boolean {
    for (let at = lo; at < hi; at += 1) {
      if (this.#window[at] !== 0) return false;
    }
    return true;
  }

  /** Returns the window position at which the sector containing `at` ends. */
  #sectorEnd(at: number): number {
    return (Math.floor((this.#base + at) / SECTOR_BYTES) + 1) * SECTOR_BYTES - this.#base;
  }
}

function hex(crc: number): string {
  return `0x${crc.toString(16).padStart(8, "0")}`;
}
