/** Every kind of worker thread is given up when it hangs, and not while a slow disk holds it up. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import threads, { type Worker, type WorkerOptions } from "node:worker_threads";
import { type Backend, openLmdbBackend } from "#backend";
import { sha256OfFile, systemClock, systemTimers } from "#host";
import { openThreadS3Store } from "#s3/thread";
import { ThreadMonitor } from "#thread";
import { Tracing } from "../../../src/api/tracing/tracing.ts";
import { ThreadCodec } from "../../../src/cluster/backup/format/codec-client.ts";
import { ThreadSnapshotReader } from "../../../src/cluster/backup/format/snapshot-reader-client.ts";
import { openEnvironment } from "../../../src/storage/backend/lmdb-env.ts";
import { writeTransaction } from "../../../src/storage/backend/lmdb-transaction.ts";
import { recordingLogger } from "../../support/fixtures/backup.ts";
import { temporaryDirectory } from "../../support/harness/process.ts";
import { s3Env } from "../../support/harness/s3.ts";

const BLOCK = "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0";
const HANGS = `${BLOCK})`;
/** These are not terminated, and exit when their disk returns. */
const HOLD_LOCKS: ReadonlySet<string> = new Set(["snapshot", "store"]);
/** Each of the first reads of a data file takes longer than the period of progress notes. */
const SLOW_READS = 8;
const READS_SLOWLY = `import fs from "node:fs"; import { syncBuiltinESMExports } from "node:module";
  const { readSync } = fs; let left = ${SLOW_READS};
  fs.readSync = (...args) => {
    if (fs.fstatSync(args[0]).size > 2 ** 20 && args[3] >= 4096 && left-- > 0) ${BLOCK}, 110);
    return readSync(...args);
  };
  syncBuiltinESMExports();
  // On an unknown processor, page-cache.ts cannot read from the cache, and so uses readSync.
  const { arch } = process; const caller = () => new Error().stack.split("\\n")[3];
  Object.defineProperty(process, "arch", { get: () => caller().includes("page-cache") ? "" : arch });`;

/** Resolves to the next thread, which runs `hook` first. Its checks run on mocked time. */
function nextThread(t: TestContext, hook: string): Promise<Worker> {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const { promise, resolve } = Promise.withResolvers<Worker>();
  const Original = threads.Worker;
  threads.Worker = class extends Original {
    constructor(url: string | URL, options?: WorkerOptions) {
      const execArgv = ["--import", `data:text/javascript,${encodeURIComponent(hook)}`];
      super(url, { ...options, execArgv });
      threads.Worker = Original;
      syncBuiltinESMExports();
      resolve(this);
    }
  };
  syncBuiltinESMExports();
  return promise;
}

const KEYS = Array.from({ length: 1_000 }, (_, at) => Buffer.from(`key ${1_000 + at}`));

async function largeStore(t: TestContext, monitor?: ThreadMonitor): Promise<Required<Backend>> {
  const directory = temporaryDirectory("threads");
  const filled = await openLmdbBackend({ directory });
  for (const key of KEYS) filled.put("key", key, Buffer.alloc(3_000));
  await filled.commit();
  await filled.close();
  const backend = await openLmdbBackend({ directory, threads: monitor });
  t.after(() => backend.close());
  return backend as Required<Backend>;
}

async function snapshotOf(backend: Required<Backend>): Promise<Buffer> {
  const snapshot = await backend.openBboltSnapshot();
  return buffer(snapshot.read(0)).finally(() => snapshot.close());
}

async function snapshotFile(t: TestContext): Promise<string> {
  const bytes = await snapshotOf(await largeStore(t));
  const path = join(temporaryDirectory("threads"), "snapshot");
  writeFileSync(path, Buffer.concat([bytes, createHash("sha256").update(bytes).digest()]));
  return path;
}

/** Prepares, and returns the function that starts the thread and gives it work. */
type Feature = (t: TestContext, monitor: ThreadMonitor) => Promise<() => unknown>;

/** These wait for the disk in long synchronous steps. */
const READERS: Readonly<Record<string, Feature>> = {
  async snapshot(t) {
    const backend = await largeStore(t);
    return () => snapshotOf(backend);
  },
  async store(t) {
    const backend = await largeStore(t);
    return () => backend.defragment();
  },
  async checksum(t) {
    const path = await snapshotFile(t);
    return () => sha256OfFile(path, Infinity);
  },
  async "backup reader"(t) {
    const reader = new ThreadSnapshotReader(await snapshotFile(t), () => Promise.resolve());
    t.after(() => reader.close());
    return () => reader.facts();
  },
  async prefetch(t, monitor) {
    const backend = await largeStore(t, monitor);
    return () => backend.prefetch(KEYS);
  },
};

