import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SKIP_UNLESS_LONG } from "../../test/support/harness/long-suite.ts";
import { ROOT } from "./setup.mjs";

test("package:client: writes the ordinary build's package", { skip: SKIP_UNLESS_LONG }, () => {
  const npm = (...args: string[]) => execFileSync("npm", args, { cwd: ROOT, encoding: "utf8" });
  npm("run", "build");
  npm("run", "package:client");
  const [{ filename, integrity }] = JSON.parse(npm("pack", "./dist/client", "--dry-run", "--json"));
  const hash = createHash("sha512").update(readFileSync(join(ROOT, filename)));
  assert.equal(`sha512-${hash.digest("base64")}`, integrity);
});
