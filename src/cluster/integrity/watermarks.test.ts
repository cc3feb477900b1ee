import assert from "node:assert/strict";
import { test } from "node:test";
import type { Watermark } from "#wire";
import { Watermarks, type DurableState, lossOf, MEMBERS_MAX } from "./watermarks.ts";

const BOOT_EPOCH = { epoch: 3, nonce: 30, base: 0 };
const DURABLE: DurableState = { bootEpoch: BOOT_EPOCH, term: 5, votedTerm: 4, lastIndex: 100 };
const NOTHING = { term: 0, votedTerm: 0, ackTerm: 0, match: 0, stable: 0 };
const WATERMARK: Watermark = { id: 1n, epoch: 2, nonce: 20, base: 0, ...NOTHING };

function loss(
  watermark: Partial<Watermark>,
  durable: Partial<DurableState> = {},
): string | undefined {
  return lossOf({ ...DURABLE, ...durable }, { ...WATERMARK, ...watermark });
}

test("lossOf: an intact disk shows no loss", () => {
  assert.equal(loss({}), undefined);
  assert.equal(loss({ epoch: 0, nonce: 0 }), undefined, "nothing is known");
  assert.equal(
    loss({ ...BOOT_EPOCH, term: 5, votedTerm: 4, stable: 100 }),
    undefined,
    "this boot epoch",
  );
  assert.equal(loss({ epoch: 3, nonce: 0 }), undefined, "told without its nonce");
  assert.equal(loss({ ackTerm: 4, match: 120 }), undefined, "a later leader took it back");
  assert.equal(loss({ ackTerm: 5, match: 100 }), undefined);
});

test("lossOf: describes each kind of lost epoch, index, term or vote", () => {
  assert.match(loss({ epoch: 4 }) ?? "", /start counter went back from 4 to 3/);
  assert.match(loss({ epoch: 3, nonce: 31 }) ?? "", /start number 3 also ran from another copy/);
  assert.match(loss({ stable: 101 }) ?? "", /acknowledged index 101, but its log ends at 100/);
  assert.match(loss({ ackTerm: 5, match: 101 }) ?? "", /index 101 in term 5/);
  assert.match(loss({ term: 6 }) ?? "", /reached Raft term 6, but its disk has only term 5/);
  assert.match(loss({ votedTerm: 5 }) ?? "", /voted in term 5/);
});

test("Watermarks: votes and acknowledgements from before an operator accepted a data loss do not count", () => {
  const bootEpoch = { epoch: 9, nonce: 90, base: 9 };
  assert.equal(loss({ stable: 500, term: 50 }, { bootEpoch }), undefined);
  assert.match(
    loss({ stable: 500, base: 9, epoch: 9, nonce: 90 }, { bootEpoch }) ?? "",
    /index 500/,
  );
  const watermarks = new Watermarks([{ ...WATERMARK, stable: 500 }]);
  assert.equal(watermarks.observeEpoch(1n, bootEpoch), "new");
  assert.deepEqual(watermarks.of(1n), { ...WATERMARK, ...bootEpoch, stable: 0 });
  assert.equal(watermarks.merge({ ...WATERMARK, stable: 600 }), false, "others know of before");
  assert.equal(watermarks.of(1n).stable, 0);
});

test("Watermarks: a sender's boot epoch is classified as known, new or stale", () => {
  const watermarks = new Watermarks();
  assert.equal(watermarks.observeEpoch(1n, { epoch: 2, nonce: 20, base: 0 }), "new");
  assert.equal(watermarks.observeEpoch(1n, { epoch: 2, nonce: 20, base: 0 }), "known");
  assert.equal(
    watermarks.observeEpoch(1n, { epoch: 2, nonce: 21, base: 0 }),
    "stale",
    "a copy of it",
  );
  assert.equal(
    watermarks.observeEpoch(1n, { epoch: 1, nonce: 10, base: 0 }),
    "stale",
    "an old message",
  );
  assert.equal(watermarks.raise({ id: 1n, epoch: 3 }), true, "another has seen it");
  assert.equal(watermarks.observeEpoch(1n, { epoch: 2, nonce: 20, base: 0 }), "stale");
  assert.equal(watermarks.observeEpoch(1n, { epoch: 3, nonce: 30, base: 0 }), "new");
});

test("Watermarks: each field keeps its maximum, and acknowledgements are ordered by term first", () => {
  const watermarks = new Watermarks();
  watermarks.promised(1n, { term: 4, match: 90, stable: 80 });
  watermarks.promised(1n, { term: 5, match: 70 });
  watermarks.promised(1n, { term: 5, isVote: true });
  watermarks.merge({ ...WATERMARK, term: 2, ackTerm: 5, match: 75, stable: 60 });
  const { term, votedTerm, ackTerm, match, stable } = watermarks.of(1n);
  assert.deepEqual(
    { term, votedTerm, ackTerm, match, stable },
    {
      ...{ term: 5, votedTerm: 5, ackTerm: 5, match: 75, stable: 80 },
    },
  );
  watermarks.isDirty = false;
  watermarks.promised(1n, { term: 5, match: 75, stable: 80 });
  assert.equal(watermarks.isDirty, false, "nothing new, nothing to write");
});

test("Watermarks: at most MEMBERS_MAX members are tracked", () => {
  const watermarks = new Watermarks();
  for (let id = 1n; id < 1_000n; id += 1n) watermarks.promised(id, { term: 1 });
  assert.equal(watermarks.all().length, MEMBERS_MAX);
});
