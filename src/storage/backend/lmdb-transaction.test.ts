import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { promisify } from "node:util";
import { countRows } from "./commit-record.ts";
import { openEnvironment } from "./lmdb-env.ts";
import { readRecord } from "./lmdb-rows.ts";
import { writeTransaction } from "./lmdb-transaction.ts";
import { FLAG_APPEND, putOperation } from "./operation.ts";
import { withChecksum } from "./record-checksum.ts";
import { KEY_BYTES_MAX, type Table } from "./types.ts";

function put(table: Table, key: string, value = key, flags = 0): Buffer {
  const keyBytes = Buffer.from(key);
  return putOperation(table, keyBytes, withChecksum(keyBytes, Buffer.from(value))).fill(
    flags,
    7,
    8,
  );
}

function setUp(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-transaction-"));
  const path = join(directory, "store");
  const environment = openEnvironment(path);
  t.after(async () => {
    await environment.root.close();
    rmSync(directory, { recursive: true });
  });
  const get = (table: Table, key: string): string | undefined => {
    environment.root.resetReadTxn();
    return readRecord(environment.tables.get(table)!, table, Buffer.from(key))?.toString();
  };
  return { path, environment, get };
}

test("writeTransaction: keys of every length, over many slices → all are written, and the last operation sees them", async (t) => {
  const { environment, get } = setUp(t);
  const keys = Array.from({ length: KEY_BYTES_MAX }, (_, at) => "k".repeat(at + 1));
  const short = Array.from({ length: 50_000 }, (_, at) => String(at));
  const parts = [keys, short].map((some) => Buffer.concat(some.map((key) => put("lease", key))));
  const last = () => put("local", "count", String(countRows(environment, "lease")));
  await writeTransaction(environment, [parts, [put("key", "large", "v".repeat(3e6))]], last);
  for (const key of [...keys, ...short]) assert.equal(get("lease", key), key);
  assert.equal(get("key", "large")?.length, 3e6);
  assert.equal(get("local", "count"), String(keys.length + short.length));
});

test("writeTransaction: a refused put, or an error of the caller → nothing is written, and the next one works", async (t) => {
  const { environment, get } = setUp(t);
  const last = () => put("local", "last");
  const first = [put("key", "b")];
  const fail = (): never => {
    throw new Error("the caller's");
  };
  function* failing(): Generator<Buffer[]> {
    yield first;
    fail();
  }
  const outOfOrder = [first, [put("key", "a", "a", FLAG_APPEND)]];
  await assert.rejects(writeTransaction(environment, outOfOrder, last), { code: -30781 });
  await assert.rejects(writeTransaction(environment, failing(), last), /the caller's/);
  await assert.rejects(writeTransaction(environment, [first], fail), /the caller's/);
  assert.deepEqual([get("key", "b"), get("local", "last")], [undefined, undefined]);
  await writeTransaction(environment, [first], last);
  assert.deepEqual([get("key", "b"), get("local", "last")], ["b", "last"]);
});

test("writeTransaction: the process exits half-way → it does not hang, and nothing is written or printed", async (t) => {
  const { path, get } = setUp(t);
  const from = (name: string) => JSON.stringify(import.meta.resolve(`./${name}.ts`));
  const withoutDevNull = `
    const { default: fs } = await import("node:fs");
    fs.openSync = () => { throw new Error("EMFILE"); };
    (await import("node:module")).syncBuiltinESMExports();
    process.exit(7)`;
  for (const exit of ["process.exit(7)", "await sleep(200); process.exit(7)", withoutDevNull]) {
    const script = `
      import { setTimeout as sleep } from "node:timers/promises";
      import { openEnvironment } from ${from("lmdb-env")};
      import { writeTransaction } from ${from("lmdb-transaction")};
      async function* operations() {
        yield [Buffer.from("${put("key", "a").toString("hex")}", "hex")];
        ${exit};
      }
      await writeTransaction(openEnvironment(${JSON.stringify(path)}), operations());`;
    const parts = ["--input-type=module", "-e", script];
    const options = { timeout: 120_000, killSignal: "SIGKILL" } as const;
    await assert.rejects(promisify(execFile)(process.execPath, parts, options), {
      code: 7,
      stderr: exit === withoutDevNull ? /^(?![^]*EMFILE)/ : "",
    });
    assert.equal(get("key", "a"), undefined);
  }
});

test("writeTransaction: a truncated operation, or a second transaction at once → refused before LMDB sees it", async (t) => {
  const { environment, get } = setUp(t);
  const write = (part: Buffer) =>
    writeTransaction(environment, [[part]], () => put("local", "last"));
  await assert.rejects(write(put("key", "a").subarray(0, -1)), /malformed operation/);
  const first = write(put("key", "b"));
  await assert.rejects(write(put("key", "c")), /one write transaction at a time/);
  await first;
  assert.deepEqual(
    ["a", "b", "c"].map((key) => get("key", key)),
    [undefined, "b", undefined],
  );
});
