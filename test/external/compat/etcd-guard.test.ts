/** Real etcd is started by accident on each kind of Holdfast directory. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { hostDisk } from "#host";
import { beginRenames } from "#datadir";
import { BUILT_SERIES, DEFAULT_SERIES } from "../../support/harness/etcd-binaries.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  etcdctl,
  holdfastCommand,
  type Kind,
  run,
  start,
  type StartOptions,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { checkOutRelease, PREVIOUS, skipWithoutRelease } from "../../support/harness/release.ts";
import { skipSwapWith } from "../../support/harness/swap.ts";

const SERIES = ["3.4", ...BUILT_SERIES] as const;
/** Whether an etcd is missing. Those left to the long suite are skipped as subtests. */
const skip =
  SERIES.map(skipSwapWith).find((why) => why !== false && why !== SKIP_UNLESS_LONG) ?? false;
const TIMEOUT_FLAGS = ["--dial-timeout=60s", "--command-timeout=60s"];

/** One data directory and pair of ports. Every start checks the keys of the earlier ones. */
async function hostOf(t: TestContext) {
  const dataDirectory = join(temporaryDirectory("guard"), "data");
  const ports = { client: await freePort(), peer: await freePort() };
  const keys: string[] = [];

  const launch = async (kind: Kind, options: StartOptions) => {
    const server = await start(kind, { series: DEFAULT_SERIES, dataDirectory, ports, ...options });
    t.after(() => server.dispose());
    return server;
  };

  /** Starts a server, checks that no key is lost, and adds one. */
  const serve = async (kind: Kind, options: StartOptions = {}) => {
    const server = await launch(kind, options);
    const ctl = async (...words: string[]): Promise<string> => {
      const { code, stdout, stderr } = await etcdctl(server, [...TIMEOUT_FLAGS, ...words]);
      assert.equal(code, 0, stderr);
      return stdout;
    };
    const found = await ctl("get", "--prefix", "--keys-only", "key-");
    assert.deepEqual(found.split("\n").filter(Boolean), keys);
    keys.push(`key-${keys.length}`);
    await ctl("put", keys.at(-1)!, "value");
    return { ctl, stop: () => server.stop(), kill: () => server.kill() };
  };

  const utl = async (words: string[], root?: string): Promise<void> => {
    const { program, args } = holdfastCommand(root);
    const all = [...args, "utl", ...words, "--data-dir", dataDirectory];
    const { code, stderr } = await run(program, all, { deadlineMs: 120_000 });
    assert.equal(code, 0, stderr);
  };

  const contents = async (): Promise<string> => {
    const list = "find . | sort; find . -type f -exec cksum {} + | sort";
    return (await run("sh", ["-ec", list], { cwd: dataDirectory })).stdout;
  };

  const assertRefused = async (reason = /invalid database/): Promise<void> => {
    const before = await contents();
    assert.match(before, /\.wal$/m);
    for (const series of SERIES) {
      await t.test(`etcd ${series} exits`, { skip: skipSwapWith(series) }, async () => {
        const etcd = await launch("etcd", { series, isReadyAwaited: false });
        await etcd.says(reason);
        assert.notEqual((await etcd.exited).code, 0);
        assert.equal(await contents(), before, `etcd ${series}`);
      });
    }
  };

  return { dataDirectory, ports, serve, utl, assertRefused };
}

test("etcd on a Holdfast directory: young, exported and imported, or restored → exits, and changes nothing", {
  skip,
}, async (t) => {
  const { dataDirectory, ports, serve, utl, assertRefused } = await hostOf(t);
  await (await serve("holdfast")).kill();
  await assertRefused();
  await (await serve("holdfast")).stop();

  await utl(["export-to-etcd"]);
  await (await serve("etcd")).stop();
  const imported = await serve("holdfast");
  const snapshot = `${dataDirectory}.db`;
  await imported.ctl("snapshot", "save", snapshot);
  await imported.stop();
  await assertRefused();

  rmSync(dataDirectory, { recursive: true });
  const url = `http://127.0.0.1:${ports.peer}`;
  const identity = [`--initial-cluster=default=${url}`, `--initial-advertise-peer-urls=${url}`];
  await utl(["snapshot", "restore", snapshot, ...identity]);
  await assertRefused(/snap\/db: is a directory/);
  await serve("holdfast");
});

test("etcd on a Holdfast directory: renames were interrupted → exits, with or without member/", {
  skip,
}, async (t) => {
  const { dataDirectory, serve, assertRefused } = await hostOf(t);
  await (await serve("holdfast")).stop();
  const member = join(dataDirectory, "member");
  await beginRenames(hostDisk, dataDirectory);
  await hostDisk.remove(join(member, "snap"));
  await assertRefused(/both member and proxy directories exist/i);
  await hostDisk.rename(member, `${member}.aside`);
  await assertRefused(/proxy\/\.touch: not a directory|v2 http proxy/);
  await hostDisk.rename(`${member}.aside`, member);
  await (await serve("holdfast")).stop();
  await assertRefused();
});

test(`etcd on a directory of ${PREVIOUS} that this version opened → exits; ${PREVIOUS} still opens it, and the export works`, {
  skip: SKIP_UNLESS_LONG || skip || skipWithoutRelease(PREVIOUS),
}, async (t) => {
  const { serve, utl, assertRefused } = await hostOf(t);
  const root = checkOutRelease(PREVIOUS);
  await (await serve("holdfast", { root })).stop();
  await (await serve("holdfast")).stop();
  await assertRefused();
  await (await serve("holdfast", { root })).stop();
  await assertRefused(/invalid database|snap\/db: is a directory/);
  await utl(["export-to-etcd"], root);
  await serve("etcd");
});
