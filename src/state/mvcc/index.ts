export {
  CHECKPOINT_KEY,
  checkpointName,
  checkpointNumber,
} from "./checkpoint.ts";
export { LostRecord, withoutValue } from "./records.ts";
export { RECORD_SIZES_KEY } from "./record-sizes.ts";
export { hashRows } from "./hash-rows.ts";
export { openStore, RecordsMissing } from "./restore.ts";
export type * from "./types.ts";
