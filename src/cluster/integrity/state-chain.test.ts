import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { CHAIN_ENTRIES, formatDigest, sameDigest, StateChain } from "./state-chain.ts";

function step(chain: StateChain, index: number, rows: readonly number[], term = 1): void {
  for (const checksum of rows) chain.row(checksum, 300);
  chain.applied(index, term);
}

test("StateChain: entries that write the same rows give equal digests at every index, for entries with any number of rows", () => {
  const one = new StateChain(0, undefined);
  const other = new StateChain(0, undefined);
  const prng = new Prng(1);
  for (let index = 1; index <= 200; index += 1) {
    const rows = Array.from({ length: prng.below(4) }, () => prng.uint32() | 0);
    step(one, index, rows);
    step(other, index, rows);
    assert.ok(sameDigest(one.current, other.current));
  }
  assert.equal(one.agrees(other.current), true);
  assert.equal(one.agrees({ ...other.current, a: 0 }), false);
});

test("StateChain: one entry with a different effect changes the digest from that index on", () => {
  const mistakes: readonly (readonly number[])[] = [[], [1, 2], [2, 1], [3], [1, 2, 3, 3]];
  for (const rows of mistakes) {
    const right = new StateChain(0, undefined);
    const wrong = new StateChain(0, undefined);
    for (let index = 1; index <= 5_000; index += 1) {
      step(right, index, [1, 2, 3]);
      step(wrong, index, index === 100 ? rows : [1, 2, 3]);
      assert.equal(right.agrees(wrong.current), index < 100, `${rows.join()} at ${index}`);
    }
  }
});

test("StateChain: the same effects in another term give a different digest", () => {
  const one = new StateChain(0, undefined);
  const other = new StateChain(0, undefined);
  step(one, 1, [5]);
  step(other, 1, [5], 2);
  assert.equal(one.agrees(other.current), false);
});

test("StateChain: continues from a stored digest, and compares nothing while the digest is unknown", () => {
  const whole = new StateChain(0, undefined);
  for (let index = 1; index <= 50; index += 1) step(whole, index, [index]);
  const again = new StateChain(50, whole.current);
  const stranger = new StateChain(50, undefined);
  assert.equal(stranger.isKnown, false);
  assert.equal(stranger.agrees(whole.current), undefined);
  for (let index = 51; index <= 60; index += 1)
    for (const it of [whole, again, stranger]) step(it, index, [7]);
  assert.ok(sameDigest(whole.current, again.current));
});

test("StateChain: a chain that started without a known digest matches a peer's after adopting one of the peer's digests", () => {
  const whole = new StateChain(0, undefined);
  const stranger = new StateChain(40, undefined);
  for (let index = 1; index <= 100; index += 1) {
    step(whole, index, [index, 9]);
    if (index > 40) step(stranger, index, [index, 9]);
  }
  assert.equal(stranger.adopt(whole.at(30) as never), false, "before its beginning");
  assert.equal(stranger.adopt(whole.at(77) as never), true);
  assert.ok(sameDigest(whole.current, stranger.current));
  step(whole, 101, [4]);
  step(stranger, 101, [4]);
  assert.ok(sameDigest(whole.current, stranger.current));
  assert.equal(stranger.at(70), undefined, "what was remembered of the unknown is forgotten");
});

test("StateChain: keeps the digests of only the last CHAIN_ENTRIES entries", () => {
  const chain = new StateChain(0, undefined);
  for (let index = 1; index <= CHAIN_ENTRIES + 10; index += 1) step(chain, index, [index]);
  assert.equal(chain.at(10), undefined);
  assert.notEqual(chain.at(11), undefined);
  assert.equal(chain.at(CHAIN_ENTRIES + 11), undefined);
  assert.match(formatDigest(chain.current), /^[0-9a-f]{16}$/);
});
