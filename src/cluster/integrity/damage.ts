/** Tells store corruption apart from I/O errors, a full disk and bugs. */
import { isStoreDamage } from "#backend";
import { LostRecord, RecordsMissing } from "#mvcc";

/** Whether `error` means that stored data is corrupt or missing, which a peer's store can fix. */
export function isDamage(error: unknown): error is Error {
  return isStoreDamage(error) || error instanceof LostRecord || error instanceof RecordsMissing;
}
