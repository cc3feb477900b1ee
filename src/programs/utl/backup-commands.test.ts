import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { Fixture } from "../../../test/support/fixtures/backup.ts";
import { segmentAt, snapshotAt } from "../../../test/support/fixtures/backup-files.ts";
import { SKIP_UNLESS_LONG } from "../../../test/support/harness/long-suite.ts";
import { runUtl } from "./registry.ts";

async function backup(...args: string[]) {
  let stdout = "";
  let stderr = "";
  const code = await runUtl(["backup", ...args], {
    stdout: (text) => void (stdout += text),
    stderr: (text) => void (stderr += text),
  });
  return { code, stdout, stderr };
}

function directoryOf(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), "holdfast-utl-"));
  t.after(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

function store(root: string, directory: string, name: string, bytes: Buffer | string = ""): string {
  mkdirSync(join(root, directory), { recursive: true });
  writeFileSync(join(root, directory, name), bytes);
  return join(root, directory, name);
}

test("backup verify: fails if only an earlier incarnation has a snapshot", async (t) => {
  const root = directoryOf(t);
  store(root, "aa-1", snapshotAt(10).name);
  store(root, "bb-1", segmentAt(2_000_000_001, 2_000_000_002).name);
  const { code, stderr } = await backup("verify", "--from", root);
  assert.equal(code, 1);
  assert.match(stderr, /bb-1 holds later writes, up to revision 2000000002, but no snapshot/);
});

test("backup list: shows ranges across members, single snapshots and gaps, without reading a file", async (t) => {
  const root = directoryOf(t);
  const files = {
    "aa-1": [snapshotAt(10), snapshotAt(20), segmentAt(21, 30)],
    "aa-2": [segmentAt(31, 40), snapshotAt(50), segmentAt(51, 52), segmentAt(55, 58)],
    "bb-1": [snapshotAt(1, 59_000)],
  };
  for (const [directory, own] of Object.entries(files)) {
    for (const { name } of own) store(root, directory, `${name}.zst.age`);
  }
  const { code, stdout } = await backup("list", "--from", root);
  assert.equal(code, 0);
  const rows = stdout.split("\n").filter((line) => line.includes("1970"));
  assert.deepEqual(
    rows.map((line) =>
      line
        .replaceAll(/1970-01-01T00:00:|\.000Z|\|/g, "")
        .replaceAll(/ +/g, " ")
        .trim(),
    ),
    [
      "aa 10 10 10 10 this revision",
      "aa 20 20 40 40 every revision",
      "aa 40 41 50 49 nothing: gap",
      "aa 50 50 52 52 every revision",
      "aa 52 53 58 58 nothing: a WAL file is missing",
      "bb 59 1 59 1 this revision",
    ],
  );
  assert.match(stdout, /a restore needs --incarnation/);
  const { histories, needsIncarnation } = JSON.parse(
    (await backup("list", "--from", root, "-w", "json")).stdout,
  );
  assert.equal(needsIncarnation, true);
  assert.deepEqual(histories[0].directories, [join(root, "aa-1"), join(root, "aa-2")]);
  assert.deepEqual(histories[0].gaps[1], {
    after: { time: "1970-01-01T00:00:40.000Z", revision: 40 },
    before: { time: "1970-01-01T00:00:50.000Z", revision: 50 },
  });
  assert.deepEqual([histories[0].unreachable.revision, histories[1].unreachable], [58, null]);
});

test("backup list: a rehearsed restore beside the live cluster is not called unrelated", async (t) => {
  const root = directoryOf(t);
  for (const { name } of [snapshotAt(10), segmentAt(11, 30)]) store(root, "aa-1", name);
  store(root, "bb-1", snapshotAt(2_000_000_000, 20_000).name);
  const { stdout } = await backup("list", "--from", root);
  assert.match(stdout, /ran at the same time, .*, so a restore needs --incarnation/);
});

test("backup list and verify: a missing, empty or wrong location fails with the reason", async (t) => {
  const root = directoryOf(t);
  const cases: [string[], RegExp][] = [
    [[], /"from"/],
    [["--from", root, "more"], /takes no argument/],
    [["--from", ""], /must not be empty/],
    [["--from", root], /holds no backups/],
    [["--from", join(root, "none")], /does not exist/],
    [["--from", store(root, "", "snap.db")], /is a file; to check a snapshot/],
    [["--from", "gs://bucket"], /gs:\/\/ is not supported/],
  ];
  for (const command of ["list", "verify"]) {
    for (const [args, message] of cases) {
      const { code, stdout, stderr } = await backup(command, ...args);
      assert.deepEqual([code > 0, stdout], [true, ""], args.join(" "));
      assert.match(stderr, message);
    }
  }
});

test("backup verify: restores for real, fails for old, corrupt or missing files, and leaves nothing behind", async (t) => {
  const fixture = await Fixture.open();
  await fixture.pass(2_000);
  for (let round = 0; round < 2; round += 1) {
    await fixture.member.write(15);
    await fixture.pass(10_000);
  }
  const [root, scratch] = [directoryOf(t), directoryOf(t)];
  const { snapshots, segments } = await fixture.chain();
  const paths: string[] = [];
  for (const { path, name } of [...snapshots, ...segments]) {
    const bytes = await buffer(fixture.location.read(path));
    paths.push(store(root, `aa-${paths.length + 1}`, name, bytes));
  }
  const verify = async (...args: string[]) => {
    const answer = await backup("verify", "--from", root, "--scratch-dir", scratch, ...args);
    assert.deepEqual(readdirSync(scratch), []);
    return answer;
  };
  const refusal = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await verify(...args);
    assert.deepEqual([code, stdout], [1, ""], stderr);
    return stderr;
  };
  const [, first = "", last = ""] = paths;
  const redate = (from: string, timeMs: number): string => {
    const to = from.replace(/[^/]*Z_/, `${new Date(timeMs).toISOString()}_`);
    renameSync(from, to);
    return to;
  };
  const recent = redate(last, Date.now() - 7_200_000);
  const good = await verify("-w", "json", "--max-age", "3h");
  assert.equal(good.code, 0, good.stderr);
  const { revision, keys, files, digests } = JSON.parse(good.stdout);
  assert.deepEqual([revision, files], [fixture.member.position.revision, 3]);
  assert.ok(keys > 0 && digests > 0);
  // Each restore starts several threads.
  await t.test("old or corrupt files, --to-revision", { skip: SKIP_UNLESS_LONG }, async () => {
    assert.match(await refusal("--max-age", "1h"), /is 2h\w+ old, more than --max-age 1h/);
    redate(recent, Date.now() + 7_200_000);
    assert.match(await refusal("--max-age", "1h"), /ahead, so its age is unknown/);
    writeFileSync(first, "not a WAL file");
    assert.ok((await refusal()).includes(basename(first)));
    assert.match((await verify("--to-revision", "1")).stdout, /^Restored revision 1 of /);
  });
  rmSync(first);
  assert.match(await refusal(), /are missing from/);
});
