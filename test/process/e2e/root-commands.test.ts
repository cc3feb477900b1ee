/** No command that root runs on a service's data directory lends root's rights to that user. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, linkSync, mkdirSync, readdirSync, renameSync } from "node:fs";
import { existsSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { describe, type TestContext, test } from "node:test";
import { noteLocation } from "#backup";
import { asMemberUser, giveOwner, hostDisk } from "#host";
import { askAgent } from "../../../src/programs/disaster/agent-socket.ts";
import { DISASTER } from "../../../src/programs/disaster/command.ts";
import { readBackups } from "../../../src/programs/disaster/read-backups.ts";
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
  "utl snapshot restore": "builds a draft that the user cannot reach, as a test below shows",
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

  test("asMemberUser: a directory that its user cannot reach by its path → still not as root", async (t) => {
    const { root, data } = await serviceData(t, 0o700);
    const asUser = await asMemberUser({ directory: data }, async ({ directory }) => [
      process.geteuid?.(),
      existsSync(`${directory}/member/format`),
    ]);
    assert.deepEqual(asUser, [USER, true]);
    const stateOf = linkToRootsStore(root, data);
    const before = stateOf();
    const said = await defragError(data);
    assert.ok(said.includes(`${data}/member/store`) && !said.includes("/proc/"), said);
    assert.deepEqual(stateOf(), before);
  });

  test("disaster: a copy of member/ in root's empty directory → usable; any other directory stays root's", async (t) => {
    const { root, data } = await serviceData(t);
    const [copy, other] = [`${root}/copy`, `${root}/other`];
    for (const path of [copy, other]) {
      mkdirSync(path, 0o700);
      execFileSync("cp", ["-a", `${data}/member`, `${path}/member`]);
    }
    const { code, stdout, stderr } = await runPrivately(root, ["disaster", copy]);
    assert.doesNotMatch(stdout, /FAULT/);
    assert.equal(code, 0, stdout + stderr);
    writeFileSync(`${other}/secret`, "");
    await asMemberUser({ directory: other }, async () => undefined);
    assert.equal(statSync(other).uid, 0);
  });

  test("asMemberUser: member/ is missing → as the owner of the directory, or of its journal", async (t) => {
    const { data } = await serviceData(t);
    renameSync(`${data}/member`, `${data}/aside`);
    const user = () => asMemberUser({ directory: data }, async () => process.geteuid?.());
    assert.equal(await user(), USER);
    chownSync(data, 0, 0);
    chmodSync(data, 0o755);
    assert.equal(await user(), 0);
    writeFileSync(`${data}/conversion.json`, "");
    chownSync(`${data}/conversion.json`, USER, 0);
    assert.equal(await user(), USER);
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

  test("snapshot restore: the directories stay the user's throughout, and root follows no link", async (t) => {
    const root = temporary(t);
    const [home, secret] = [`${root}/home`, `${root}/secret`];
    const target = { dataDirectory: `${home}/data`, walDirectory: `${home}/wal` };
    for (const path of [home, secret]) mkdirSync(path, 0o700);
    chownSync(home, USER, 54_321);
    const restoring = withRestoreTarget(target, async ({ dataDirectory, walDirectory }) => {
      // This is what a kill would leave.
      for (const path of Object.values(target)) assert.equal(statSync(path).uid, USER);
      assert.ok(existsSync(`${target.dataDirectory}/restore.unfinished`));
      renameSync(target.walDirectory, `${home}/aside`);
      symlinkSync(secret, target.walDirectory);
      const wal = walDirectory ?? `${dataDirectory}/member/wal`;
      mkdirSync(wal, { recursive: true });
      writeFileSync(`${wal}/0.wal`, "");
    });
    await assert.rejects(restoring, /EACCES|permission denied/i);
    assert.deepEqual(readdirSync(secret), []);
  });

  test("disaster: agent.sock or the backup location leads to root's files → not followed", async (t) => {
    const { root, data } = await serviceData(t);
    const secret = `${root}/secret`;
    mkdirSync(secret, 0o700);
    const server = createServer((socket) => socket.resume().end("{}"));
    t.after(() => server.close());
    await once(server.listen(`${secret}/socket`), "listening");
    symlinkSync(`${secret}/socket`, `${data}/agent.sock`);
    await assert.rejects(askAgent(data, "check"), /agent\.sock is a link/);

    await noteLocation(hostDisk, data, { location: secret, allowsInstanceMetadata: false });
    execFileSync("chown", ["-hR", `${USER}`, data]);
    const { errors } = await readBackups([{ directory: data, walDirectory: undefined }]);
    assert.match(errors.join(), /EACCES|permission denied/i);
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