const OTHERS: Readonly<Record<string, Feature>> = {
  async "backup encoding"(t, monitor) {
    const codec = new ThreadCodec(monitor);
    t.after(() => codec.close());
    const options = { addsChecksum: true, isCompressed: false, recipients: [] };
    return () => buffer(codec.encode(Readable.from([Buffer.from("text")]), options));
  },
  async "S3 client"(t, monitor) {
    const store = openThreadS3Store("s3://bucket", { env: s3Env("http://127.0.0.1:1") }, monitor);
    t.after(() => store.close());
    return () => store.list("");
  },
  "trace exporter": async (t, monitor) => () => {
    const tracing = new Tracing(
      { address: "127.0.0.1:1", serviceName: "test", instanceId: "", samplesPerMillion: 0 },
      {
        ...{ clock: systemClock, timers: systemTimers, logger: recordingLogger([]) },
        ...{ threads: monitor, isDirect: true },
      },
    );
    t.after(() => tracing.close());
  },
};

for (const [name, prepare] of Object.entries({ ...READERS, ...OTHERS })) {
  test(`the ${name} thread: hangs → it is ended, and the failure is reported`, async (t) => {
    const monitor = new ThreadMonitor({ warn: () => {} });
    const work = await prepare(t, monitor);
    const started = nextThread(t, HOLD_LOCKS.has(name) ? `${BLOCK}, 500)` : HANGS);
    const outcome = Promise.allSettled([work()]);
    const worker = await started;
    worker.ref();
    await once(worker, "online");
    const exited = once(worker, "exit");
    for (let check = 0; check < 7; check += 1) t.mock.timers.tick(5_000);
    const [[result], [code]] = await Promise.all([outcome, exited]);
    if (HOLD_LOCKS.has(name)) assert.equal(code, 0);
    const [problem] = monitor.problems;
    // Prefetching and tracing have no caller to tell.
    const report =
      result.status === "rejected"
        ? String(result.reason)
        : `${problem?.feature} thread ${problem?.cause}`;
    assert.match(report, new RegExp(`${name} thread .*did not respond for 30 s`));
  });
}

for (const [name, prepare] of Object.entries(READERS)) {
  test(`the ${name} thread: a slow disk → it notes its progress, and finishes`, async (t) => {
    const monitor = new ThreadMonitor({ warn: () => {} });
    const work = await prepare(t, monitor);
    const started = nextThread(t, READS_SLOWLY);
    const done = work();
    let notes = 0;
    (await started).on("message", ({ kind }: { kind: string }) => {
      if (kind === "alive") notes += 1;
    });
    await done;
    // No time has passed for the checks, so none of these is the answer to one.
    assert.ok(notes >= SLOW_READS - 1, `${notes} notes for ${SLOW_READS} slow reads`);
    assert.deepEqual(monitor.problems, []);
  });
}

test("the snapshot thread: is ended with its transaction open → the store reuses its pages again", async (t) => {
  const backend = await largeStore(t);
  const started = nextThread(t, "");
  const snapshot = await backend.openBboltSnapshot();
  await (await started).terminate();
  await assert.rejects(buffer(snapshot.read(0)), { name: "BackendFailed", message: /exited/ });
  snapshot.close();
  const sizes: number[] = [];
  for (let round = 0; round < 8; round += 1) {
    for (const key of KEYS) backend.put("lease", key, Buffer.alloc(1_000, round));
    await backend.commit();
    sizes.push(backend.sizeBytes().total);
  }
  assert.ok(sizes[7] < sizes[4] + 1_000_000, sizes.join());
  assert.ok((await snapshotOf(backend)).length > 4_000_000);
});

test("the snapshot thread: a commit is stalled → it does not wait for it", async (t) => {
  const backend = await largeStore(t);
  const environment = openEnvironment(backend.filePath);
  let bytes = 0;
  async function* stalled(): AsyncGenerator<Buffer[]> {
    yield [];
    bytes = (await snapshotOf(backend)).length;
    throw new Error("abandoned");
  }
  await assert.rejects(writeTransaction(environment, stalled(), assert.fail), /abandoned/);
  await environment.root.close();
  assert.ok(bytes > 3_000_000);
});
