import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { test } from "node:test";
import { noteLocation } from "#backup";
import { pathsOf } from "#datadir";
import { hostDisk, lockDirectory } from "#host";
import { coverage } from "#lineage";
import type { PeerAnswer } from "./ask-peers.ts";
import { runDisaster } from "./command.ts";
import { makeMember, temporary } from "../../../test/support/fixtures/disaster.ts";
import { readSurvivor } from "./survivor.ts";

function disaster(...args: string[]) {
  return disasterWith({ kind: "silent", error: "connection refused" }, ...args);
}

/** Every peer gives `answer`. */
async function disasterWith(answer: PeerAnswer, ...args: string[]) {
  let stdout = "";
  let stderr = "";
  const code = await runDisaster(args, {
    stdout: (text) => void (stdout += text),
    stderr: (text) => void (stderr += text),
    isTerminal: false,
    askPeer: async () => answer,
  });
  return { code, stdout, stderr };
}

test("holdfast disaster: reports each directory, the most advanced one, and the next command", async (t) => {
  const root = temporary(t);
  await makeMember(`${root}/m1`, { members: [1n, 2n, 3n, 4n, 5n], puts: 4 });
  await makeMember(`${root}/m 2`, { members: [1n, 2n, 3n, 4n, 5n], puts: 6, id: 2n });
  const { code, stdout } = await disaster(`${root}/m1`, `${root}/m 2`);
  assert.equal(code, 0, stdout);
  for (const line of [
    "  member        m1, id 1\n  cluster       c1\n  members       m1, m2, m3, m4, m5\n  term          4\n",
    "  last entry    index 14, term 4\n  committed     index 12 (last known)\n",
    "  applied       index 9, in the store\n  revision      1, 0 keys, hash ",
    "  integrity     intact: all store and WAL checksums verified\n",
    `Most advanced: ${root}/m 2 (last term 4, index 16)\n`,
    "  every acknowledged write after index 16: 3 of 5 voting members are lost (m3, m4, m5),\n",
    `run:\n\n  holdfast disaster recover '${root}/m 2' --yes\n`,
  ]) {
    assert.ok(stdout.includes(line), `${line}not in\n${stdout}`);
  }
});

test("holdfast disaster recover: without --yes, only reports and changes nothing", async (t) => {
  const directory = temporary(t);
  await makeMember(directory);
  const { code, stdout } = await disaster("recover", directory);
  assert.equal(code, 1);
  assert.match(stdout, /holdfast disaster recover \S+ --yes\n$/);
  assert.deepEqual(readdirSync(directory).sort(), ["member"]);
});

test("holdfast disaster recover: --yes recovers, keeps the old data and prints next steps; a rerun only reprints", async (t) => {
  const directory = temporary(t);
  await makeMember(directory);
  const first = await disaster("recover", directory, "--yes");
  assert.equal(first.code, 0, first.stderr);
  assert.match(first.stdout, /is now a single-member cluster\.\n/);
  assert.match(first.stdout, /keys +20 \(all that this member had\)\n/);
  assert.match(first.stdout, /revision +1000000021 \(was 21\)/);
  assert.match(first.stdout, new RegExp(`kept +${directory}/before-disaster-\\d{8}T\\d{6}Z\n`));
  assert.match(first.stdout, /member add m3 --learner --peer-urls=http:\/\/10\.0\.0\.3:2380/);
  const again = await disaster("recover", directory, "--yes");
  assert.equal(again.code, 0, again.stderr);
  assert.match(again.stdout, /was already recovered and has not been started since/);
  const told = (text: string): string => text.slice(text.indexOf(`${directory} is now a`));
  assert.equal(told(again.stdout), told(first.stdout));
  const kept = readdirSync(directory).filter((name) => name.startsWith("before-disaster-"));
  assert.equal(kept.length, 1);
  const inspected = await disaster(directory);
  assert.match(inspected.stdout, /recovered +yes, and not started since/);
  assert.match(inspected.stdout, /revision +1000000021, 20 keys/);
  assert.equal(inspected.code, 1, "it is a cluster of one: there is nothing to recover");
});

test("holdfast disaster: a directory in use is refused with the process ID and left unchanged", async (t) => {
  const directory = temporary(t);
  await makeMember(directory);
  const before = (await readSurvivor({ directory, walDirectory: undefined })).store;
  const lock = await lockDirectory(directory);
  const inspected = await disaster(directory);
  const recovered = await disaster("recover", directory, "--yes");
  await lock.release();
  assert.equal(inspected.code, 1);
  assert.match(inspected.stdout, new RegExp(`FAULT .*in use by process ${process.pid}: stop it`));
  assert.match(inspected.stdout, /^NO: a directory is in use.* stop that member and try again$/m);
  assert.equal(recovered.code, 1);
  assert.match(recovered.stderr, new RegExp(`in use by process ${process.pid}: stop it first`));
  assert.deepEqual((await readSurvivor({ directory, walDirectory: undefined })).store, before);
});

