import assert from "node:assert/strict";
import { test } from "node:test";
import { RangePieces } from "./range-pieces.ts";

test("RangePieces: a released piece is reused empty, and a double release asserts", () => {
  const pieces = new RangePieces();
  const piece = pieces.acquire();
  piece.byte(1);
  assert.notEqual(pieces.acquire(), piece);
  pieces.release(piece);
  assert.throws(() => pieces.release(piece), /released once/);
  assert.equal(pieces.acquire(), piece);
  assert.equal(piece.length, 0);
});

test("RangePieces: a piece that has grown counts at its full size, and is not reused", () => {
  const pieces = new RangePieces();
  const piece = pieces.acquire();
  assert.equal(pieces.isExhausted, false);
  piece.ensure(16 * 1024 * 1024);
  assert.equal(pieces.isExhausted, true);
  pieces.release(piece);
  assert.equal(pieces.isExhausted, false);
  assert.notEqual(pieces.acquire(), piece);
});
