import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { nameProcess } from "./process-name.ts";

test("nameProcess: the launcher's name, or holdfast → shown by ps, and the arguments stay", {
  skip: process.platform !== "linux" && "needs Linux",
}, () => {
  const line = readFileSync("/proc/self/cmdline", "utf8");
  process.env["HOLDFAST_PROCESS_NAME"] = "etcd";
  for (const name of ["etcd", "holdfast"]) {
    nameProcess();
    assert.equal(readFileSync("/proc/self/comm", "utf8"), `${name}\n`);
  }
  assert.equal(readFileSync("/proc/self/cmdline", "utf8"), line);
});
