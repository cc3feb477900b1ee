export { PAGE_BYTES, PAGE_HEADER_BYTES } from "./bbolt-format.ts";
export { BboltFile } from "./bbolt-reader.ts";
export { BboltPages, type BboltScan } from "./bbolt-scan.ts";
export {
  type BboltPlan,
  BboltPlanner,
  BboltWriter,
} from "./bbolt-writer.ts";
export { hashBuckets } from "./db-hash.ts";
export { SnapshotCorrupt } from "./errors.ts";
export { otherFormatOf } from "./other-formats.ts";
export type { RawPage } from "./page-source.ts";
export type { BucketRow, BucketSource } from "./types.ts";
export {
  CHECKSUM_BYTES,
  checksumIn,
  type SnapshotStatus,
  snapshotStatus,
  verifySnapshotFile,
} from "./verify.ts";
