/** `ctl undo` under a running kube-apiserver. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { connect } from "#client";
import { ctl } from "../../support/harness/ctl.ts";
import { startApiserver, whyNoApiserver } from "../../support/harness/kube-apiserver.ts";
import { poll, start, temporaryDirectory } from "../../support/harness/process.ts";

const CONFIG_MAPS = "/api/v1/namespaces/shop/configmaps";
const WAIT_MS = 60_000;

interface ConfigMap {
  readonly metadata: { readonly name: string; readonly uid: string };
  readonly data: unknown;
}

test("undo: objects that were deleted and compacted away come back under a running kube-apiserver", {
  skip: whyNoApiserver(),
}, async (t) => {
  const backups = temporaryDirectory("undo");
  const flags = [`--backup-location=${backups}`, "--backup-log-period=1s"];
  const store = await start("holdfast", { flags });
  const client = connect({ endpoints: [store.address], timeoutMs: WAIT_MS });
  t.after(async () => {
    client.close();
    await store.dispose();
  });
  const call = await startApiserver(t, `http://${store.address}`);
  const must = async (...request: Parameters<typeof call>) => {
    const { status, body } = await call(...request);
    assert.ok(status === 200 || status === 201, body);
    return JSON.parse(body) as { items: ConfigMap[] };
  };
  const list = async (query = "") =>
    (await must(CONFIG_MAPS + query)).items.map(({ metadata: { name, uid }, data }) => ({
      name,
      uid,
      data,
    }));
  const revision = async () => (await client.kv.get("any")).header.revision;

  await must("/api/v1/namespaces", { metadata: { name: "shop" } });
  for (let at = 0; at < 150; at += 1) {
    await must(CONFIG_MAPS, { metadata: { name: `map-${at}` }, data: { at: String(at) } });
  }
  const lost = await list();
  const good = await revision();
  await must(CONFIG_MAPS, undefined, "DELETE");
  await must(CONFIG_MAPS, { metadata: { name: "newer" }, data: { keep: "me" } });
  const newer = await list();
  assert.deepEqual([lost.length, newer.length], [150, 1]);
  await client.kv.compact(await revision(), { physical: true });
  const isArchived = async () =>
    readdirSync(backups)
      .flatMap((member) => readdirSync(join(backups, member)))
      .some((name) => Number(/_r(\d+)_.*\.wal$/.exec(name)?.[1]) >= good);
  await poll("the WAL is archived", isArchived, WAIT_MS);

  const undo = [
    "undo",
    "/registry/configmaps/shop/",
    `--endpoints=${store.address}`,
    `--command-timeout=${WAIT_MS}ms`,
    `--to-revision=${good}`,
    "--only-deleted",
    "--yes",
  ];
  assert.match((await ctl(undo)).stderr, /has been compacted/);
  const done = await ctl([...undo, `--from=${backups}`]);
  assert.match(done.stdout, /Done: 150 created, 0 changed, 0 deleted/, done.stderr);

  const wanted = [...lost, ...newer];
  assert.deepEqual(await list(), wanted);
  const isCached = async () => isDeepStrictEqual(await list("?resourceVersion=0"), wanted);
  await poll("the watch cache has the objects", isCached, WAIT_MS);
  await must(`${CONFIG_MAPS}/map-0`, { metadata: { name: "map-0" }, data: { at: "new" } }, "PUT");
});