test("holdfast disaster: inspect reports an interrupted recovery, and recover finishes it", async (t) => {
  const directory = temporary(t);
  await makeMember(directory);
  assert.equal((await disaster("recover", directory, "--yes")).code, 0);
  await hostDisk.makeDirectory(`${directory}/disaster.ready`);
  const inspected = await disaster(directory);
  assert.match(inspected.stdout, /To finish the recovery, run:\n\n {2}holdfast disaster recover/);
  const { code, stdout } = await disaster("recover", directory, "--yes");
  assert.equal(code, 0);
  assert.match(stdout, /interrupted recovery of .* is now finished/);
  assert.equal(await hostDisk.exists(`${directory}/disaster.ready`), false);
});

test("holdfast disaster: a surviving majority or invalid arguments are refused with the reason", async (t) => {
  const root = temporary(t);
  await makeMember(`${root}/m1`, {});
  await makeMember(`${root}/m3`, { id: 3n });
  const { code, stdout } = await disaster("recover", `${root}/m1`, `${root}/m3`, "--yes");
  assert.equal(code, 1);
  assert.match(stdout, /NO: these are 2 of 3 voting members, a majority: no recovery is needed/);
  assert.equal((await disaster()).code, 2);
  assert.equal((await disaster("--nonsense", root)).code, 2);
  assert.equal((await disaster("--help")).code, 0);
  const uneven = await disaster(`${root}/m1`, `${root}/m3`, "--wal-dir", "/w");
  assert.equal(uneven.code, 1);
  assert.match(uneven.stderr, /--wal-dir was given 1 times for 2 directories/);
  assert.match((await disaster(`${root}/m1`, `${root}/m1`)).stderr, /given twice/);
  assert.match((await disaster("recover", `${root}/m9`, "--yes")).stderr, /m9 does not exist/);
});

async function committedIn(directory: string) {
  return (await readSurvivor({ directory, walDirectory: undefined })).storedWrites.committed;
}

test("holdfast disaster: the backups are newer → it says so, and a recovery discards them and exceeds their revisions", async (t) => {
  const root = temporary(t);
  const [directory, location] = [`${root}/m1`, `${root}/backups`];
  await makeMember(directory);
  await makeMember(`${root}/lost`, { puts: 50, uncommitted: 0 });
  await noteLocation(hostDisk, directory, { location, allowsInstanceMetadata: false });
  const unread = await disaster(directory);
  assert.equal(unread.code, 0);
  assert.match(unread.stdout, /WARNING: the backups cannot be read.*backups does not exist/);

  mkdirSync(`${location}/c1-2`, { recursive: true });
  const prefix = `${location}/c1-2/2026-11-21T15:00:00.000Z`;
  writeFileSync(`${prefix}_etcd_r51_i56.db`, "");
  assert.match(
    (await disaster(directory)).stdout,
    /reach revision 51, with an unknown number of writes that \S+ lacks\.\n.*\n +holdfast utl snapshot restore/,
  );
  const lost = await committedIn(`${root}/lost`);
  writeFileSync(`${prefix}_lineage_i56.json`, JSON.stringify(lost));
  const { stdout } = await disaster("recover", directory, "--yes");
  assert.match(stdout, /reach revision 51, with 30 writes/);
  assert.doesNotMatch(stdout, /Most advanced/);
  assert.match(stdout, /revision +1000000051 \(was 21\)/);
  assert.equal(coverage(await committedIn(directory), lost), "discarded");
});

test("holdfast disaster: a survivor has a later term but fewer writes → the other is chosen", async (t) => {
  const root = temporary(t);
  await makeMember(`${root}/m1`);
  await makeMember(`${root}/m2`, { id: 2n, term: 9, puts: 0, unapplied: 0, uncommitted: 0 });
  const { code, stdout } = await disaster(`${root}/m1`, `${root}/m2`);
  assert.equal(code, 0, stdout);
  assert.ok(stdout.endsWith(`recover ${root}/m1 --yes\n`), stdout);
});

test("holdfast disaster: two survivors have forked → it shows that, and its command discards the other's writes", async (t) => {
  const [first, second] = [temporary(t), temporary(t)];
  await makeMember(first);
  await makeMember(second, { id: 2n, term: 9 });
  const { stdout } = await disaster(first, second);
  assert.ok(
    stdout.includes(`${first} is at revision 21, with 20 writes that ${second} lacks`),
    stdout,
  );
  const words = /holdfast disaster (recover .*)\n$/.exec(stdout)?.[1]?.split(" ") ?? [];
  const recovery = await disaster(...words);
  assert.equal(recovery.code, 0);
  assert.match(recovery.stdout, /utl diff DATA-OF-A-LOST-HOST$/m, "they parted before any --since");
  const { logged } = (await readSurvivor({ directory: first, walDirectory: undefined }))
    .storedWrites;
  assert.equal(coverage(await committedIn(second), logged), "discarded");
});

