import assert from "node:assert/strict";
import { test } from "node:test";
import { Flags } from "../flags.ts";
import { parseFlags } from "../parse-posix.ts";
import { CONNECTION_FLAGS } from "./flags.ts";
import { keepaliveOf } from "./open-client.ts";

test("CT keepalive: less than servers allow → 10 s, as grpc-go makes of it (FR-05)", () => {
  // The 2 s of --keepalive-time were taken as they are: a silent watch was cut off after 8 s.
  const probed = (...words: string[]) => {
    const flags = new Flags(CONNECTION_FLAGS);
    parseFlags(words, flags);
    return keepaliveOf(flags);
  };
  assert.deepEqual(probed(), { timeMs: 10_000, timeoutMs: 6_000 });
  assert.equal(probed("--keepalive-time=9s").timeMs, 10_000);
  assert.equal(probed("--keepalive-time=30s").timeMs, 30_000);
});
