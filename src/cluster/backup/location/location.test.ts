/** Compressed and encrypted backups, on a simulated disk. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import {
  generateHybridIdentity,
  generateX25519Identity,
  identityToRecipient,
} from "age-encryption";
import { writeChunks } from "#datadir";
import { SimulatedDisk } from "#fakes";
import { emptyPutRequest } from "#wire";
import {
  DIRECTORY,
  FakeMember,
  Fixture,
  SETTINGS,
} from "../../../../test/support/fixtures/backup.ts";
import { SKIP_UNLESS_LONG } from "../../../../test/support/harness/long-suite.ts";
import { checkRecipients, readIdentities } from "../format/age-keys.ts";
import { ARCHIVE_BUFFER_BYTES } from "../limits.ts";
import type { CodingOptions } from "./location.ts";

const identity = await generateX25519Identity();
const recipient = await identityToRecipient(identity);
const ENCRYPTED = { isCompressed: true, recipients: [recipient], identities: [identity] };

/** Restarts the service with `coding`, and backs up two rounds of writes. */
async function backUp(fixture: Fixture, coding: CodingOptions): Promise<void> {
  fixture.killService();
  fixture.coding = coding;
  for (let round = 0; round < 2; round += 1) {
    await fixture.member.write(8);
    await fixture.pass(12_000);
  }
}

async function put(disk: SimulatedDisk, path: string, bytes: Buffer): Promise<void> {
  await writeChunks(disk, path, [bytes]);
}

test("backups: a chain of plain, compressed and encrypted files restores", async () => {
  const fixture = await Fixture.open();
  const codings = [{}, { isCompressed: true }, { ...ENCRYPTED, isCompressed: false }, ENCRYPTED];
  for (const coding of codings) await backUp(fixture, coding);
  const { snapshots, segments } = await fixture.chain();
  const suffixes = new Set(segments.map(({ name }) => name.replace(/.*\.wal/, "")));
  assert.deepEqual([snapshots.length, [...suffixes]], [1, ["", ".zst", ".age", ".zst.age"]]);
  assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
});

test("backups: a restart without recipients beside encrypted files → a warning", async () => {
  const fixture = await Fixture.open();
  const isWarned = (): boolean => JSON.stringify(fixture.lines).includes("set --backup-encrypt-to");
  for (const coding of [{}, ENCRYPTED, ENCRYPTED]) await backUp(fixture, coding);
  assert.equal(isWarned(), false);
  await backUp(fixture, {});
  assert.equal(isWarned(), true);
});

test("backups: a new member without recipients continues encrypted files → one warning", async () => {
  const fixture = await Fixture.open({ hasOneUploader: true });
  await backUp(fixture, ENCRYPTED);
  await fixture.disk.rename(DIRECTORY, DIRECTORY.replace(/-\w+$/, "-ff"));
  await backUp(fixture, {});
  const warnings = fixture.lines.filter(({ message }) => message.includes("--backup-encrypt-to"));
  assert.equal(warnings.length, 1);
});

test("backups: without the key, a member resumes its own timeline and leaves another", async () => {
  const fixture = await Fixture.open();
  await backUp(fixture, ENCRYPTED);
  await backUp(fixture, ENCRYPTED);
  assert.equal((await fixture.disk.list("/backups")).length, 1);
  assert.equal((await fixture.chain()).snapshots.length, 1);
  fixture.killService();
  const other = await FakeMember.open();
  for (let at = 0; at < 40; at += 1) {
    await other.apply({ kind: "put", put: { ...emptyPutRequest(), key: "of another history" } });
  }
  const rolledBack = new Fixture(other, SETTINGS, fixture.disk);
  rolledBack.time.advance(600_000);
  await backUp(rolledBack, ENCRYPTED);
  assert.equal((await fixture.disk.list("/backups")).length, 2);
});

test("backups: a missing or wrong key, or a truncated or foreign file, is refused by name", async () => {
  const fixture = await Fixture.open();
  await backUp(fixture, ENCRYPTED);
  await backUp(fixture, ENCRYPTED);
  const { snapshots, segments } = await fixture.chain();
  const paths = [...snapshots, ...segments].map(({ name }) => `${DIRECTORY}/${name}`);
  const refused = (path: string | undefined, text: RegExp) =>
    assert.rejects(fixture.restore({}), ({ message }: Error) => {
      assert.ok(path !== undefined && message.includes(path), message);
      assert.match(message, text);
      return true;
    });
  fixture.coding = {};
  await refused(paths[0], /is encrypted; give .* --identity/);
  fixture.coding = { identities: [await generateX25519Identity()] };
  await refused(paths[0], /is encrypted to another key; give the matching --identity/);
  fixture.coding = ENCRYPTED;
  for (const path of [paths[0], paths[2]] as string[]) {
    const bytes = await fixture.disk.readFile(path);
    for (const bad of [bytes.subarray(0, -1), Buffer.from("<html>")]) {
      await put(fixture.disk, path, bad);
      await refused(path, /is corrupt, truncated or not a backup .*; move it out/);
    }
    await put(fixture.disk, path, await fixture.disk.readFile(paths[1] as string));
    await refused(path, /truncated|its name says/);
    await put(fixture.disk, path, bytes);
  }
  assert.equal((await fixture.restore({})).revision, fixture.member.position.revision);
});

