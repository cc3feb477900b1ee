/** No command that root runs on a service's data directory lends root's rights to that user. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, linkSync, mkdirSync, readdirSync, renameSync } from "node:fs";
import { statSync, symlinkSync, writeFileSync } from "node:fs";
import { describe, type TestContext, test } from "node:test";
import { giveOwner } from "#host";
import { DISASTER } from "../../../src/programs/disaster/command.ts";
import { runUtl, UTL } from "../../../src/programs/utl/registry.ts";
import { withRestoreTarget } from "../../../src/programs/utl/restore-target.ts";
import { makeMember, temporary } from "../../support/fixtures/disaster.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import { holdfastCommand, ROOT, run } from "../../support/harness/process.ts";

const USER = 12_345;
const NO_DIRECTORY = "takes no data directory";
const ONLY_READS = "changes nothing in the directory, and only root gets what it reads";

/** Each command's arguments for a data directory, or why it may keep root's rights. */
const COMMANDS: Readonly<Record<string, string | ((data: string) => string[])>> = {
  "utl defrag": (data) => ["--data-dir", data],
  "utl hashkv": (data) => [data],
  "utl migrate": (data) => ["--data-dir", data, "--target-version=3.7"],
  "utl export-to-etcd": (data) => ["--data-dir", data],
  "disaster inspect": (data) => [data],
  "disaster recover": (data) => [data, "--yes"],
  "ctl defrag": (data) => ["--data-dir", data],
  "ctl backup": (data) => ["--data-dir", data, "--backup-dir", `${data}-backup`],
  "utl snapshot restore": "locks the user out, as a test below shows",
  "disaster restore": "builds a draft that the user cannot reach; see its restore.test.ts",
  "utl snapshot status": ONLY_READS,
  "utl dump": ONLY_READS,
  "utl diff": ONLY_READS,
  "utl rehearse": ONLY_READS,
  ...Object.fromEntries(
    ["check", "info", "buckets", "stats", "keys", "get", "pages", "page"].map((name) => [
      `utl bbolt ${name}`,
      ONLY_READS,
    ]),
  ),
  "utl backup list": NO_DIRECTORY,
  "utl backup verify": NO_DIRECTORY,
  "utl snapshot save": NO_DIRECTORY,
  "utl version": NO_DIRECTORY,
};

test("root's commands: every offline command has a row", () => {
  const names = [UTL, DISASTER].flatMap(({ commands }, at) =>
    commands.map(({ name }) => `${at === 0 ? "utl" : "disaster"} ${name}`),
  );
  const isOther = (name: string): boolean => /^\w+ (completion|__complete|help)/.test(name);
  assert.deepEqual(
    names.filter((name) => !isOther(name) && !(name in COMMANDS)),
    [],
  );
});

async function serviceData(t: TestContext, mode = 0o755) {
  const root = temporary(t);
  chmodSync(root, mode);
  const data = `${root}/data`;
  const more = [{ kind: "clusterVersionSet", version: "3.7.0" } as const];
  await makeMember(data, { more, unapplied: 0, uncommitted: 0 });
  execFileSync("chown", ["-R", `${USER}:54321`, data]);
  return { root, data };
}

/** Replaces the store with a link to one that only root can read. Returns its files' state. */
function linkToRootsStore(root: string, data: string): () => string[] {
  const secret = `${root}/secret`;
  mkdirSync(secret, 0o700);
  renameSync(`${data}/member/store`, `${secret}/store`);
  execFileSync("chown", ["-R", "0:0", secret]);
  symlinkSync(`${secret}/store`, `${data}/member/store`);
  return () =>
    readdirSync(secret, { recursive: true }).map((name) => {
      const { uid, mtimeMs } = statSync(`${secret}/${name}`);
      return `${name} ${uid} ${mtimeMs}`;
    });
}

