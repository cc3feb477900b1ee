import assert from "node:assert/strict";
import { test } from "node:test";
import { etcdVersionOf, MINOR_VERSION_DEFAULT } from "./etcd-version.ts";

test("etcdVersionOf: outside a single executable → the compared release, or else the first", () => {
  assert.deepEqual([MINOR_VERSION_DEFAULT, 5, 2].map(etcdVersionOf), ["3.7.1", "3.5.26", "3.2.0"]);
});
