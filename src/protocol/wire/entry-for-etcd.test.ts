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

test("entryForEtcd: rewrites Holdfast 0.2.0's single-member alarm entry, idempotently and losslessly", () => {
  for (const type of ["01", "02"]) {
    const old = entryOf(`52090801100718${type}887d01${HEADER}`);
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
