/**
 * Notices that a member has run without following the fleet's recorded mode: without an agent, or
 * with a release before 0.10.0. Its flags may then have turned off the mode that the record names.
 */
import type { Backend } from "#backend";
import type { BootEpoch } from "#wire";

/** The row in table `local` with the last start that followed the record, as "BASE:EPOCH". */
const KEY = Buffer.from("compaction-followed");

export function hasRunWithoutRecord(rows: Pick<Backend, "get">, now: BootEpoch): boolean {
  const noted = rows.get("local", KEY)?.toString().split(":").map(Number);
  // Without the row, no start has followed the record. The first start is the one after the base.
  const [base, epoch = 0] = noted ?? [now.base, now.base];
  return base === now.base && epoch + 1 < now.epoch;
}

export function noteRecordFollowed(rows: Pick<Backend, "put">, { base, epoch }: BootEpoch): void {
  rows.put("local", KEY, Buffer.from(`${base}:${epoch}`));
}
