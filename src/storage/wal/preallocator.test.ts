import assert from "node:assert/strict";
import { test } from "node:test";
import { Preallocator } from "./preallocator.ts";

/** A file that finishes writes when told to. */
class SlowFile {
  readonly writes: { lo: number; hi: number; finish: (error?: Error) => void }[] = [];

  readonly file = {
    writeDurable: (bytes: Uint8Array, offset: number): Promise<void> => {
      assert.ok(bytes.every((byte) => byte === 0));
      return new Promise((resolve, reject) => {
        this.writes.push({
          lo: offset,
          hi: offset + bytes.length,
          finish: (error) => (error === undefined ? resolve() : reject(error)),
        });
      });
    },
  };
}

const RUN = 512 * 1024;

function make(slow: SlowFile, failures: unknown[] = []): Preallocator {
  const options = { at: 1000, limit: 3 * RUN, aheadBytes: RUN + 1 };
  return new Preallocator(slow.file, options, (error) => failures.push(error));
}

test("Preallocator: has one write of zeros in flight at a time, and stops at the end of the segment", async () => {
  const slow = new SlowFile();
  const zeros = make(slow);
  zeros.advance(1000);
  zeros.advance(1000);
  assert.equal(slow.writes.length, 1, "one run at a time");
  slow.writes[0]?.finish();
  await zeros.stop();
  assert.deepEqual(
    slow.writes.map(({ lo, hi }) => [lo, hi]),
    [[1000, 1000 + RUN]],
  );
  const other = new SlowFile();
  const second = make(other);
  assert.equal(second.claim(3 * RUN - 10), undefined);
  second.advance(3 * RUN - 10);
  assert.deepEqual(
    other.writes.map(({ lo, hi }) => [lo, hi]),
    [[3 * RUN - 10, 3 * RUN]],
  );
});

test("Preallocator.claim: reserving space for records waits only if zeros are being written to that space", async () => {
  const slow = new SlowFile();
  const zeros = make(slow);
  zeros.advance(1000);
  assert.equal(zeros.claim(1000), undefined);
  const wait = zeros.claim(1008);
  assert.ok(wait !== undefined);
  slow.writes[0]?.finish();
  await wait;
  // The next write of zeros starts after the space reserved for records.
  const other = new SlowFile();
  const later = make(other);
  assert.equal(later.claim(RUN), undefined);
  later.advance(RUN);
  assert.equal(other.writes[0]?.lo, RUN);
});

test("Preallocator: stops silently on ENOSPC and reports any other error", async () => {
  const failures: unknown[] = [];
  const slow = new SlowFile();
  const zeros = make(slow, failures);
  zeros.advance(1000);
  slow.writes[0]?.finish(Object.assign(new Error("full"), { code: "ENOSPC" }));
  await zeros.stop();
  zeros.advance(2000);
  assert.equal(slow.writes.length, 1);
  assert.deepEqual(failures, []);
  const bad = new SlowFile();
  const others = make(bad, failures);
  others.advance(1000);
  bad.writes[0]?.finish(Object.assign(new Error("broken"), { code: "EIO" }));
  await others.stop();
  assert.equal(failures.length, 1);
});
