import assert from "node:assert/strict";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { fakeLogger } from "#fakes";
import { MemoryBackend } from "#fakes/memory-backend";
import { deriveMemberId, openDataDirectory, openBboltSnapshot } from "#datadir";
import { hostDisk, systemDigests, systemTimers } from "#host";
import { readWal } from "#wal";
import { resolveConfig } from "../config/server-config.ts";
import { isRestoreDue, restoreInitially } from "./initial-restore.ts";

const PEER_URL = "http://10.0.0.1:2380";
const TOKEN = "etcd-cluster";

function temporary(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), "holdfast-initial-restore-"));
  t.after(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

/** Writes a member's backup directory with one snapshot of an empty store. */
async function backUp(location: string): Promise<string> {
  const backend = new MemoryBackend();
  backend.setApplied({ index: 9, term: 2 });
  const { snapshot } = await openBboltSnapshot({ backend, timers: systemTimers });
  const segments: Uint8Array[] = [];
  for await (const segment of snapshot.read(0)) segments.push(Buffer.from(segment));
  snapshot.close();
  const sha256 = systemDigests.sha256();
  for (const segment of segments) sha256.update(segment);
  const directory = join(location, "00112233445566aa-8e9e");
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const name = "2026-11-21T15:04:05.123Z_etcd_r1_i9.db";
  writeFileSync(join(directory, name), Buffer.concat([...segments, sha256.digest()]));
  return directory;
}

async function start(dataDirectory: string, location: string): Promise<string[]> {
  const lines: string[] = [];
  const say = (message: string): void => void lines.push(message);
  const flags = {
    name: "m1",
    "data-dir": dataDirectory,
    "initial-restore-from": location,
    "initial-advertise-peer-urls": PEER_URL,
    "initial-cluster": `m1=${PEER_URL}`,
    "initial-cluster-token": TOKEN,
  };
  const { config } = resolveConfig(new Map(Object.entries(flags)));
  const logger = fakeLogger({ debug: say, info: say, warn: say, error: say });
  if (await isRestoreDue(config)) await restoreInitially(config, logger);
  return lines;
}

async function idsOf(dataDirectory: string) {
  const wal = join(dataDirectory, "member/wal");
  const reader = await readWal(hostDisk, wal, { index: 1, term: 1 });
  for await (const _ of reader.batches());
  assert.ok(reader.metadata !== undefined);
  return reader.metadata;
}

/**
 * Regression: the restored cluster derived the lost cluster's IDs from the same URLs and token.
 * When an old member came back, it was accepted, and the restored member was marked as divergent
 * and responded `corrupt cluster` from then on.
 */
test("restoreInitially: each restore gets new cluster and member IDs despite identical flags, and restarts keep them", async (t) => {
  const root = temporary(t);
  await backUp(`${root}/backups`);
  const [first, second] = [`${root}/first`, `${root}/second`];
  await start(first, `${root}/backups`);
  await start(second, `${root}/backups`);
  const ids = await idsOf(first);
  assert.notEqual(ids.nodeId, deriveMemberId([PEER_URL], TOKEN, systemDigests));
  assert.notEqual(ids.nodeId, (await idsOf(second)).nodeId);
  assert.notEqual(ids.clusterId, (await idsOf(second)).clusterId);
  assert.deepEqual(await start(first, `${root}/backups`), []);
  assert.deepEqual(await idsOf(first), ids);
});

/**
 * Regression: an unattended member stayed down if its data directory was a volume with lost+found,
 * its parent belonged to root, or a restore had been killed there.
 */
test("restoreInitially: succeeds despite lost+found or the leftovers of a killed restore", async (t) => {
  const root = temporary(t);
  await backUp(`${root}/backups`);
  const data = `${root}/data`;
  mkdirSync(`${data}/lost+found`, { recursive: true });
  await start(data, `${root}/backups`);
  const { nodeId } = await idsOf(data);
  for (const mark of ["restore.unfinished", "restore.scratch"]) {
    rmSync(`${data}/member/wal`, { recursive: true });
    mkdirSync(`${data}/${mark}`);
    assert.deepEqual(await start(data, `${root}/none`), []);
    await assert.rejects(openDataDirectory(hostDisk, data), /was interrupted/);
    const lines = await start(data, `${root}/backups`);
    assert.equal(lines[0], "restarting an interrupted restore");
    assert.notEqual((await idsOf(data)).nodeId, nodeId);
    await openDataDirectory(hostDisk, data);
  }
});

test("restoreInitially: a snapshot file → it is restored once, and a damaged one is refused", async (t) => {
  const root = temporary(t);
  const directory = await backUp(`${root}/backups`);
  const file = join(directory, readdirSync(directory)[0] ?? "");
  assert.equal((await start(`${root}/data`, file))[0], "restoring a snapshot");
  await idsOf(`${root}/data`);
  assert.deepEqual(await start(`${root}/data`, file), []);
  truncateSync(file, statSync(file).size - 32);
  await assert.rejects(start(`${root}/other`, file), /checksum|hash/);
});

test("restoreInitially: self-signed certificates from the question to the peers → it restores", async (t) => {
  const [data, location] = [temporary(t), temporary(t)];
  await backUp(location);
  mkdirSync(join(data, "fixtures", "peer"), { recursive: true });
  writeFileSync(join(data, "fixtures", "peer", "cert.pem"), "");
  await start(data, location);
  await idsOf(data);
});

test("restoreInitially: a member that crashed after moving its data aside → rejoins, and restores nothing", async (t) => {
  const [data, location] = [temporary(t), temporary(t)];
  await backUp(location);
  writeFileSync(join(data, "rejoin.json"), "");
  assert.deepEqual(await start(data, location), []);
  assert.deepEqual(readdirSync(data), ["rejoin.json"]);
});

test("restoreInitially: after a first start that failed → an error, and not an empty cluster", async (t) => {
  const root = temporary(t);
  await backUp(`${root}/backups`);
  await openDataDirectory(hostDisk, `${root}/data`);
  await assert.rejects(start(`${root}/data`, `${root}/backups`), /files of an earlier start/);
});
