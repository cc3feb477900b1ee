/** The programs in examples/ run against the built package, and the manual shows them unchanged. */
import assert from "node:assert/strict";
import { basename } from "node:path";
import { test } from "node:test";
import { linksOf, readExamples, readPages } from "../../support/harness/pages.ts";
import { type CommandResult, ROOT, run } from "../../support/harness/process.ts";

const PAGES = readPages();
const BLOCKS = PAGES.flatMap(({ blocks }) => blocks);

function runExample(name: string): Promise<CommandResult> {
  // With NODE_TEST_CONTEXT, an example that is a test would report in the runner's binary format.
  const unset = ["-u", "ENDPOINTS", "-u", "NODE_TEST_CONTEXT"];
  const options = { cwd: ROOT, env: { NO_COLOR: "1" }, deadlineMs: 500_000 };
  return run("env", [...unset, "npm", "run", "--silent", "example", name], options);
}

/** Removes the durations and the summary from the output of `node:test`. */
function withoutStatistics(output: string): string {
  return output.replace(/ \([\d.]+ms\)$|^ℹ .*\n/gm, "");
}

for (const { path, code } of readExamples()) {
  test(`${path}: a page shows the file and what it prints`, async () => {
    const index = BLOCKS.findIndex((block) => block.code === code);
    assert.notEqual(index, -1, `no code block equals ${path}; copy the file into its page`);
    const result = await runExample(basename(path, ".ts"));
    assert.equal(result.code, 0, result.stdout + result.stderr);
    assert.equal(withoutStatistics(result.stdout), BLOCKS[index + 1].code);
  });
}

test("examples: the README links every program", () => {
  const links = PAGES.filter(({ path }) => path === "examples/README.md").flatMap(linksOf);
  assert.deepEqual(
    new Set(links.filter((link) => link.endsWith(".ts"))),
    new Set(readExamples().map(({ path }) => basename(path))),
  );
});

test("npm run example: an unknown name → the usage lists the names", async () => {
  const { code, stderr } = await runExample("none");
  assert.equal(code, 2);
  assert.match(stderr, /usage: npm run example .*\|lock/);
});
