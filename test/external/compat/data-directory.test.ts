/** A single member starts on what real etcd and its tools left on disk, and etcd on our export. */
import assert from "node:assert/strict";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import {
  AuthClient,
  DENIED,
  grant,
  NO_USER,
  READWRITE,
  request,
} from "../../support/harness/auth.ts";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import {
  BUILT_SERIES,
  type EtcdSeries,
  etcdBinaries,
} from "../../support/harness/etcd-binaries.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  etcdctl,
  http,
  type Kind,
  poll,
  run,
  type Server,
  start,
  type StartOptions,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { exportToEtcd, skipSwapWith } from "../../support/harness/swap.ts";

const put = (key: string) =>
  request(METHODS.put, { key: Buffer.from(key), value: Buffer.from(key) });

/** One data directory and pair of ports, on which either program is started. */
async function hostOf(t: TestContext, series: EtcdSeries) {
  const parent = temporaryDirectory("import");
  const dataDirectory = join(parent, "data");
  const ports = { client: await freePort(), peer: await freePort() };
  const client = new TestClient(`127.0.0.1:${ports.client}`);
  const auth = new AuthClient(`127.0.0.1:${ports.client}`);
  t.after(() => (client.close(), auth.close()));
  const launch = async (kind: Kind, options: StartOptions = {}): Promise<Server> => {
    const server = await start(kind, { series, dataDirectory, ports, ...options });
    t.after(() => server.dispose());
    return server;
  };
  const refusal = async (options: StartOptions = {}): Promise<string> => {
    const server = await launch("holdfast", { ...options, isReadyAwaited: false });
    assert.notEqual((await server.exited).code, 0);
    return server.log;
  };
  return { parent, dataDirectory, ports, client, auth, launch, refusal };
}

async function assertEnforced(auth: AuthClient): Promise<void> {
  const token = await auth.login("alice");
  assert.equal(await auth.status(put("a")), NO_USER);
  assert.equal(await auth.status(put("b"), token), DENIED);
  assert.equal(await auth.status(put("a"), token), "OK");
}

for (const series of ["3.4", ...BUILT_SERIES] as const) {
  const { etcdutl, etcdctl: ctl } = etcdBinaries(series);
  const skip = skipSwapWith(series);

  test(`import: etcd ${series} is killed with writes only in its --wal-dir → keys and auth survive the import, and the export back`, {
    skip,
  }, async (t) => {
    const { parent, dataDirectory, auth, launch, refusal } = await hostOf(t, series);
    const wal = ["--wal-dir", join(parent, "wal")];
    const flags = [...wal, "--bcrypt-cost", "4", "--backend-batch-interval", "1h"];
    const etcd = await launch("etcd", { flags });
    const versions = async ({ url }: Server) => (await http(`${url}/version`)).body;
    await poll("the version", async () => (await versions(etcd)).includes(`"${series}.0"`));
    const root = await auth.enable();
    await auth.addUser("alice", root);
    await auth.must(grant("alice", READWRITE, "a"), root);
    for (let at = 0; at < 20; at += 1) await auth.must(put(`key-${at}`), root);
    const read = async (server: Server): Promise<string> => {
      const words = ["--user", "root:root-secret", "--command-timeout=60s", "--dial-timeout=60s"];
      const got = await etcdctl(server, [...words, "get", "--prefix", "key-", "-w", "fields"], {
        series,
      });
      assert.equal(got.code, 0, got.stderr);
      return got.stdout.replace(/^"(Revision|RaftTerm)".*\n/gm, "");
    };
    const wanted = await read(etcd);
    const elsewhere = { client: await freePort(), peer: await freePort() };
    assert.match(await refusal({ flags, ports: elsewhere }), /is in use by/);
    await etcd.kill();
    assert.match(await refusal(), /there is no WAL in .* pass the --wal-dir/);

    const holdfast = await launch("holdfast", { flags });
    assert.equal(await read(holdfast), wanted);
    assert.match(await versions(holdfast), new RegExp(`"etcdserver":"${series}`));
    await assertEnforced(auth);
    assert.match(readdirSync(join(dataDirectory, "member/snap")).join(), /db\.before-import-/);
    assert.match((await exportToEtcd(dataDirectory, ...wal)).stderr, /is in use by/);
    await holdfast.stop();

    const exported = await exportToEtcd(dataDirectory, ...wal);
    assert.match(exported.stdout, new RegExp(`Start etcd ${series} on it`), exported.stderr);
    assert.equal(await read(await launch("etcd", { flags })), wanted);
    await assertEnforced(auth);
  });

  test(`import: a directory restored by etcd ${series}'s tool → the same keys, and the same HashKV after a compaction`, {
    skip,
  }, async (t) => {
    const source = await hostOf(t, series);
    const etcd = await source.launch("etcd");
    const key = Buffer.from("k");
    await source.client.must(METHODS.put, { key });
    await source.client.must(METHODS.deleteRange, { key });
    await source.client.must(METHODS.put, { key, value: key });
    const file = join(source.parent, "snapshot.db");
    assert.equal((await etcdctl(etcd, ["snapshot", "save", file], { series })).code, 0);

    const { dataDirectory, ports, client, launch } = await hostOf(t, series);
    const url = `http://127.0.0.1:${ports.peer}`;
    const restored = await run(series === "3.4" ? ctl : etcdutl, [
      ...["snapshot", "restore", file, "--data-dir", dataDirectory],
      ...["--initial-cluster", `default=${url}`, "--initial-advertise-peer-urls", url],
    ]);
    assert.equal(restored.code, 0, restored.stderr);
    await launch("holdfast");
    assert.equal(String((await client.must(METHODS.range, { key })).kvs[0]?.value), "k");
    const { members } = await client.must(METHODS.memberList, {});
    assert.deepEqual(
      members.map(({ peerUrls }) => peerUrls),
      [[url]],
    );
    if (series === "3.4") return;
    const hashOf = async (of: TestClient) => {
      await of.must(METHODS.compact, { revision: 3n, physical: true });
      const { hash, compactRevision } = await of.must(METHODS.hashKv, { revision: 3n });
      return { hash, compactRevision };
    };
    assert.deepEqual(await hashOf(client), await hashOf(source.client));
  });

  if (series === "3.4") continue;
  test(`import: Holdfast's data keeps its incarnation through an export, but not through a restore by etcd ${series}'s tool`, {
    skip,
  }, async (t) => {
    const { parent, dataDirectory, ports, launch } = await hostOf(t, series);
    const file = join(parent, "snapshot.db");
    const incarnationOfNextRun = async (): Promise<string> => {
      const server = await launch("holdfast", { env: { ETCD_COMPAT: series } });
      const read = async () => JSON.parse((await http(`${server.url}/version`)).body).incarnation;
      await poll("an incarnation", async () => (await read()) !== undefined);
      const incarnation = await read();
      assert.equal((await etcdctl(server, ["snapshot", "save", file], { series })).code, 0);
      await server.stop();
      return incarnation;
    };
    const first = await incarnationOfNextRun();
    assert.equal((await exportToEtcd(dataDirectory)).code, 0);
    assert.equal(await incarnationOfNextRun(), first);
    rmSync(dataDirectory, { recursive: true });
    const url = `http://127.0.0.1:${ports.peer}`;
    const restored = await run(etcdutl, [
      ...["snapshot", "restore", file, "--data-dir", dataDirectory],
      ...["--initial-cluster", `default=${url}`, "--initial-advertise-peer-urls", url],
    ]);
    assert.equal(restored.code, 0, restored.stderr);
    assert.notEqual(await incarnationOfNextRun(), first);
  });
}

