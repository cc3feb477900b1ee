import assert from "node:assert/strict";
import { test } from "node:test";
import { TransferChecksum } from "#base";
import { systemDigests as digests } from "#host";
import { SimulatedDisk } from "#fakes";
import { ArrivalRefused, SnapshotInbox } from "./snapshot-inbox.ts";

const DIRECTORY = "/data/member/snap";
const NAME = { from: 0xabcn, index: 0x20, term: 3 };
const WHOLE = Buffer.alloc(3_000_000, "snapshot ");

function checksumOf(bytes: Buffer): Buffer {
  return new TransferChecksum(digests).update(bytes).end();
}

async function* chunks(bytes: Buffer, breakAt = Number.POSITIVE_INFINITY): AsyncGenerator<Buffer> {
  for (let lo = 0; lo < bytes.length; lo += 400_000) {
    if (lo >= breakAt) throw new Error("the connection broke");
    yield bytes.subarray(lo, lo + 400_000);
  }
}

interface Given {
  bytes?: Buffer;
  offset?: number;
  breakAt?: number;
  digest?: Buffer;
}

function arrival(given: Given = {}) {
  const { bytes = WHOLE, offset = 0, breakAt, digest = checksumOf(WHOLE) } = given;
  return {
    ...NAME,
    offset,
    chunks: chunks(bytes.subarray(offset), breakAt),
    checksum: () => digest,
  };
}

test("SnapshotInbox: stores a snapshot intact in a file named for its index (SN-02, PE-04)", async () => {
  const disk = new SimulatedDisk();
  const inbox = await SnapshotInbox.open({ disk, digests }, DIRECTORY);
  const path = await inbox.receive(arrival());
  assert.equal(path, `${DIRECTORY}/0000000000000020.snap.db`);
  assert.deepEqual(await disk.readFile(path), WHOLE);
  await inbox.remove(path);
  assert.deepEqual(await disk.list(DIRECTORY), []);
});

test("SnapshotInbox: a transfer resumes after a broken connection", async () => {
  const disk = new SimulatedDisk();
  const inbox = await SnapshotInbox.open({ disk, digests }, DIRECTORY);
  assert.equal(await inbox.offset(NAME), 0);
  await assert.rejects(inbox.receive(arrival({ breakAt: 1_000_000 })), /the connection broke/);
  const offset = await inbox.offset(NAME);
  assert.equal(offset, 1_200_000);
  assert.equal(await inbox.offset({ ...NAME, term: 4 }), 0);
  const path = await inbox.receive(arrival({ offset: 900_000 }));
  assert.deepEqual(await disk.readFile(path), WHOLE);
});

/** Rereading several GB would outlast the sender's timeout, on every attempt. */
test("SnapshotInbox: resuming does not reread the partial file for its checksum", async (t) => {
  const disk = new SimulatedDisk();
  const inbox = await SnapshotInbox.open({ disk, digests }, DIRECTORY);
  await assert.rejects(inbox.receive(arrival({ breakAt: 2_400_000 })), /broke/);
  const open = disk.open.bind(disk);
  const unread = t.mock.method(disk, "open", async (...args: Parameters<typeof open>) =>
    Object.assign(await open(...args), { read: () => assert.fail("it was read") }),
  );
  const path = await inbox.receive(arrival({ offset: 2 * 1024 * 1024 }));
  unread.mock.restore();
  assert.deepEqual(await disk.readFile(path), WHOLE);
});

test("SnapshotInbox: a wrong checksum or resume offset is refused and the file is removed", async () => {
  const disk = new SimulatedDisk();
  const inbox = await SnapshotInbox.open({ disk, digests }, DIRECTORY);
  const other = Buffer.from(WHOLE);
  other[5] = 0;
  await assert.rejects(inbox.receive(arrival({ bytes: other })), (error: Error) => {
    assert.ok(error instanceof ArrivalRefused);
    return error.message.includes(checksumOf(other).toString("hex"));
  });
  await assert.rejects(inbox.receive(arrival({ offset: 10 })), /there is no partial file/);
  await assert.rejects(inbox.receive(arrival({ breakAt: 500_000 })), /broke/);
  await assert.rejects(inbox.receive(arrival({ offset: 2_000_000 })), /has 800000 bytes/);
  assert.deepEqual(await disk.list(DIRECTORY), []);
});

test("SnapshotInbox: the checksum detects a resumed file whose first part differs", async () => {
  const disk = new SimulatedDisk();
  const inbox = await SnapshotInbox.open({ disk, digests }, DIRECTORY);
  const other = Buffer.from(WHOLE);
  other[5] = 0;
  await assert.rejects(inbox.receive(arrival({ bytes: other, breakAt: 500_000 })), /broke/);
  await assert.rejects(inbox.receive(arrival({ offset: 800_000 })), ArrivalRefused);
});

test("SnapshotInbox: a full disk fails with ENOSPC and leaves no file", async () => {
  const disk = new SimulatedDisk({ capacityBytes: 1_100_000 });
  const inbox = await SnapshotInbox.open({ disk, digests }, DIRECTORY);
  await assert.rejects(inbox.receive(arrival()), { code: "ENOSPC" });
  assert.deepEqual(await disk.list(DIRECTORY), []);
});

/**
 * Regression: a leader died while sending a snapshot. Its partial file was kept, and left no space
 * for the next leader's snapshot on any attempt.
 */
test("SnapshotInbox: on a full disk, another sender's partial file is removed so that the retry fits", async () => {
  const disk = new SimulatedDisk({ capacityBytes: 4_000_000 });
  const inbox = await SnapshotInbox.open({ disk, digests }, DIRECTORY);
  await assert.rejects(inbox.receive(arrival({ breakAt: 1_600_000 })), /broke/);
  const next = () => ({ ...arrival(), from: 0xdefn, term: 4 });
  await assert.rejects(inbox.receive(next()), { code: "ENOSPC" });
  assert.deepEqual(await disk.readFile(await inbox.receive(next())), WHOLE);
});

test("SnapshotInbox: a completed transfer removes other partial files to free space", async () => {
  const disk = new SimulatedDisk();
  const inbox = await SnapshotInbox.open({ disk, digests }, DIRECTORY);
  await assert.rejects(inbox.receive(arrival({ breakAt: 1_600_000 })), /broke/);
  await inbox.receive({ ...arrival(), from: 0xdefn, term: 4 });
  assert.deepEqual(await disk.list(DIRECTORY), ["0000000000000020.snap.db"]);
});

test("SnapshotInbox: refuses duplicate and excess transfers, and limits the partial files", async () => {
  const disk = new SimulatedDisk();
  const inbox = await SnapshotInbox.open({ disk, digests }, DIRECTORY);
  const first = inbox.receive(arrival());
  await assert.rejects(inbox.receive(arrival()), /arriving on another connection/);
  const second = inbox.receive({ ...arrival(), index: 0x21 });
  await assert.rejects(inbox.receive({ ...arrival(), index: 0x22 }), /2 other snapshots/);
  for (const path of await Promise.all([first, second])) await inbox.remove(path);
  for (const index of [1, 2, 3, 4]) {
    await assert.rejects(inbox.receive({ ...arrival({ breakAt: 1 }), index }), /broke/);
  }
  assert.equal((await disk.list(DIRECTORY)).length, 2);
  await SnapshotInbox.open({ disk, digests }, DIRECTORY);
  assert.deepEqual(await disk.list(DIRECTORY), [], "a start begins with nothing");
});
