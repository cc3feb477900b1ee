import assert from "node:assert/strict";
import { test } from "node:test";
import { warnOfCarriageReturn } from "./password.ts";

test("warnOfCarriageReturn: warns only of a carriage return at the end", () => {
  const isWarned = (password: string): boolean => {
    const lines: string[] = [];
    warnOfCarriageReturn(password, { stderr: (text) => void lines.push(text) });
    return lines.length > 0;
  };
  assert.deepEqual(["pw\r", "pw", "p\rw", ""].map(isWarned), [true, false, false, false]);
});
