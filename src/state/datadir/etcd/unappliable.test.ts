import assert from "node:assert/strict";
import { test } from "node:test";
import { KEY_BYTES_MAX } from "#backend";
import { type Entry, EntryType, marshalRaftRequest } from "#wire";
import { unappliableIn } from "./unappliable.ts";

function roleAdd(index: number, name: string): Entry {
  const header = { memberPrefix: 0, sequence: 1, username: "", authRevision: 0 };
  const operation = { kind: "auth", auth: { type: "roleAdd", name } } as const;
  return {
    type: EntryType.NORMAL,
    term: 1,
    index,
    data: marshalRaftRequest({ header, operation }),
  };
}

test("unappliableIn: a name that the store cannot hold → its entry is named", () => {
  const fitting = roleAdd(1, "r".repeat(KEY_BYTES_MAX));
  assert.equal(unappliableIn([fitting]), undefined);
  assert.match(
    unappliableIn([fitting, roleAdd(2, "r".repeat(KEY_BYTES_MAX + 1))]) ?? "",
    /^entry 2 adds/,
  );
});
