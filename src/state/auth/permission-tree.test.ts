/** test/external/compat/auth.test.ts compares larger trees with a real etcd. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PermissionTree } from "./permission-tree.ts";

const NARROW = { start: "c", end: "d" };
const WIDE = { start: "a", end: "z" };

test("permission tree: as in etcd, whether a range with end < key is allowed can depend on the order in which permissions were granted", () => {
  assert.equal(new PermissionTree([WIDE, NARROW]).grantsEmptyRange("e", "b"), true);
  assert.equal(new PermissionTree([NARROW, WIDE]).grantsEmptyRange("e", "b"), false);
  assert.equal(new PermissionTree([NARROW, WIDE]).grantsEmptyRange("e", "d"), true);
});

test("permission tree: as in etcd, a range with end < key is denied if rebalancing puts the permission that covers it below an unrelated one", () => {
  const tree = new PermissionTree([WIDE, NARROW, { start: "x", end: "y" }]);
  assert.equal(tree.grantsEmptyRange("e", "b"), false);
});

test("permission tree: an empty range is denied if no permission covers its start key", () => {
  assert.equal(new PermissionTree([]).grantsEmptyRange("e", "b"), false);
  assert.equal(new PermissionTree([NARROW]).grantsEmptyRange("e", "e"), false);
});
