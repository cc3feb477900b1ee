/**
 * Prepares a store file for writing. It checks the file for corruption, creates LMDB's free list if
 * that is missing, and sets up compression.
 */
import { closeSync, openSync } from "node:fs";
import {
  countRows,
  hasCommitRecord,
  verifyEnvironment,
  writeCommitRecord,
} from "./commit-record.ts";
import {
  closeStoreEnvironment,
  decompressorOf,
  isPartlyCompressed,
  markPartlyCompressed,
  openCompressor,
  openStoreEnvironment,
} from "./dictionaries.ts";
import { type Environment, isFreelistEmpty, type OpenMode } from "./lmdb-env.ts";
import { requireMapSpace } from "./map-space.ts";
import { checkFile, type PageCheck } from "./page-check.ts";

export interface Preparation {
  /** The path of the store file, which is created if it is missing. */
  readonly path: string;
  readonly mode: OpenMode;
  /** How much of the file to check before opening it; undefined if it was just checked. */
  readonly check: PageCheck | undefined;
  /**
   * Whether to compress new records. If undefined, they are compressed only if the store already
   * supports compressed rows (format 2).
   */
  readonly compresses: boolean | undefined;
}

export async function prepareStore({ path, mode, check, compresses }: Preparation): Promise<void> {
  if (check !== undefined) checkFile(path, check);
  const environment = openStoreEnvironment(path, mode);
  try {
    verifyEnvironment(environment);
    const descriptor = openSync(path, "r");
    try {
      requireMapSpace(environment, descriptor, 0);
    } finally {
      closeSync(descriptor);
    }
    if (isFreelistEmpty(environment)) beginFreelist(environment);
    setUpCompression(environment, compresses);
  } finally {
    await closeStoreEnvironment(environment);
  }
}

/**
 * Commits a small transaction so that LMDB creates its free list. A defragmented file may have no
 * free list, and LMDB crashes if it must create one in a transaction that frees many pages.
 */
function beginFreelist(environment: Environment): void {
  if (!hasCommitRecord(environment)) return;
  environment.root.transactionSync(() => writeCommitRecord(environment));
}

function setUpCompression(environment: Environment, compresses: boolean | undefined): void {
  const wasCompressed = decompressorOf(environment) !== undefined;
  const isOn = compresses ?? wasCompressed;
  if (!isOn && (!wasCompressed || isPartlyCompressed(environment))) return;
  environment.root.transactionSync(() => {
    const hasPlainRows = !isOn || (!wasCompressed && countRows(environment, "key") > 0);
    if (hasPlainRows) markPartlyCompressed(environment);
    // Opening the compressor verifies the stored dictionaries, or writes the first dictionary.
    if (isOn) openCompressor(environment).close();
    writeCommitRecord(environment);
  });
}