test("import: no .snap files, as etcd 3.8 leaves it → the same keys and members", {
  skip: skipSwapWith("3.7"),
}, async (t) => {
  const { dataDirectory, client, launch } = await hostOf(t, "3.7");
  const etcd = await launch("etcd", { flags: ["--snapshot-count=5"] });
  for (let at = 0; at < 20; at += 1) await client.must(METHODS.put, { key: Buffer.of(at + 1) });
  const read = async () => [
    (await client.must(METHODS.range, { key: Buffer.of(0), rangeEnd: Buffer.of(0) })).kvs,
    (await client.must(METHODS.memberList, {})).members,
  ];
  const wanted = await read();
  await etcd.kill();
  const directory = join(dataDirectory, "member/snap");
  const files = readdirSync(directory).filter((name) => name.endsWith(".snap"));
  assert.notDeepEqual(files, []);
  for (const name of files) rmSync(join(directory, name));
  await launch("holdfast");
  assert.deepEqual(await read(), wanted);
});

test("v2 keys: importing etcd's fails with --enable-v2 and warns without it; Holdfast's are exported to etcd", {
  skip: etcdBinaries("3.4").skip,
}, async (t) => {
  const { dataDirectory, launch, refusal } = await hostOf(t, "3.4");
  const flags = ["--enable-v2"];
  const etcd = await launch("etcd", { flags });
  const keys = `${etcd.url}/v2/keys`;
  await poll("the version", async () => (await http(`${etcd.url}/version`)).body.includes("3.4.0"));
  assert.equal((await http(`${keys}/a?value=1`, "PUT")).status, 201);
  await etcd.stop();
  assert.match(await refusal({ flags }), /keys of the v2 API, which cannot be imported/);
  const first = await launch("holdfast");
  await first.says(/v2 API were not imported.*before-import-/);
  await first.stop();
  const second = await launch("holdfast", { flags });
  assert.equal((await http(`${keys}/a?value=2`, "PUT")).status, 201);
  await second.stop();
  assert.equal((await exportToEtcd(dataDirectory)).code, 0);
  await launch("etcd", { flags });
  assert.match((await http(`${keys}/a`)).body, /"value":"2"/);
});

test("data directory: a stopped member's member/ is removed → etcd's etcdutl restores there", {
  skip: etcdBinaries("3.7").skip,
}, async (t) => {
  const { parent, dataDirectory, launch } = await hostOf(t, "3.7");
  const server = await launch("holdfast");
  const snapshot = join(parent, "snapshot.db");
  assert.equal((await etcdctl(server, ["snapshot", "save", snapshot])).code, 0);
  await server.stop();
  const restore = () =>
    run(etcdBinaries("3.7").etcdutl, [
      "snapshot",
      "restore",
      snapshot,
      "--data-dir",
      dataDirectory,
    ]);
  rmSync(join(dataDirectory, "member"), { recursive: true });
  assert.equal((await restore()).code, 0);
});
