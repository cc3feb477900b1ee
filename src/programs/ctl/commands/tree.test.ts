import assert from "node:assert/strict";
import { test } from "node:test";
import { type CliIo, Flags, parseFlags } from "#cli";
import type { Client, GetOptions } from "#client";
import { HEADER, keyValue, stubClient } from "../../../../test/support/fixtures/stub-client.ts";
import { Context } from "../context.ts";
import { GLOBAL_FLAGS } from "../globals.ts";
import { CTL } from "../registry.ts";
import { tree } from "./tree.ts";

test("tree --sizes: reads keys and sizes at one revision, while the store changes", async () => {
  let current = 10;
  /** A fake store with one key, whose value at revision N is N bytes long. */
  const get = async (_key: unknown, { revision }: GetOptions = {}) => {
    const kvs = [keyValue("k", Buffer.alloc(revision || current))];
    return { header: { ...HEADER, revision: current++ }, kvs, count: 1, more: false };
  };
  class Here extends Context {
    override client(): Promise<Client> {
      return Promise.resolve(stubClient({ kv: { get } }));
    }
  }
  const flags = new Flags([...tree.flags, ...GLOBAL_FLAGS]);
  const words = ["--sizes"];
  const { args } = parseFlags(words, flags);
  const printed: string[] = [];
  const stdout = (text: unknown) => void printed.push(String(text));
  const io = { env: {}, stdout } as Partial<CliIo> as CliIo;
  await tree.run(new Here({ program: CTL, io, flags, words }), args, flags);
  assert.deepEqual(printed, ["(all keys)  1 key, 11 B\n", "└── k  11 B\n"]);
});
