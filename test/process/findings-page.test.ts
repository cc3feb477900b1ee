/** The codes of `holdfast health` are permanent: each is in the reference. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { STATE_NAMES } from "../../src/health/runbook/states.ts";
import { ROOT } from "../support/harness/process.ts";

const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");

test("findings page: lists each code once, and no other", () => {
  const rows = read("docs/reference/findings.md").matchAll(/^\| `([a-z]+(?:-[a-z]+)*)` \|/gm);
  assert.deepEqual([...rows].map(([, code = ""]) => code).sort(), STATE_NAMES.toSorted());
});
