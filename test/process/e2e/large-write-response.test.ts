/** A write whose response would be too large has no effect, over gRPC and the JSON gateway. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ctl } from "../../support/harness/ctl.ts";
import { base64, gateway } from "../../support/harness/http-api.ts";
import { start } from "../../support/harness/process.ts";

const REFUSED = /nothing was written, because the response would be too large/;

test("a delete or transaction with too large a response → refused, and the keys stay", async (t) => {
  // A response may take a sixteenth of the limit.
  const server = await start("holdfast", { flags: ["--memory-limit=256MiB"] });
  t.after(() => server.dispose());
  const run = (input: string, ...words: string[]) =>
    ctl([`--endpoints=${server.address}`, ...words], { input });
  const value = "v".repeat(1_000_000);
  for (let at = 10; at < 30; at += 1) assert.equal((await run(value, "put", `k${at}`)).code, 0);

  assert.match((await run("", "del", "k", "--prefix", "--prev-kv")).stderr, REFUSED);
  assert.match((await run("\nget k --prefix\ndel k --prefix\n\n\n", "txn")).stderr, REFUSED);
  const range = { key: base64("k"), range_end: base64("l") };
  const remove = { ...range, prev_kv: true };
  assert.match((await gateway(server.url, "kv/deleterange", remove)).body.message, REFUSED);
  const txn = { success: [{ request_delete_range: remove }] };
  assert.match((await gateway(server.url, "kv/txn", txn)).body.message, REFUSED);
  const left = await gateway(server.url, "kv/range", { ...range, count_only: true });
  assert.equal(left.body.count, "20");

  assert.match((await run("", "del", "k10", "k12", "--prev-kv")).stdout, /^2\nk10\nv+\nk11\n/);
});
