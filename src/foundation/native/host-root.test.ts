import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { test } from "node:test";

const hasNamespaces = spawnSync("unshare", ["-Ur", "true"]).status === 0;

test("isHostRoot: root in a user namespace → false", { skip: !hasNamespaces }, () => {
  const script =
    `import { isHostRoot } from ${JSON.stringify(import.meta.resolve("./host-root.ts"))};` +
    "console.log(`${process.geteuid()} ${isHostRoot()}`);";
  const words = ["-Ur", process.execPath, "--input-type=module", "-e", script];
  assert.equal(execFileSync("unshare", words, { encoding: "utf8" }), "0 false\n");
});
