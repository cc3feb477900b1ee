import assert from "node:assert/strict";
import { test } from "node:test";
import { type Client, ClientError, type KeepAliveOptions } from "#client";
import { errors } from "#errors";
import { stubClient } from "../../../test/support/fixtures/stub-client.ts";
import { Context } from "./context.ts";
import { type CliIo, Flags, parseFlags } from "#cli";
import { GLOBAL_FLAGS } from "./globals.ts";
import { leaseKeepAlive } from "./commands/lease.ts";
import { CTL } from "./registry.ts";

/** Runs `lease keep-alive` on a client that has only `keepAlive`. */
function run(words: string[], keepAlive: Client["lease"]["keepAlive"], printed: string[] = []) {
  class Here extends Context {
    override client(): Promise<Client> {
      return Promise.resolve(stubClient({ lease: { keepAlive } }));
    }
  }
  const flags = new Flags([...leaseKeepAlive.flags, ...GLOBAL_FLAGS]);
  const { args } = parseFlags(words, flags);
  const stdout = (text: unknown) => void printed.push(String(text));
  const io = { env: {}, stdout, onInterrupt: () => () => undefined } as Partial<CliIo> as CliIo;
  return leaseKeepAlive.run(new Here({ program: CTL, io, flags, words }), args, flags);
}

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
  const running = run(["1f", "-w", "table"], keepAlive);
  await assert.rejects(running, { message: "table not supported as output format", exitCode: 4 });
  assert.equal(isStopped, true);
});

test("lease keep-alive: reports an expiry only if the cluster does, and else exits with code 2 (CT-10)", async () => {
  const { code, message } = errors.LeaseNotFound;
  const losing = (reason: string) => (id: bigint) => {
    const lost = new AbortController();
    setImmediate(() => lost.abort(new ClientError(code, reason)));
    return { id, lost: lost.signal, stop: () => undefined };
  };
  const printed: string[] = [];
  await assert.rejects(run(["1f"], losing("the lease was not renewed in time"), printed), {
    message: /^cannot renew lease 000000000000001f: .* may still exist/,
    exitCode: 2,
  });
  assert.deepEqual(printed, []);
  await run(["1f"], losing(message), printed);
  assert.deepEqual(printed, ["lease 000000000000001f expired or revoked.\n"]);
});
