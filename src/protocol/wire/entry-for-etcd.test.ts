import assert from "node:assert/strict";
import { test } from "node:test";
import { entryForEtcd } from "./alarm-entry.ts";
import { decodeRaftRequest } from "./internal-raft.ts";
import { EntryType } from "./messages.ts";

const HEADER = "a206020801";
const entryOf = (hex: string, type: number = EntryType.NORMAL) => ({
  type,
  term: 1,
  index: 1,
  data: Buffer.from(hex, "hex"),
});

test("entryForEtcd: rewrites 0.2.0's single-member alarms and 0.6.0's TIME_TRAVEL, idempotently and losslessly", () => {
  for (const alarm of ["09080110071801", "09080110071802", "0a0801100718d20f"]) {
    const old = entryOf(`52${alarm}887d01${HEADER}`);
    const rewritten = entryForEtcd(old);
    assert.notDeepEqual(rewritten.data, old.data);
    assert.deepEqual(decodeRaftRequest(rewritten.data), decodeRaftRequest(old.data));
    assert.equal(entryForEtcd(rewritten), rewritten);
  }
});

test("entryForEtcd: other entries are left alone", () => {
  const clusterWide = entryOf(`5206080110071802${HEADER}`);
  const confChange = entryOf("5209080110071802887d01", EntryType.CONF_CHANGE);
  for (const entry of [clusterWide, confChange, entryOf(""), entryOf("52ff")]) {
    assert.equal(entryForEtcd(entry), entry);
  }
});
