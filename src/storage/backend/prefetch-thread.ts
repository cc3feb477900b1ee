/**
 * A worker thread that waits for the disk in place of the main thread (prefetcher.ts). It reads
 * records, verifies and decompresses them, and puts them into memory that both threads share.
 */
import { workerData } from "node:worker_threads";
import { type ServedCall, serveCalls } from "#thread";
import { Decompressor } from "./compressed-record.ts";
import { isStoreDamage, unlessUnreadable } from "./errors.ts";
import { verifiedValue } from "./lmdb-rows.ts";
import { type PackedSlice, type PackJob, RowPacker } from "./packed-rows.ts";
import { checkedValue, storedOf } from "./record-checksum.ts";
import { RecordPages } from "./record-pages.ts";

export interface PrefetchThreadOptions {
  readonly descriptor: number;
  readonly pageBytes: number;
  readonly isCompressed: boolean;
  readonly memory: SharedArrayBuffer;
}

/** A request to the prefetch thread. Keys are latin1 strings. */
export type PrefetchJob =
  | PackJob
  | { readonly kind: "rows"; readonly keys: readonly string[] }
  | {
      readonly kind: "scan";
      readonly lo: string;
      readonly limit: number;
      readonly bytesMax: number;
    };

export interface PrefetchRequest {
  readonly job: PrefetchJob;
  /** The number of commits so far. */
  readonly commits: number;
  /** The part of the shared memory that may be written. */
  readonly start: number;
  readonly end: number;
}

export interface PrefetchReply {
  readonly misses: number;
  /**
   * Two numbers for each value that was read: its index in the job's `keys`, and its size. The
   * values lie in the shared memory in the same order, beginning at the request's `start`.
   */
  readonly found: readonly number[];
  readonly slice: PackedSlice | undefined;
}

const options = workerData as PrefetchThreadOptions;
const memory = Buffer.from(options.memory);
const pages = new RecordPages(options.descriptor, options.pageBytes, true);
/**
 * A separate reader for dictionaries, which are read while the record reader's buffer is in use.
 */
const dictionaryPages = new RecordPages(options.descriptor, options.pageBytes, true);
const decompressor = options.isCompressed ? new Decompressor(readDictionary) : undefined;
const packer = new RowPacker(options.descriptor, decompressor);
let commits = 0;

function readDictionary(key: Buffer): Buffer | undefined {
  let found: Buffer | undefined;
  dictionaryPages.refresh();
  dictionaryPages.readRows("local", [key], (_, stored) => {
    found = Buffer.from(checkedValue("local", key, stored));
  });
  return found;
}

function readRows(texts: readonly string[], start: number, end: number): number[] {
  const positions = new Map<Buffer, number>(
    texts.map((text, at) => [Buffer.from(text, "latin1"), at]),
  );
  const found: number[] = [];
  let at = start;
  pages.readRows("key", [...positions.keys()], (key, stored) => {
    if (at === end) return;
    try {
      const value = verifiedValue(decompressor, "key", key, storedOf(stored), true);
      if (value.length === 0 || at + value.length > end) return;
      // When the target is shared memory, `set` copies bytewise, while `fill` uses memcpy.
      memory.fill(value, at, at + value.length);
      at += value.length;
      found.push(positions.get(key) as number, value.length);
    } catch (error) {
      // Skip a row that looks corrupt, since a commit may have reused its page. The main thread
      // then reads the row itself, and reports any real corruption.
      if (!isStoreDamage(error)) throw error;
    }
  });
  return found;
}

function read({ job, start, end, ...request }: PrefetchRequest, call: ServedCall): PrefetchReply {
  if (request.commits !== commits) pages.refresh();
  commits = request.commits;
  pages.file.misses = 0;
  let found: number[] = [];
  let slice: PackedSlice | undefined;
  unlessUnreadable(() => {
    if (job.kind === "rows") found = readRows(job.keys, start, end);
    else if (job.kind === "pack") slice = packer.pack(job);
    else pages.readScan(Buffer.from(job.lo, "latin1"), job.limit, job.bytesMax);
  });
  call.moved = slice && [slice.memory];
  return { misses: pages.file.misses, found, slice };
}

export type PrefetchMethods = { readonly read: typeof read };
serveCalls({ read }, () => decompressor?.close());
