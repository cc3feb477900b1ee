/** Connects an open LMDB environment with the compression dictionaries in its table `local`. */
import { Decompressor, dictionaryKey, PARTLY_COMPRESSED_KEY } from "./compressed-record.ts";
import { Compressor } from "./compressor.ts";
import {
  type BinaryDatabase,
  type Environment,
  openEnvironment,
  type OpenMode,
} from "./lmdb-env.ts";
import { readRecord } from "./lmdb-rows.ts";
import { withChecksum } from "./record-checksum.ts";

/** Opens a store file so that compressed rows can be read. Throws CorruptRecord, BackendFailed. */
export function openStoreEnvironment(path: string, mode?: OpenMode): Environment {
  const environment = openEnvironment(path, mode);
  try {
    attachDecompressor(environment);
  } catch (error) {
    void environment.root.close();
    throw error;
  }
  return environment;
}

export async function closeStoreEnvironment(environment: Environment): Promise<void> {
  decompressorOf(environment)?.close();
  await environment.root.close();
}

/** The store's decompressor. Undefined for a store of format 1, which has no compressed rows. */
export function decompressorOf(environment: Environment): Decompressor | undefined {
  return environment.tables.get("key")?.decompressor;
}

/**
 * Opens the store's compressor, and upgrades a store of format 1 to format 2. Must be called in a
 * write transaction.
 */
export function openCompressor(environment: Environment): Compressor {
  const local = environment.tables.get("local") as BinaryDatabase;
  const compressor = new Compressor({
    get: (key) => readRecord(local, "local", key),
    put: (key, dictionary) => void local.putSync(key, withChecksum(key, dictionary)),
  });
  attachDecompressor(environment);
  return compressor;
}

export function isPartlyCompressed({ tables }: Environment): boolean {
  const local = tables.get("local") as BinaryDatabase;
  return readRecord(local, "local", PARTLY_COMPRESSED_KEY) !== undefined;
}

/** Notes that some records are not compressed. Call it in a write transaction. */
export function markPartlyCompressed({ tables }: Environment): void {
  const local = tables.get("local") as BinaryDatabase;
  local.putSync(PARTLY_COMPRESSED_KEY, withChecksum(PARTLY_COMPRESSED_KEY, Buffer.of(1)));
}

function attachDecompressor({ tables }: Environment): void {
  const read = (key: Buffer): Buffer | undefined =>
    readRecord(tables.get("local") as BinaryDatabase, "local", key);
  if (read(dictionaryKey(0)) === undefined) return;
  (tables.get("key") as BinaryDatabase).decompressor ??= new Decompressor(read);
}
