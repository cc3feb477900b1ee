import assert from "node:assert/strict";
import { test } from "node:test";
import { RangePieces } from "./range-pieces.ts";

test("range pieces: one that was released → handed out again, empty; released twice → an error", () => {
  const pieces = new RangePieces();
  const piece = pieces.acquire();
  piece.byte(1);
  assert.notEqual(pieces.acquire(), piece);
  pieces.release(piece);
  assert.throws(() => pieces.release(piece), /released once/);
  assert.equal(pieces.acquire(), piece);
  assert.equal(piece.length, 0);
});

test("range pieces: one that a large record has grown → counted by its size, and not kept", () => {
  const pieces = new RangePieces();
  const piece = pieces.acquire();
  assert.equal(pieces.isExhausted, false);
  piece.ensure(16 * 1024 * 1024);
  assert.equal(pieces.isExhausted, true);
  pieces.release(piece);
  assert.equal(pieces.isExhausted, false);
  assert.notEqual(pieces.acquire(), piece);
});
