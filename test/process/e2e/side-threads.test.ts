/** Faults are injected into the threads of side features, in a real member. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { prove, WAIT } from "../../support/fixtures/proof.ts";
import { startMock } from "../../support/fixtures/s3-store.ts";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Operator } from "../../support/harness/operator.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  http,
  poll,
  type Server,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { s3Env } from "../../support/harness/s3.ts";

const PAIR = { key: Buffer.from("k"), value: Buffer.from("v") };

async function flagsOfFeatures(): Promise<string[]> {
  return [
    "--backup-location=s3://bucket",
    "--backup-log-period=1s",
    "--enable-distributed-tracing",
    `--distributed-tracing-address=127.0.0.1:${await freePort()}`,
  ];
}

function reports(server: Server, ...patterns: RegExp[]): Promise<unknown> {
  return poll(patterns.join(), async () => {
    const { body } = await http(`${server.url}/health/details`);
    return patterns.every((pattern) => pattern.test(body));
  });
}

test("side threads: uncaught errors → the member serves and reports them, and backups resume", async (t) => {
  const bucket = await startMock(t, ({ method }) =>
    method === "GET" ? { body: "<ListBucketResult/>" } : { headers: { etag: "e" } },
  );
  const trigger = join(temporaryDirectory("fault"), "trigger");
  const hook = `import { threadId, workerData } from "node:worker_threads"; import fs from "node:fs";
    const path = ${JSON.stringify(trigger)};
    if ((workerData?.url ?? workerData?.address) && !fs.existsSync(path))
      setInterval(() => { if (fs.existsSync(path)) throw new Error("injected"); }, 50);`;
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(hook)}`;
  const env = { ...s3Env(bucket.url), NODE_OPTIONS };
  const server = await start("holdfast", { flags: await flagsOfFeatures(), env });
  t.after(() => server.dispose());
  const client = new TestClient(server.address);
  t.after(() => client.close());
  await server.says(/created a backup/);
  await server.says(/distributed tracing is enabled/);

  writeFileSync(trigger, "");
  await reports(
    server,
    /"state":"thread-failed"/,
    /its S3 client thread has failed once: injected/,
    /its trace exporter thread has failed once: injected/,
  );
  const { header } = await client.must(METHODS.put, PAIR);
  await poll("the write is archived", () =>
    bucket.requests.some(({ url }) => url.includes(`_r${header?.revision}_`)),
  );
  await poll("the exporter is back", () => server.log.match(/tracing is enabled/g)?.length === 2);
  // The finding stays for a minute after the restart of a thread.
  await t.test("the finding clears", { skip: SKIP_UNLESS_LONG }, async () => {
    await prove(new Operator([server]), "thread-failed", { remedy: WAIT });
  });
  assert.equal((await server.stop()).code, 0);
});

test("side threads: their files are pipes without a writer → the member starts and stops", async (t) => {
  const pipe = join(temporaryDirectory("pipe"), "pipe");
  execFileSync("mkfifo", [pipe]);
  const env = {
    ...s3Env(`http://127.0.0.1:${await freePort()}`),
    AWS_CONFIG_FILE: pipe,
    AWS_CA_BUNDLE: pipe,
    OTEL_EXPORTER_OTLP_CLIENT_KEY: pipe,
  };
  const server = await start("holdfast", { flags: await flagsOfFeatures(), env });
  t.after(() => server.dispose());
  await reports(server, /pipe holds no certificate/, /"state":"tracing-failing"/);
  assert.equal((await server.stop()).code, 0);
});

test("pprof: the profiler cannot start → a warning, and the member serves", async (t) => {
  const hook = `import { Session } from "node:inspector";
    Session.prototype.connect = () => { throw new Error("injected"); };`;
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(hook)}` };
  const server = await start("holdfast", { flags: ["--enable-pprof"], env });
  t.after(() => server.dispose());
  await server.says(/no profiles are served.*injected/);
});
