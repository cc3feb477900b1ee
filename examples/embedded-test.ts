// Tests application code against a real member that runs inside the test's process.
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startMember } from "holdfast";
import { type Client, compare, op } from "holdfast/client";

/** The code under test: registers a user name, unless it is taken. */
async function register(client: Client, name: string): Promise<boolean> {
  const key = `users/${name}`;
  const isFree = compare.version(key, "=", 0);
  const { succeeded } = await client.kv.txn().if(isFree).andThen(op.put(key, "new")).commit();
  return succeeded;
}

test("only one of two concurrent registrations gets the name", async (t) => {
  const dataDirectory = await mkdtemp(join(tmpdir(), "holdfast-"));
  t.after(() => rm(dataDirectory, { recursive: true }));
  await using member = await startMember({ dataDirectory });
  const client = await member.connect();

  const results = await Promise.all([register(client, "ada"), register(client, "ada")]);

  assert.equal(results.filter(Boolean).length, 1);
});
