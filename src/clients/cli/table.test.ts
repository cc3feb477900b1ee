import assert from "node:assert/strict";
import { test } from "node:test";
import { columns, table } from "./table.ts";

test("tables: a cell with control characters → is escaped, and the columns stay aligned", () => {
  const rows = [["a\x1b\nb", "1"]];
  assert.equal(columns([["KEY", "N"], ...rows]), "KEY             N\na\\u001b\\u000ab  1\n");
  assert.equal(table(["key", "n"], rows).split("\n")[3], "| a\\u001b\\u000ab | 1 |");
});
