import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, chownSync, lchownSync, lstatSync, readdirSync, readFileSync } from "node:fs";
import { statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { FileDraft, replaceFile } from "./replace-file.ts";

const AS_ROOT = { skip: process.getuid?.() !== 0 && "needs root" };
const NOBODY = 65_534;
const PRIVATE = { mode: 0o600 };

function setUp() {
  const directory = temporaryDirectory("replace");
  const [path, link] = [join(directory, "file"), join(directory, "link")];
  writeFileSync(path, "old contents");
  chmodSync(path, 0o640);
  symlinkSync("file", link);
  return { directory, path, link };
}

function stateOf(path: string): string {
  const { mode, uid, gid } = statSync(path);
  return `${readFileSync(path, "utf8")} ${(mode & 0o777).toString(8)} ${uid}:${gid}`;
}

test("replaceFile: through a link → the link, the mode and the owner stay", async (t) => {
  const { directory, path, link } = setUp();
  await t.test("the owner is another user", AS_ROOT, () => chownSync(path, NOBODY, 4));
  const expected = stateOf(path).replace("old contents", "new");
  replaceFile(link, "new", PRIVATE);
  assert.equal(stateOf(path), expected);
  assert.ok(lstatSync(link).isSymbolicLink());
  assert.deepEqual(readdirSync(directory), ["file", "link"]);
});

test("replaceFile: a link to nothing → its target is created; a loop or a pipe → an error", () => {
  const directory = temporaryDirectory("replace");
  const at = (name: string): string => join(directory, name);
  symlinkSync("new", at("link"));
  replaceFile(at("link"), "text", PRIVATE);
  assert.match(stateOf(at("new")), /^text 600/);
  symlinkSync("loop", at("loop"));
  assert.throws(() => replaceFile(at("loop"), "", PRIVATE), /too many symbolic links/);
  execFileSync("mkfifo", [at("pipe")]);
  assert.throws(() => replaceFile(at("pipe"), "", PRIVATE), /not a regular file/);
});

test("FileDraft: not committed → the file is unchanged, and nothing is left", () => {
  const { directory, path } = setUp();
  {
    using draft = new FileDraft(path, PRIVATE);
    draft.write("new");
  }
  assert.equal(readFileSync(path, "utf8"), "old contents");
  assert.deepEqual(readdirSync(directory), ["file", "link"]);
});

test("replaceFile: a mount point → the mounted file gets the contents", (t) => {
  const { directory, path } = setUp();
  const mounted = join(directory, "mounted");
  writeFileSync(mounted, "");
  if (spawnSync("mount", ["--bind", path, mounted]).status !== 0) return t.skip("cannot mount");
  try {
    replaceFile(mounted, "new", PRIVATE);
  } finally {
    execFileSync("umount", [mounted]);
  }
  assert.match(stateOf(path), /^new 640/);
  assert.deepEqual(readdirSync(directory), ["file", "link", "mounted"]);
});

test(
  "replaceFile: another user's link, or file in a shared directory → gains nothing",
  AS_ROOT,
  () => {
    const { directory, path, link } = setUp();
    lchownSync(link, NOBODY, NOBODY);
    assert.throws(
      () => replaceFile(link, "new", PRIVATE),
      /is a symbolic link owned by user 65534/,
    );
    chownSync(path, NOBODY, NOBODY);
    replaceFile(link, "own", PRIVATE);
    assert.equal(stateOf(path), "own 640 65534:65534");
    chmodSync(directory, 0o1777);
    replaceFile(path, "secret", PRIVATE);
    assert.equal(stateOf(path), "secret 600 0:0");
  },
);

test(
  "FileDraft: an owner that this user cannot keep → it says so, and its own group gets no access",
  AS_ROOT,
  () => {
    const { directory, path } = setUp();
    chownSync(directory, NOBODY, NOBODY);
    chownSync(path, 1, 4);
    process.seteuid?.(NOBODY);
    try {
      using draft = new FileDraft(path, PRIVATE);
      assert.match(draft.ownerProblem ?? "", /only root can keep the owner .*\(1:4\)/);
      draft.commit();
    } finally {
      process.seteuid?.(0);
    }
    assert.equal(stateOf(path), " 600 65534:0");
  },
);
