import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import { backendError, errorCodeName, isStoreDamage } from "./errors.ts";

test("error codes: a system error keeps its name and is not corruption", () => {
  assert.equal(errorCodeName(constants.errno.ENOMEM), "ENOMEM");
  assert.equal(errorCodeName("EIO"), "EIO");
  assert.equal(errorCodeName(undefined), "UNKNOWN");
  assert.equal(isStoreDamage(backendError("failed", errorCodeName(constants.errno.EIO))), false);
});

test("error codes: MDB_CORRUPTED is corruption", () => {
  assert.equal(isStoreDamage(backendError("failed", errorCodeName(-30796))), true);
});