test("backups: a backlog larger than the buffer becomes one compressed file, which restores", {
  skip: SKIP_UNLESS_LONG,
}, async () => {
  const fixture = await Fixture.open();
  await backUp(fixture, { isCompressed: true });
  const { member } = fixture;
  // HashKV after each write would dominate the test's time.
  member.hashKv = () => Promise.resolve({ hash: 0, compactRevision: -1, hashRevision: 0 });
  const value = Buffer.alloc(ARCHIVE_BUFFER_BYTES / 10, "value");
  for (let at = 0; at < 12; at += 1) {
    await member.apply({ kind: "put", put: { ...emptyPutRequest(), key: "large", value } });
  }
  await fixture.pass(1_000);
  assert.equal(fixture.service.metrics.archivedIndex, member.position.applied.index);
  assert.equal((await fixture.restore({})).revision, member.position.revision);
});

test("backups: a restore fetches several WAL files at once", async () => {
  const fixture = await Fixture.open();
  for (let round = 0; round < 3; round += 1) await backUp(fixture, { isCompressed: true });
  const { disk } = fixture;
  const open = disk.open.bind(disk);
  let [waiting, most] = [0, 0];
  disk.open = async (path, mode) => {
    waiting += 1;
    most = Math.max(most, waiting);
    await setImmediate();
    waiting -= 1;
    return open(path, mode);
  };
  await fixture.restore({});
  assert.equal(most, (await fixture.chain()).segments.length);
  assert.ok(most >= 4);
});

test("backups: a location that fails or hangs is reported as a problem until it works again", async () => {
  const hang = Promise.withResolvers<void>();
  let isHanging = false;
  const disk = new SimulatedDisk({ delay: () => (isHanging ? hang.promise : Promise.resolve()) });
  const fixture = new Fixture(await FakeMember.open(), SETTINGS, disk);
  await backUp(fixture, {});
  const problem = () => fixture.service.metrics.problem;
  assert.equal(problem(), undefined);
  disk.capacityBytes = 0;
  await fixture.member.write(5);
  await fixture.pass(12_000);
  assert.match(problem() ?? "", /ENOSPC/);
  disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await fixture.pass(30_000);
  assert.equal(problem(), undefined);
  isHanging = true;
  await fixture.member.write(5);
  for (let second = 0; second < 80; second += 1) {
    fixture.time.advance(1_000);
    await setImmediate();
  }
  assert.match(problem() ?? "", /takes over 60 s/);
  hang.resolve();
  await fixture.pass(3_000);
  assert.equal(problem(), undefined);
});

test("checkRecipients: post-quantum and classic recipients must not be mixed", async () => {
  const postQuantum = await identityToRecipient(await generateHybridIdentity());
  await checkRecipients([postQuantum, postQuantum]);
  await checkRecipients([recipient, recipient]);
  await assert.rejects(checkRecipients([recipient, postQuantum]), /mixes post-quantum/);
});

test("readIdentities: reads a key file however an editor or a shell saved it", async () => {
  const disk = new SimulatedDisk();
  const text = `# created: 2026-11-21T15:00:00Z\n# public key: ${recipient}\n${identity}\n`;
  for (const bytes of [
    Buffer.from(text),
    Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`),
    Buffer.from(`\ufeff${text}`, "utf16le"),
    Buffer.from(`Public key: ${recipient}\n\n  ${identity} # the old key`),
  ]) {
    await put(disk, "/key", bytes);
    assert.deepEqual(await readIdentities(disk, ["/key"]), [identity]);
  }
});

test("readIdentities: a bad file is refused with its line and the remedy, without quoting the key", async () => {
  const disk = new SimulatedDisk();
  for (const [text, message] of [
    [`#\n${identity.slice(0, -1)}`, /\/key, line 2: the key is mistyped/],
    [recipient, /this is a public key/],
    ["-----BEGIN AGE ENCRYPTED FILE-----", /decrypt it first/],
    ["-----BEGIN OPENSSH PRIVATE KEY-----", /SSH keys .* are not supported/],
    ["# only a comment\n", /holds no key/],
  ] as const) {
    await put(disk, "/key", Buffer.from(text));
    await assert.rejects(readIdentities(disk, ["/key"]), (error: Error) => {
      assert.match(error.message, message);
      return !error.message.includes(identity.slice(16, 40));
    });
  }
  await assert.rejects(readIdentities(disk, ["/none"]), /cannot read identity file \/none/);
  await assert.rejects(readIdentities(disk, [identity]), /not as the key itself$/);
});
