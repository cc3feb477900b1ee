export {
  BackendFailed,
  CorruptRecord,
  DamagedFile,
  DamagedTable,
  isStoreDamage,
} from "./errors.ts";
export { snapshotOfView } from "./bbolt-snapshot.ts";
export { isDictionaryKey, PARTLY_COMPRESSED_KEY } from "./compressed-record.ts";
export { openLmdbBackend } from "./lmdb-backend.ts";
export {
  newestSequence,
  openStoreFileReadOnly,
  openStoreReadOnly,
  storeFileOf,
} from "./read-only-backend.ts";
export { keyAfter, scanAll, scanInSlices, scanRecords, SLICE_ROWS } from "./scan.ts";
export * from "./types.ts";
