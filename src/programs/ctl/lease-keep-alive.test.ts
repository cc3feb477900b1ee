import assert from "node:assert/strict";
import { test } from "node:test";
import type { Client, KeepAliveOptions } from "#client";
import { Context } from "./context.ts";
import { type CliIo, Flags, parseFlags } from "#cli";
import { GLOBAL_FLAGS } from "./globals.ts";
import { leaseKeepAlive } from "./commands/lease.ts";
import { CTL } from "./registry.ts";

test("lease keep-alive: an unsupported output format exits with code 4 (CT-10)", async () => {
  // Regression: it printed nothing and renewed the lease 40 times a second until killed.
  let isStopped = false;
  const header = { clusterId: 1n, memberId: 1n, revision: 1, raftTerm: 1 };
  const lost = new AbortController();
  const renew = async ({ onRenewed }: KeepAliveOptions): Promise<void> => {
    await Promise.resolve();
    onRenewed?.({ header, id: 31n, ttlSeconds: 60 });
  };
  const keepAlive = (id: bigint, options: KeepAliveOptions) => {
    void renew(options)
      .catch(() => undefined)
      .finally(() => setImmediate(() => lost.abort()));
    return { id, lost: lost.signal, stop: () => void (isStopped = true) };
  };
  class Here extends Context {
    override client(): Promise<Client> {
      return Promise.resolve({ lease: { keepAlive } } as unknown as Client);
    }
  }
  const flags = new Flags([...leaseKeepAlive.flags, ...GLOBAL_FLAGS]);
  const words = ["1f", "-w", "table"];
  const { args } = parseFlags(words, flags);
  const io = { env: {}, onInterrupt: () => () => undefined } as Partial<CliIo> as CliIo;
  const running = leaseKeepAlive.run(new Here({ program: CTL, io, flags, words }), args, flags);
  await assert.rejects(running, { message: "table not supported as output format", exitCode: 4 });
  assert.equal(isStopped, true);
});
