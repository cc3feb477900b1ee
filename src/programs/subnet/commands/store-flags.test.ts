import assert from "node:assert/strict";
import { test } from "node:test";
import { Flags, parseFlags } from "#cli";
import { endpointsOf, STORE_FLAGS } from "./store-flags.ts";

test("subnet: a repeated --etcd-endpoints replaces the earlier one, as in flanneld", () => {
  const flags = new Flags(STORE_FLAGS);
  parseFlags(["--etcd-endpoints=http://old:1", "--etcd-endpoints=http://a:1, http://b:1,"], flags);
  assert.deepEqual(endpointsOf(flags), ["http://a:1", "http://b:1"]);
});
