export { WalCorrupt } from "./errors.ts";
export { brokenPath, type CreateWalOptions, createWal, resumeWal } from "./open.ts";
export { type ArchiveHead, ArchiveReader, ArchiveWriter } from "./archive.ts";
export {
  type LogPoint,
  readFirstPoint,
  readOwner,
  readSnapshots,
  readWal,
  WalReader,
} from "./reader.ts";
export { type GrowingLog, RangeReader } from "./range-reader.ts";
export type { WalMetadata, WalSnapshot } from "./record.ts";
export { listSegments, SEGMENT_BYTES, walExists } from "./segment.ts";
export { verifyLog } from "./verify.ts";
export { TermRuns } from "./term-runs.ts";
export { Wal, type WalOptions } from "./wal.ts";
export { encodeLog, etcdEntries, type EtcdLog, type LogContent, readEtcdLog } from "./etcd-log.ts";
