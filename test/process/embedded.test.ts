/** The embedded member as a guest in another program. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Worker } from "node:worker_threads";
import { type Logger, SILENT_LOGGER } from "#io";
import { startMember } from "../../src/index.ts";
import { freePort } from "../support/harness/ports.ts";
import { poll, run, temporaryDirectory } from "../support/harness/process.ts";

const LIBRARY = JSON.stringify(import.meta.resolve("../../src/index.ts"));

function directoryOf(t: TestContext): string {
  const directory = temporaryDirectory("embedded");
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

test("startMember: an option or flag that would have no effect → refused before anything is created", async (t) => {
  const dataDirectory = join(directoryOf(t), "data");
  const mistakes: [object, RegExp][] = [
    [{ dataDirectory: undefined }, /needs a dataDirectory/],
    [{ port: 2379 }, /no option "port"/],
    [{ listenClientUrls: "http://127.0.0.1:0" }, /must be an array/],
    [{ logger: console }, /isEnabled/],
    [{ flags: ["--name=a"] }, /plain object/],
    [{ flags: { "--name": "a" } }, /write "--name" without leading dashes/],
    [{ flags: { name: null } }, /invalid value/],
    [{ flags: { "data-dir": "other" } }, /dataDirectory is given too/],
    [{ flags: { "log-level": "debug" } }, /logger option/],
    [{ flags: { "config-file": "a.yaml" } }, /holdfast command/],
    [{ flags: { join: "a" } }, /no agent/],
    [{ flags: { "peer-auto-tls": true } }, /listen-peer-urls/],
    [{ flags: { "initial-cluster": "default=http://a:1,b=http://b:1" } }, /listen-peer-urls/],
    [{ flags: { "auto-tls": true }, listenClientUrls: ["http://127.0.0.1:0"] }, /no client URL/],
    [{ signal: AbortSignal.abort(new Error("too late")) }, /too late/],
  ];
  for (const [options, message] of mistakes) {
    await assert.rejects(startMember({ dataDirectory, ...options }), message);
  }
  const surplus = [{ dataDirectory }, { timeoutMs: 5 }];
  await assert.rejects(Reflect.apply(startMember, undefined, surplus), /at most 1 argument/);
  assert.equal(existsSync(dataDirectory), false);
});

test("startMember: a certificate, and no URL → the default port uses TLS", async (t) => {
  await using member = await startMember({
    dataDirectory: directoryOf(t),
    flags: { "auto-tls": true },
  });
  assert.match(member.clientUrls.join(), /^https:/);
  const client = await member.connect({ tls: { insecureSkipVerify: true } });
  await client.kv.put("k", "v");
  await assert.rejects(member.connect({ endpoints: "a:1" } as never), /without endpoints/);
});

test("startMember: no quorum within timeoutMs, or until its signal → rejects, and frees the directory", async (t) => {
  const [own, other] = [await freePort(), await freePort()].map(
    (port) => `http://127.0.0.1:${port}`,
  );
  const flags = {
    "listen-peer-urls": own,
    "initial-advertise-peer-urls": own,
    "initial-cluster": `default=${own},other=${other}`,
  };
  const options = { dataDirectory: directoryOf(t), flags };
  await assert.rejects(startMember({ ...options, timeoutMs: 100 }), /did not serve within 100 ms/);
  const signal = AbortSignal.timeout(100);
  await assert.rejects(startMember({ ...options, signal }), { name: "TimeoutError" });
});

test("failed: the data directory is deleted → resolves, and says so", async (t) => {
  const dataDirectory = directoryOf(t);
  await using member = await startMember({ dataDirectory });
  rmSync(dataDirectory, { recursive: true });
  assert.match((await member.failed).message, /deleted/);
});

/** Commits large values all the time, and from the tenth on calls `onAcknowledged`. */
function busyMember(dataDirectory: string): string {
  const options = { dataDirectory, flags: { "backend-batch-interval": "1ms" } };
  return `
    const { startMember } = await import(${LIBRARY});
    const client = await (await startMember(${JSON.stringify(options)})).connect();
    for (let count = 1; ; count += 1) {
      const { header } = await client.kv.put("k" + count, Buffer.alloc(500_000, count));
      if (count >= 10) onAcknowledged(header.revision);
    }`;
}

async function assertReopens(dataDirectory: string, revision: number): Promise<void> {
  await using member = await startMember({ dataDirectory });
  const { header } = await (await member.connect()).kv.get("k1");
  assert.ok(header.revision >= revision);
}

test("startMember: its worker thread is terminated while it commits → the thread ends, and no write is lost", async (t) => {
  const dataDirectory = directoryOf(t);
  let revision = 0;
  for (let round = 0; round < 3; round += 1) {
    const script = `
      import { parentPort } from "node:worker_threads";
      const onAcknowledged = (revision) => parentPort.postMessage(revision);
      ${busyMember(dataDirectory)}`;
    const worker = new Worker(script, { eval: true });
    [revision] = await once(worker, "message");
    await worker.terminate();
  }
  await assertReopens(dataDirectory, revision);
});

test("startMember: the process exits while it commits → nothing is printed, and no write is lost", async (t) => {
  const dataDirectory = directoryOf(t);
  const script = `
    const onAcknowledged = (revision) => (console.log(revision), process.exit(0));
    ${busyMember(dataDirectory)}`;
  const { code, stdout, stderr } = await run(process.execPath, [
    "--input-type=module",
    "-e",
    script,
  ]);
  assert.deepEqual([code, stderr], [0, ""]);
  await assertReopens(dataDirectory, Number(stdout));
});

test("close: nothing refers to the member afterwards, so its memory is freed", async (t) => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  // Every part of a member refers to its logger.
  const startAndClose = async (): Promise<WeakRef<object>> => {
    const logger: Logger = { ...SILENT_LOGGER, child: () => logger };
    await (await startMember({ dataDirectory: directoryOf(t), logger })).close();
    return new WeakRef(logger);
  };
  const logger = await startAndClose();
  await poll("the member to be freed", () => (collect(), logger.deref() === undefined));
});
