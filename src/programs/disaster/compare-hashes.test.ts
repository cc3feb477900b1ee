import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { emptyPutRequest, type RaftOperation } from "#wire";
import { compareHashes, hashAt } from "./compare-hashes.ts";
import { makeMember, temporary } from "../../../test/support/fixtures/disaster.ts";
import { readSurvivor, type Survivor } from "./survivor.ts";

function put(value: string): RaftOperation {
  return { kind: "put", put: { ...emptyPutRequest(), key: "account", value: Buffer.from(value) } };
}

const COMPACTION: RaftOperation = {
  kind: "compaction",
  compaction: { revision: 15, physical: false },
};

async function survivorOf(
  directory: string,
  more: readonly RaftOperation[],
  id = 1n,
): Promise<Survivor> {
  await makeMember(directory, { id, more, members: [1n, 2n, 3n, 4n, 5n], unapplied: 0 });
  return readSurvivor({ directory, walDirectory: undefined });
}

/** Regression: stores compacted at different revisions were not compared, hiding corruption. */
test("compareHashes: compares stores with different compaction revisions", async (t) => {
  const root = temporary(t);
  const first = await survivorOf(`${root}/1`, [put("right")]);
  const second = await survivorOf(`${root}/2`, [put("right"), COMPACTION, put("later")], 2n);
  const wrong = await survivorOf(`${root}/3`, [put("WRONG"), COMPACTION, put("later")], 3n);
  assert.equal(await compareHashes([first, second]), undefined);
  assert.equal((await compareHashes([first, wrong]))?.revision, 22);
  assert.equal(await compareHashes([first, { ...wrong, divergent: [3n] }]), undefined);
});

test("hashAt: returns undefined for a corrupt store or a compacted revision", async (t) => {
  const directory = temporary(t);
  await makeMember(directory);
  const store = `${directory}/member/store`;
  assert.equal(typeof (await hashAt(store, 5, -1)), "number");
  assert.equal(await hashAt(store, 5, 6), undefined);
  const path = `${store}/data-000001.mdb`;
  const bytes = readFileSync(path);
  bytes[bytes.lastIndexOf("the value of key 0007")] = 0x41;
  writeFileSync(path, bytes);
  assert.equal(await hashAt(store, 5, -1), undefined);
});
