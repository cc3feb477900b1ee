import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBackend } from "#fakes/memory-backend";
import { RECORDS } from "#wire";
import { VOTER_ZONES_FEATURE } from "./voter-zones.ts";

test("voter zones: an export to etcd → a warning until they are cleared", () => {
  const { beforeExport } = VOTER_ZONES_FEATURE;
  assert.ok(beforeExport !== "nothing");
  const noticeWith = (voterZones: string[]) => {
    const backend = new MemoryBackend();
    backend.put("cluster", RECORDS.fleet.key, Buffer.from(JSON.stringify({ voterZones })));
    return beforeExport(backend, { hasV2Api: false });
  };
  assert.match(JSON.stringify(noticeWith(["east"])), /^{"warning":.*voter-zones --clear/);
  assert.equal(noticeWith([]), undefined);
});
