import assert from "node:assert/strict";
import { test } from "node:test";
import { planGrant } from "./grants.ts";
import { PermissionType } from "./types.ts";

const { READ, WRITE, READWRITE } = PermissionType;
const onKey = (type: number) => ({ type, key: "a", rangeEnd: "" });
const onPrefix = (type: number) => ({ type, key: "a", rangeEnd: "b" });

test("planGrant: a range that the role has → revoked first, unless every member would apply the grant rightly", () => {
  // The role's permissions, the grant on the prefix, and the plans without and with etcd.
  for (const [permissions, type, plans] of [
    [[onKey(READ)], READ, "grant grant"],
    [[onPrefix(READWRITE)], READ, "grant grant"],
    [[onPrefix(READWRITE), onKey(READ)], READ, "grant replace"],
    [[onKey(READ), onPrefix(READWRITE)], READ, "replace replace"],
    [[onKey(READ), onPrefix(READ)], WRITE, "replace replace"],
    [[onKey(READ), onPrefix(READ)], READWRITE, "grant replace"],
    [[onKey(READ), onPrefix(READ)], READ, "skip skip"],
    [[onKey(READ), onPrefix(READWRITE), onPrefix(READ)], READ, "replace replace"],
    [[onKey(READ), onPrefix(READ), onPrefix(READWRITE)], READWRITE, "skip replace"],
  ] as const) {
    const role = { name: "app", permissions };
    const found = [false, true].map((hasEtcd) => planGrant(role, onPrefix(type), hasEtcd));
    assert.equal(found.join(" "), plans, JSON.stringify([permissions, type]));
  }
});
