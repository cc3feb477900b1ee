/** Keys that the manual's commands leave in a checkout must not reach a commit or a release. */
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { ROOT, run, temporaryDirectory } from "../../support/harness/process.ts";

const NAMES = ["app/key.pem", "cluster.secret", "peer-ca.key", "key.txt"];
const KEYS = ["", "deploy/compose/", "docs/"].flatMap((base) => NAMES.map((name) => base + name));
const SHIPPED = "deploy/compose/compose.yaml";

function checkoutWithKeys(): string {
  const directory = temporaryDirectory("keys");
  for (const path of [...KEYS, SHIPPED]) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), "");
  }
  copyFileSync(join(ROOT, ".gitignore"), join(directory, ".gitignore"));
  // Without the scripts: some versions of npm run `prepare` despite --ignore-scripts.
  const { name, version, files } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  writeFileSync(join(directory, "package.json"), JSON.stringify({ name, version, files }));
  return directory;
}

test("keys in a checkout → not in the npm package, which all other packages are built from", async () => {
  const cwd = checkoutWithKeys();
  const { code, stdout, stderr } = await run("npm", ["pack", "--dry-run", "--json"], { cwd });
  assert.equal(code, 0, stderr);
  const paths = JSON.parse(stdout)[0].files.map(({ path }: { path: string }) => path);
  assert.deepEqual(paths, [SHIPPED, "package.json"]);
});

test("keys in a checkout → Git ignores them", async () => {
  const cwd = checkoutWithKeys();
  await run("git", ["init", "--quiet"], { cwd });
  const { stdout, stderr } = await run("git", ["ls-files", "-o", "--exclude-standard"], { cwd });
  assert.deepEqual(stdout.trim().split("\n"), [".gitignore", SHIPPED, "package.json"], stderr);
});

test("the image's build context leaves out all that Git ignores as a key", () => {
  const [git = [], docker = []] = [".gitignore", ".dockerignore"].map((path) =>
    (readFileSync(join(ROOT, path), "utf8").split(/^# Keys .*\n/m)[1] ?? "").trim().split("\n"),
  );
  // Unlike Git's patterns, Docker's match only at the root unless they start with "**/".
  assert.deepEqual(
    docker,
    git.map((pattern) => `**/${pattern}`),
  );
});
