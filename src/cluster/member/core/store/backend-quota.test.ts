import assert from "node:assert/strict";
import { test } from "node:test";
import { QUOTA_BYTES_DEFAULT } from "#base";
import { BackendQuota } from "./backend-quota.ts";

const UNCOUNTED = { recordSizes: { total: Infinity }, keptTombstones: { keyBytes: 0 } };

function backendWith(sizes: { inUse: number; overlayBytes: number }) {
  return {
    sizeBytes: () => ({ total: 1e12, inUse: sizes.inUse }),
    get overlayBytes() {
      return sizes.overlayBytes;
    },
  };
}

test("BackendQuota: 0 means the default, and a negative value means no limit (QU-01)", () => {
  const backend = backendWith({ inUse: QUOTA_BYTES_DEFAULT, overlayBytes: 0 });
  assert.equal(new BackendQuota(backend, UNCOUNTED, 0).limitBytes, 2 * 1024 ** 3);
  assert.equal(new BackendQuota(backend, UNCOUNTED, 0).admits(1), false);
  assert.equal(new BackendQuota(backend, UNCOUNTED, -1).admits(1), true);
});

test("BackendQuota: counts used and uncommitted bytes, but not free pages (QU-02)", () => {
  const sizes = { inUse: 900, overlayBytes: 0 };
  const quota = new BackendQuota(backendWith(sizes), UNCOUNTED, 1000);
  assert.equal(quota.admits(99), true);
  assert.equal(quota.admits(100), false, "reaching the quota is too much");
  sizes.overlayBytes = 50;
  assert.equal(quota.admits(99), false);
  assert.equal(quota.admits(49), true);
});

test("BackendQuota: always admits a request that costs nothing (QU-03)", () => {
  const quota = new BackendQuota(backendWith({ inUse: 5000, overlayBytes: 0 }), UNCOUNTED, 1000);
  assert.equal(quota.admits(0), true);
});

test("BackendQuota: sees space freed by compaction without a defragmentation (QU-05)", () => {
  const sizes = { inUse: 5000, overlayBytes: 0 };
  const quota = new BackendQuota(backendWith(sizes), UNCOUNTED, 1000);
  assert.equal(quota.admits(1), false);
  sizes.inUse = 10;
  assert.equal(quota.admits(1), true);
});

test("BackendQuota: the store's fixed overhead does not count, so usage can fall below a small quota again (QU-05)", () => {
  const sizes = { total: 106_496, inUse: 147_456, fixed: 81_920 };
  const backend = { sizeBytes: () => sizes, overlayBytes: 0 };
  const quota = new BackendQuota(backend, UNCOUNTED, 53_248);
  assert.equal(quota.admits(300), false);
  sizes.inUse = 90_112;
  assert.equal(quota.admits(300), true, "a disarmed alarm is not raised again on an old size");
});

test("BackendQuota: records that leave their pages half empty → only the records count", () => {
  const backend = { sizeBytes: () => ({ total: 4000, inUse: 2000, others: 50 }), overlayBytes: 9 };
  const quota = new BackendQuota(backend, { ...UNCOUNTED, recordSizes: { total: 900 } }, 1000);
  assert.deepEqual([quota.admits(49), quota.admits(50)], [true, false]);
});
