/** test/compat/auth.test.ts compares larger trees with a real etcd. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PermissionTree } from "./permission-tree.ts";

const NARROW = { start: "c", end: "d" };
const WIDE = { start: "a", end: "z" };

test("permission tree: an inverted range below a narrow permission → the order of grants decides", () => {
  assert.equal(new PermissionTree([WIDE, NARROW]).grantsEmptyRange("e", "b"), true);
  assert.equal(new PermissionTree([NARROW, WIDE]).grantsEmptyRange("e", "b"), false);
  assert.equal(new PermissionTree([NARROW, WIDE]).grantsEmptyRange("e", "d"), true);
});

test("permission tree: a third grant rotates a narrow permission to the root → it hides the wide one", () => {
  const tree = new PermissionTree([WIDE, NARROW, { start: "x", end: "y" }]);
  assert.equal(tree.grantsEmptyRange("e", "b"), false);
});

test("permission tree: no permission has the key → denied", () => {
  assert.equal(new PermissionTree([]).grantsEmptyRange("e", "b"), false);
  assert.equal(new PermissionTree([NARROW]).grantsEmptyRange("e", "e"), false);
});
