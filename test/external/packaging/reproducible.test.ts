/** Builds the release's files twice from the checked-out commit, and compares them. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { ROOT, run, temporaryDirectory } from "../../support/harness/process.ts";

const BUILD = `
umask "$2"
git clone --quiet "$0" "$1"
cd "$1"
cp -a "$0/node_modules" .
npm run package -- --arch "$3"`;

async function checksumsOfBuild(name: string, umask: string, TZ: string): Promise<string[]> {
  const clone = join(temporaryDirectory("reproducible"), name);
  const options = { env: { ...process.env, TZ }, deadlineMs: 1_800_000 };
  const { code, stderr } = await run(
    "sh",
    ["-ec", BUILD, ROOT, clone, umask, process.arch],
    options,
  );
  assert.equal(code, 0, stderr);
  return readFileSync(join(clone, "release", "SHA256SUMS"), "utf8")
    .trim()
    .split("\n");
}

test("package: two builds of a commit, with another path, time, zone and umask → the same bytes", {
  skip: SKIP_UNLESS_LONG,
}, async () => {
  const first = await checksumsOfBuild("a", "022", "UTC");
  assert.equal(first.length, 6);
  assert.deepEqual(await checksumsOfBuild("another/place", "077", "Asia/Tokyo"), first);
});