/** Runs Holdfast from a directory that only root can enter. */
function runPrivately(root: string, words: readonly string[]) {
  const place = `${root}/private/holdfast`;
  mkdirSync(place, { recursive: true, mode: 0o700 });
  const { program, args } = holdfastCommand();
  const line = [program, ...args].map((word) => word.replace(ROOT.replace(/\/$/, ""), place));
  const script = 'mount --bind "$1" "$2" && shift 2 && exec "$@"';
  return run("unshare", ["-m", "sh", "-c", script, "-", ROOT, place, ...line, ...words], {
    env: words[1] === "backup" ? { ETCDCTL_API: "2" } : {},
  });
}

async function defragError(data: string): Promise<string> {
  let said = "";
  const stderr = (text: string): void => void (said += text);
  assert.equal(await runUtl(["defrag", "--data-dir", data], { stdout: stderr, stderr }), 1);
  return said;
}

describe("root's commands", { skip: process.getuid?.() !== 0 || namespacesMissing() }, () => {
  for (const [name, argumentsOf] of Object.entries(COMMANDS)) {
    if (typeof argumentsOf === "string") continue;
    test(`${name}: from a private installation → works, but follows no link to root's files`, async (t) => {
      for (const isLinked of [false, true]) {
        const { root, data } = await serviceData(t);
        const stateOf = isLinked ? linkToRootsStore(root, data) : () => [];
        const before = stateOf();
        const words = [...name.split(" "), ...argumentsOf(data)];
        const { code, stdout, stderr } = await runPrivately(root, words);
        assert.equal(code !== 0, isLinked, stdout + stderr);
        assert.deepEqual(stateOf(), before);
      }
    });
  }

  test("asMemberUser: a copy that its user cannot reach → refused if it leads elsewhere", async (t) => {
    for (const [plant, refusal] of [
      [linkToRootsStore, /store is a symbolic link/],
      [(_, data) => chownSync(`${data}/member/format`, 0, 0), /format belongs to uid 0/],
      [
        (_, data) => {
          writeFileSync(`${data}/conversion.json`, "");
          chownSync(`${data}/conversion.json`, USER, 0);
        },
        /another user's unfinished operation/,
      ],
    ] satisfies [(root: string, data: string) => unknown, RegExp][]) {
      const { root, data } = await serviceData(t, 0o700);
      plant(root, data);
      assert.match(await defragError(data), refusal);
    }
  });

  test("asMemberUser: the directory and its member have different owners → not as root", async (t) => {
    for (const [path, refusal] of [
      ["/member", /belongs to uid 12345, who could replace/],
      ["", /runs as uid 12345/],
    ] as const) {
      const { root, data } = await serviceData(t);
      chmodSync(data, 0o755);
      linkToRootsStore(root, data);
      chownSync(data + path, 0, 0);
      assert.match(await defragError(data), refusal);
    }
  });

  test("snapshot restore: the user is locked out meanwhile, and a link for its lock is refused", async (t) => {
    const root = temporary(t);
    const dataDirectory = `${root}/data`;
    mkdirSync(dataDirectory, 0o750);
    chownSync(dataDirectory, USER, 54_321);
    const access = (): number[] => [
      statSync(dataDirectory).uid,
      statSync(dataDirectory).mode & 0o777,
    ];
    const target = { dataDirectory, walDirectory: undefined };
    assert.deepEqual(await withRestoreTarget(target, async () => access()), [0, 0o700]);
    assert.deepEqual(access(), [USER, 0o750]);
    symlinkSync(root, `${dataDirectory}/lock`);
    await assert.rejects(
      withRestoreTarget(target, async () => access()),
      /is or holds a link/,
    );
  });

  test("giveOwner: a hard link to a file elsewhere → that file keeps its owner", (t) => {
    const root = temporary(t);
    mkdirSync(`${root}/data`);
    for (const [file, link] of [
      ["secret", "data/planted"],
      ["data/store", "data/db"],
    ]) {
      writeFileSync(`${root}/${file}`, "");
      linkSync(`${root}/${file}`, `${root}/${link}`);
    }
    giveOwner({ uid: USER, gid: USER }, `${root}/data`);
    assert.deepEqual(
      ["secret", "data/db"].map((name) => statSync(`${root}/${name}`).uid),
      [0, USER],
    );
  });
});
