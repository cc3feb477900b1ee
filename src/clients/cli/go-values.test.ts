import assert from "node:assert/strict";
import { test } from "node:test";
import { parseBool, parseDuration, parseGoDuration, parseInt64, parseUint64 } from "./go-values.ts";

test("Go integers: every base parses exactly, up to the 64-bit limits", () => {
  assert.equal(parseInt64("9223372036854775807", 10), 2n ** 63n - 1n);
  assert.equal(parseInt64("-9223372036854775808", 10), -(2n ** 63n));
  assert.equal(parseInt64("694d5765fc71500b", 16), 0x694d5765fc71500bn);
  assert.equal(parseInt64("+7", 10), 7n);
  assert.deepEqual(
    ["0x1f", "0o17", "017", "0b11", "1_000"].map((text) => parseInt64(text, 0)),
    [31n, 15n, 15n, 3n, 1000n],
  );
  assert.equal(parseUint64("ffffffffffffffff", 16), 2n ** 64n - 1n);
});

test("Go integers: invalid or out-of-range input → an error in plain words", () => {
  const says = (text: string, base: 0 | 10 | 16): string => {
    try {
      return String(parseInt64(text, base));
    } catch (error) {
      return (error as Error).message;
    }
  };
  assert.equal(says("", 10), '"" is not a whole number');
  assert.equal(says("1x", 16), '"1x" is not a hexadecimal number');
  assert.equal(says("08", 0), '"08" is not an octal number; remove the leading 0');
  assert.equal(says("9223372036854775808", 10), '"9223372036854775808" does not fit in 64 bits');
  assert.throws(() => parseUint64("-1", 10), /"-1" is not a whole number/);
});

test("Go booleans: only the spellings that Go accepts are parsed", () => {
  assert.deepEqual(["1", "T", "True", "0", "f", "FALSE"].map(parseBool), [
    true,
    true,
    true,
    false,
    false,
    false,
  ]);
  assert.throws(() => parseBool("yes"), /"yes" is neither true nor false/);
});

test("Go durations: are parsed as in Go", () => {
  assert.equal(parseDuration("1h2m3.5s"), 3_723_500);
  assert.equal(parseDuration("-1.5ms"), -1.5);
  assert.equal(parseDuration("0"), 0);
  assert.throws(() => parseDuration("x"), /time: invalid duration "x"/);
  assert.throws(() => parseDuration("5"), /time: missing unit in duration "5"/);
  assert.throws(() => parseGoDuration("5y"), /time: unknown unit "y" in duration "5y"/);
});

test("parseDuration: takes days, weeks and years, alone and beside Go's units", () => {
  const hours = ["1d", "1.5d", "1d12h", "2w", "1y"].map((text) => parseDuration(text) / 3_600_000);
  assert.deepEqual(hours, [24, 36, 36, 336, 8760]);
  assert.throws(() => parseDuration("3days"), /unknown unit "days" in duration "3days"/);
  for (const text of ["", "d", "300y"]) assert.throws(() => parseDuration(text), /invalid/, text);
});
