import assert from "node:assert/strict";
import { test } from "node:test";
import { type CliIo, Flags, parseFlags } from "#cli";
import { connectionWords } from "./connection-words.ts";
import { GLOBAL_FLAGS, readEnvironment } from "./globals.ts";

function wordsOf(line: string, env: Record<string, string> = {}): string {
  const io = { env } as CliIo;
  const flags = new Flags(GLOBAL_FLAGS);
  parseFlags(line.split(" "), flags);
  readEnvironment(flags, io, GLOBAL_FLAGS);
  return connectionWords({ flags, io }).join(" ");
}

test("connectionWords: endpoints, TLS flags and time-outs are repeated, and output flags are not", () => {
  const line =
    "--cacert=ca.pem --cert=c.pem --command-timeout=1m0s --endpoints=a:1,b:2 --key=k.pem";
  assert.equal(wordsOf(`${line} -w json`), line);
});

test("connectionWords: passwords and tokens are left out", () => {
  assert.equal(wordsOf("--user=ann:pass:word"), "--user=ann");
  assert.equal(wordsOf("--user=a:nn --password=word"), "--user=a:nn");
  assert.equal(wordsOf("--auth-jwt-token=token"), "");
});

test("connectionWords: a setting from the environment is left out", () => {
  assert.equal(wordsOf("--cacert=ca.pem", { ETCDCTL_ENDPOINTS: "a:1" }), "--cacert=ca.pem");
});