test("holdfast disaster: control characters in what it reads → none is printed", async (t) => {
  const directory = `${temporary(t)}/m\x1b[2J\r`;
  const failed = await disaster(directory);
  await makeMember(directory);
  const { stdout } = await disaster(directory);
  assert.match(stdout, /recover \$'\S+m\\033\\1332J\\015' --yes/);
  assert.doesNotMatch(stdout + failed.stdout + failed.stderr, /(?!\n)\p{Cc}/u);
});

test("holdfast disaster: the peers are asked → only those that do not respond are called lost", async (t) => {
  const directory = `${temporary(t)}/m1`;
  await makeMember(directory, { members: [1n, 2n, 3n], puts: 4 });
  const member = { kind: "member", clusterId: 0xc1n, hasLeader: true } as const;
  const served = await disasterWith(member, directory);
  assert.equal(served.code, 1);
  assert.match(served.stdout, /^m2 is running at \S+, and reports a leader[^]*needs no recovery/m);
  assert.doesNotMatch(served.stdout, /are lost|disaster recover/);
  for (const [answer, says] of [
    [{ ...member, hasLeader: false }, /reports no leader[^]*are not here \(m2, m3\)/],
    [{ ...member, hasLeader: undefined }, /does not say whether it has a leader[^]*are not here/],
    [
      { kind: "unknown", error: "bad certificate" },
      /m2 may be running.*bad certificate[^]*not here/,
    ],
    [{ ...member, clusterId: 7n }, /cluster 7 runs there[^]*are lost \(m2, m3\)/],
    [{ kind: "silent", error: "no route" }, /m3 does not respond at \S+ \(no route\)[^]*are lost/],
  ] as const)
    assert.match((await disasterWith(answer, directory)).stdout, says);
});

test("holdfast disaster: nothing answers on the default directory → says only what its lock shows", async (t) => {
  const directory = temporary(t);
  const errorAt = async (path: string): Promise<string> => {
    let text = "";
    const print = (more: string): void => void (text += more);
    const env = { ETCD_DATA_DIR: path };
    await runDisaster([], { stdout: print, stderr: print, isTerminal: false, env });
    return text;
  };
  assert.match(await errorAt(directory), /nothing is running on/);
  assert.match(await errorAt(`${directory}/missing`), /nothing is running on/);
  writeFileSync(`${directory}/file`, "");
  assert.match(await errorAt(`${directory}/file/data`), /cannot tell whether .*ENOTDIR/);
  const lock = await lockDirectory(directory);
  const locked = await errorAt(directory);
  await lock.release();
  assert.match(locked, /the process that uses \S+ does not answer/);
});

const AS_ROOT = { skip: process.getuid?.() === 0 ? false : "only root can become another user" };

/** A member of user 12345, with a separate WAL directory, in a directory of root with `mode`. */
async function memberOfService(t, mode) {
  const root = temporary(t);
  chmodSync(root, mode);
  const [directory, walDirectory] = [`${root}/data`, `${root}/wal`];
  await makeMember(directory, { walDirectory });
  execFileSync("chown", ["-R", "12345:54321", directory, walDirectory]);
  return { root, directory, words: ["recover", directory, "--wal-dir", walDirectory, "--yes"] };
}

for (const [place, mode] of [
  ["can", 0o755],
  ["cannot", 0o700],
])
  test(
    `holdfast disaster recover: as root, where the member's user ${place} reach → that user owns all`,
    AS_ROOT,
    async (t) => {
      const { root, words } = await memberOfService(t, mode);
      const { code, stdout, stderr } = await disaster(...words);
      assert.equal(code, 0, stdout + stderr);
      assert.equal(process.geteuid(), 0);
      const names = readdirSync(root, { recursive: true }).filter((name) =>
        /^(data\/member|wal\/)/.test(name),
      );
      assert.ok(names.length > 5);
      for (const name of names) assert.equal(statSync(`${root}/${name}`).uid, 12_345, name);
    },
  );

test(
  "holdfast disaster recover: as root, a link to a file of root → its content is not copied",
  AS_ROOT,
  async (t) => {
    const { root, directory, words } = await memberOfService(t, 0o755);
    writeFileSync(`${root}/secret`, "only for root", { mode: 0o600 });
    const { revocations } = pathsOf(directory);
    rmSync(revocations, { force: true });
    symlinkSync(`${root}/secret`, revocations);
    const { code, stderr } = await disaster(...words);
    assert.equal(code, 1);
    assert.match(stderr, /revocations.json \(EACCES\).* runs as uid 12345/);
  },
);
