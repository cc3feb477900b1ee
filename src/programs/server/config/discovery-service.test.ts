/** test/process/e2e/discovery.test.ts has the tests with a real service. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import { discoverMembers } from "./discovery-service.ts";
import { resolveConfig } from "./server-config.ts";

function discover(flags: Record<string, string>) {
  const all = { "discovery-token": "t", "discovery-endpoints": "127.0.0.1:1", ...flags };
  return discoverMembers(resolveConfig(new Map(Object.entries(all))).config, fakeLogger());
}

test("discoverMembers: a missing file or a malformed endpoint → an error, and no retry", async () => {
  await assert.rejects(
    discover({ "discovery-cacert": "/missing" }),
    /--discovery-\* flags: open \/missing: no such file/,
  );
  await assert.rejects(
    discover({ "discovery-endpoints": "ftp://127.0.0.1:1" }),
    /invalid --discovery/,
  );
});
