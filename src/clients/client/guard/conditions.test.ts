import assert from "node:assert/strict";
import { test } from "node:test";
import { checkValues } from "./conditions.ts";

/** Whether the field equals `text`. Undefined if neither `equals` nor `notEquals` holds. */
function compare(value: string, field: string, text: string): boolean | undefined {
  const values = new Map([["k", Buffer.from(value)]]);
  const [isEqual, differs] = [{ equals: text }, { notEquals: text }].map((one) => {
    const guarded = { key: "k", isPrefix: false, conditions: [{ field, ...one }] };
    return checkValues(guarded, values) === undefined;
  });
  assert.ok(!(isEqual && differs));
  return isEqual || differs ? isEqual : undefined;
}

test("checkValues: a field → compared by its exact value, however it is spelled", () => {
  const rows: [json: string, same: string[], other: string[]][] = [
    [
      "7312345678901234567",
      ["7312345678901234567", '"7312345678901234567"'],
      ["7312345678901235000"],
    ],
    ["1.50", ["1.5", "1.50", "15e-1", "+01.5"], ["1.5000000000000000001", "-1.5", "15", ""]],
    ["1e400", ["10e399"], ["null", "1e401"]],
    ["-0.0", ["0"], ["", "false"]],
    ['"primary"', ["primary", '"primary"', '"prim\\u0061ry"'], ["Primary", '"primary']],
    ['"1.10"', ["1.10"], ["1.1"]],
    ["true", ["true"], ["1"]],
    [
      '{"b": [1.0], "a": 9007199254740993}',
      ['{"a":9007199254740993, "b":[1]}'],
      ['{"a":9007199254740992,"b":[1]}'],
    ],
  ];
  for (const [json, same, other] of rows) {
    for (const text of [...same, ...other])
      assert.equal(compare(`{"f":${json}}`, "f", text), same.includes(text), `${json}, ${text}`);
  }
});

test("checkValues: the whole value → compared as text, without quotes or a last line break", () => {
  for (const value of ["off", "off\n", '"off"'])
    for (const text of ["off", '"off"']) assert.equal(compare(value, "", text), true, value);
  assert.equal(compare("1.10", "", "1.1"), false);
});

test("checkValues: a field that cannot be read → neither test holds", () => {
  assert.equal(compare('{"f":1}', "f.rawJSON", "1"), undefined);
  assert.equal(compare("{", "f", "1"), undefined);
  assert.equal(compare(`{"f":${"[".repeat(100_000)}${"]".repeat(100_000)}}`, "f", "1"), undefined);
});
