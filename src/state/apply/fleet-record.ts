/** What a restore keeps of the fleet record: the compaction mode, which belongs to the data. */
import { parseJsonObject } from "#base";
import type { StoredFeature } from "#feature";
import { RECORDS } from "#wire";
import { recordFeature, type StoredRecord } from "./stored-record.ts";

export const FLEET_FEATURE: StoredFeature<StoredRecord, never, never> = {
  ...recordFeature("fleet"),
  afterRestore: (backend) => {
    const { key } = RECORDS.fleet;
    const row = backend.get("cluster", key)?.toString();
    if (row === undefined) return;
    const { size = 0, compaction } = parseJsonObject(row) ?? {};
    // Only agents set a size. If they recorded no mode, it was in flags that may be gone.
    const kept = compaction ?? (size === 0 ? undefined : { mode: "unknown" });
    if (kept === undefined) backend.delete("cluster", key);
    else backend.put("cluster", key, Buffer.from(JSON.stringify({ compaction: kept })));
  },
};
