/** Checks table `key` for corruption, one slice at a time (docs/internals/integrity.md). */
import type { Decompressor } from "./compressed-record.ts";
import { verifiedValue } from "./lmdb-rows.ts";
import { DiskPageFile, readHead } from "./page-file.ts";
import { PageScan } from "./page-scan.ts";
import { findTable } from "./page-tree.ts";
import type { Backend, Table, VerifiedSlice } from "./types.ts";
import { keyAfter, SLICE_ROWS } from "./scan.ts";

/** Implements Backend.verify with `scan`. This checks the rows, but not the file's pages. */
export function verifyByScan(backend: Backend, lo: Buffer, bytesMax: number): VerifiedSlice {
  const rows = backend.scan("key", lo, undefined, SLICE_ROWS, bytesMax);
  const last = rows.at(-1);
  return {
    bytes: rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0),
    next: last && keyAfter(last.key),
  };
}

/**
 * Implements Backend.verify by reading an LMDB file directly. Nothing may write to the file
 * meanwhile. Throws CorruptRecord, DamagedTable, DamagedPages, DamagedHeader or an I/O error.
 */
export function verifyFile(
  descriptor: number,
  lo: Buffer,
  bytesMax: number,
  decompressor?: Decompressor,
): VerifiedSlice {
  const scan = scanTable(descriptor, "key", lo);
  let bytes = 0;
  while (scan.next()) {
    const { key } = scan;
    if (bytes >= bytesMax) return { bytes, next: Buffer.from(key) };
    bytes += key.length + verifiedValue(decompressor, "key", key, scan.stored(), true).length;
  }
  return { bytes, next: undefined };
}

/**
 * Starts a scan of `table` at key `lo`, without read-ahead. Nothing may write to the file during
 * the scan.
 */
export function scanTable(descriptor: number, table: Table, lo: Buffer): PageScan {
  const { pageBytes } = readHead(descriptor);
  const root = findTable(new DiskPageFile(descriptor, pageBytes, pageBytes), table);
  return new PageScan({ descriptor, root, lo, isShort: true });
}
