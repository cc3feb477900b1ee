/**
 * Debian's Patroni with real PostgreSQL, over the JSON gateway and over the v2 API: Holdfast's
 * leader is killed, then the primary. Long suite only. PostgreSQL does not run as root, so under
 * root the nodes run as the user postgres.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { startTwoSites } from "../fleet/two-sites.ts";
import { Cluster } from "../harness/cluster.ts";
import { SKIP_UNLESS_LONG } from "../harness/long-suite.ts";
import { freePort } from "../harness/ports.ts";
import { Background, poll, probe, run, temporaryDirectory } from "../harness/process.ts";

const PATRONI = "/usr/bin/patroni";
const [INITDB] = globSync("/usr/lib/postgresql/*/bin/initdb");
const BIN = dirname(INITDB ?? "");
const PATIENCE_MS = 180_000;

function whySkipped(): string | false {
  if (SKIP_UNLESS_LONG) return SKIP_UNLESS_LONG;
  return existsSync(PATRONI) && INITDB !== undefined
    ? false
    : "patroni or postgresql is not installed";
}

async function startNode(name: string, directory: string, store: object) {
  const [api, port] = [`127.0.0.1:${await freePort()}`, await freePort()];
  const data = join(directory, name);
  const config = {
    scope: "pg",
    name,
    restapi: { listen: api, connect_address: api },
    ...store,
    bootstrap: {
      dcs: { ttl: 20, loop_wait: 2, retry_timeout: 8 },
      initdb: ["no-sync"],
      pg_hba: [
        "local all all trust",
        "host all all 127.0.0.1/32 trust",
        "host replication all 127.0.0.1/32 trust",
      ],
    },
    postgresql: {
      listen: `127.0.0.1:${port}`,
      connect_address: `127.0.0.1:${port}`,
      data_dir: data,
      bin_dir: BIN,
      pgpass: `${data}.pgpass`,
      authentication: {
        superuser: { username: "postgres" },
        replication: { username: "replicator" },
      },
      parameters: { unix_socket_directories: directory, shared_buffers: "16MB", fsync: "off" },
    },
    watchdog: { mode: "off" },
  };
  writeFileSync(`${data}.yml`, JSON.stringify(config));
  const asPostgres = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups"];
  const [program, ...args] = [
    ...(process.getuid?.() === 0 ? asPostgres : []),
    "env",
    "-C",
    directory,
    PATRONI,
    `${data}.yml`,
  ];
  const patroni = new Background(program, args);
  const psql = ["-h", "127.0.0.1", "-p", String(port), "-U", "postgres", "-Atc"];
  return {
    log: () => patroni.stderr,
    sql: async (text: string) => (await run(join(BIN, "psql"), [...psql, text])).stdout.trim(),
    becomes: (role: "leader" | "replica") =>
      poll(
        `${name} is ${role}`,
        async () => (await probe(`http://${api}/${role}`))?.status === 200,
        PATIENCE_MS,
      ).catch((error: unknown) => assert.fail(`${String(error)}\n${patroni.stderr.slice(-4_000)}`)),
    /** Like a machine crash: the leader key is not released, and has to expire. */
    crash: async () => {
      void patroni.end("SIGKILL");
      const pidFile = join(data, "postmaster.pid");
      if (!existsSync(pidFile)) return;
      execFileSync("kill", ["-QUIT", readFileSync(pidFile, "utf8").split("\n")[0] ?? ""]);
      await poll("PostgreSQL ends", () => !existsSync(pidFile));
    },
  };
}

for (const section of ["etcd3", "etcd"]) {
  test(`Patroni (${section}): keeps its primary when a member dies, and fails over when the primary dies`, {
    skip: whySkipped(),
  }, async (t) => {
    const cluster = await Cluster.start("holdfast", { members: 3, flags: ["--enable-v2"] });
    t.after(() => cluster.dispose());
    const directory = temporaryDirectory("patroni");
    chmodSync(directory, 0o777);
    const store = { [section]: { hosts: cluster.addresses } };
    const first = await startNode("first", directory, store);
    t.after(first.crash);
    await first.becomes("leader");
    const second = await startNode("second", directory, store);
    t.after(second.crash);
    await second.becomes("replica");

    await (await cluster.leader()).kill();
    await cluster.leader();
    await first.becomes("leader");
    await first.sql("create table t as select 42 as answer");
    await poll(
      "replication",
      async () => (await second.sql("select answer from t")) === "42",
      PATIENCE_MS,
    );

    await first.crash();
    await second.becomes("leader");
    await poll(
      "promotion",
      async () => (await second.sql("select pg_is_in_recovery()")) === "f",
      PATIENCE_MS,
    );
    await second.sql("insert into t values (43)");
    assert.equal(await second.sql("select sum(answer) from t"), "85");
  });
}

test("Patroni: keeps its leader through a switchover of the store", {
  skip: whySkipped(),
}, async (t) => {
  const sites = await startTwoSites(t, 3);
  const directory = temporaryDirectory("patroni");
  chmodSync(directory, 0o777);
  const storeAt = (hosts: typeof sites.east) => ({
    etcd3: { hosts: hosts.map(({ ports }) => `127.0.0.1:${ports.client}`), use_proxies: true },
  });
  const first = await startNode("first", directory, storeAt(sites.east));
  t.after(first.crash);
  await first.becomes("leader");
  const second = await startNode("second", directory, storeAt(sites.west));
  t.after(second.crash);
  await second.becomes("replica");
  const client = sites.fleet.client();
  t.after(() => client.close());
  const leaderKey = async () => (await client.kv.get("/service/pg/leader")).kvs[0];
  const before = await leaderKey();

  await sites.switchOver();
  // More than the 20 s after which the key would expire.
  const cycles = () => first.log().split("the leader with the lock").length;
  const wanted = cycles() + 12;
  await poll("further renewals", () => cycles() >= wanted, PATIENCE_MS);
  const after = await leaderKey();
  assert.deepEqual(
    [String(after?.value), after?.createRevision],
    ["first", before?.createRevision],
  );
  assert.doesNotMatch(first.log(), /demot/i);
  await second.becomes("replica");
});
