/** `undo --from` with data that is not from the cluster's own past. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { connect } from "#client";
import { ctl } from "../../../../test/support/harness/ctl.ts";
import { SKIP_UNLESS_LONG } from "../../../../test/support/harness/long-suite.ts";
import {
  hasEtcd,
  type Kind,
  poll,
  start,
  type StartOptions,
  temporaryDirectory,
} from "../../../../test/support/harness/process.ts";
import { skipWithoutS3, startS3 } from "../../../../test/support/harness/s3.ts";

const FOREIGN = /from another cluster, or before this one was wiped.*--allow-other-cluster/;

async function serve(t: TestContext, kind: Kind, options: StartOptions = {}) {
  const server = await start(kind, options);
  const client = connect({ endpoints: [server.address] });
  t.after(async () => {
    client.close();
    await server.dispose();
  });
  const run = (line: string) =>
    ctl([`--endpoints=${server.address}`, ...line.split(" ")], { env: options.env ?? {} });
  const stored = async (key: string) => (await client.kv.get(key)).kvs[0]?.value.toString();
  return { server, client, kv: client.kv, run, stored };
}

test("undo --from: reads an encrypted bucket, and an earlier incarnation only if allowed", {
  skip: SKIP_UNLESS_LONG || skipWithoutS3,
}, async (t) => {
  const s3 = await startS3();
  t.after(() => s3.stop());
  const bucket = await s3.createBucket();
  const identity = await generateX25519Identity();
  const keyFile = join(temporaryDirectory("undo"), "key.txt");
  writeFileSync(keyFile, identity);
  const flags = [
    `--backup-location=s3://${bucket}/prod`,
    `--backup-encrypt-to=${await identityToRecipient(identity)}`,
    "--backup-log-period=1s",
  ];
  const uploaded = (count: number, pattern: RegExp) => {
    const matching = async () => (await s3.keys(bucket)).filter((key) => pattern.test(key));
    return poll(`${pattern} is uploaded`, async () => (await matching()).length >= count, 60_000);
  };
  const line = `undo k --yes --to-revision=2 --from=s3://${bucket}/prod`;
  const keyed = `${line} --identity=${keyFile}`;

  const old = await serve(t, "holdfast", { flags, env: s3.env });
  await uploaded(1, /_etcd_r1_/);
  await old.kv.put("k", "old");
  await uploaded(1, /_log_r2_/);
  await old.kv.compact((await old.kv.delete("k")).header.revision);
  assert.match((await old.run(line)).stderr, /is encrypted.*--identity/);
  const restored = await old.run(keyed);
  assert.equal(await old.stored("k"), "old", restored.stderr);
  const incarnation = await old.client.incarnation();
  await old.server.kill();

  const { kv, run, stored } = await serve(t, "holdfast", { flags, env: s3.env });
  await uploaded(2, /_etcd_r1_/);
  assert.match((await run(keyed)).stderr, new RegExp(`For another \\(${incarnation}\\), give`));
  await kv.put("k", "new");
  assert.match((await run(`${keyed} --incarnation=${incarnation}`)).stderr, FOREIGN);
  assert.equal(await stored("k"), "new");
  const done = await run(`${keyed} --incarnation=${incarnation} --allow-other-cluster`);
  assert.equal(await stored("k"), "old", done.stderr);
});

test("undo --from: a snapshot of another etcd is refused, even with the same member IDs", {
  skip: !hasEtcd() && "needs etcd",
}, async (t) => {
  const path = join(temporaryDirectory("undo"), "snap.db");
  const old = await serve(t, "etcd");
  await old.kv.put("k", "old");
  await old.run(`snapshot save ${path}`);
  const line = `undo k --yes --from=${path}`;
  const other = await serve(t, "etcd");
  assert.match((await other.run(line)).stderr, /no member in common/);
  await old.server.kill();
  const wiped = await serve(t, "etcd", { ports: old.server.ports });
  assert.match((await wiped.run(line)).stderr, /its revision is 2, and the cluster's 1/);
  await wiped.kv.put("k", "new");
  assert.match((await wiped.run(line)).stderr, /the cluster wrote k at revision 2/);
  assert.equal(await wiped.stored("k"), "new");
  assert.equal((await wiped.run(`${line} --allow-other-cluster`)).code, 0);
  assert.equal(await wiped.stored("k"), "old");
});
