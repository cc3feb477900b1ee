import assert from "node:assert/strict";
import { test } from "node:test";
import { Flags } from "../flags.ts";
import type { CliIo } from "../io.ts";
import { parseFlags } from "../parse-posix.ts";
import { CONNECTION_FLAGS } from "./flags.ts";
import { keepaliveOf, openClient } from "./open-client.ts";

test("keepaliveOf: a keepalive time below 10 s is raised to 10 s, as in grpc-go (FR-05)", () => {
  // Regression: the default --keepalive-time of 2 s got an idle watch disconnected after 8 s.
  const probed = (...words: string[]) => {
    const flags = new Flags(CONNECTION_FLAGS);
    parseFlags(words, flags);
    return keepaliveOf(flags);
  };
  assert.deepEqual(probed(), { timeMs: 10_000, timeoutMs: 6_000 });
  assert.equal(probed("--keepalive-time=9s").timeMs, 10_000);
  assert.equal(probed("--keepalive-time=30s").timeMs, 30_000);
});

test("openClient: warns of a password that ends in a carriage return, without printing it", async () => {
  const stderrOf = async (...words: string[]): Promise<string> => {
    const flags = new Flags(CONNECTION_FLAGS);
    parseFlags(words, flags);
    let written = "";
    const io = { stderr: (text: string) => void (written += text) } as CliIo;
    (await openClient(flags, io)).close();
    return written;
  };
  assert.equal(await stderrOf("--user=ann:secret"), "");
  for (const words of [["--user=ann:secret\r"], ["--user=ann", "--password=secret\r"]]) {
    const written = await stderrOf(...words);
    assert.match(written, /^Warning: the password ends with a carriage return/);
    assert.doesNotMatch(written, /secret/);
  }
});
