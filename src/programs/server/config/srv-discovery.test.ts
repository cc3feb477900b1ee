/** SRV discovery against a DNS server of the test's own, on loopback. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import dns from "node:dns/promises";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { openDataDirectory, pathsOf } from "#datadir";
import { hostDisk } from "#host";
import type { Logger } from "#io";
import { refuseDiscoveryService } from "./bootstrap-checks.ts";
import type { ServerConfig } from "./config.ts";
import { showInitialCluster } from "./initial-cluster.ts";
import { resolveConfig } from "./server-config.ts";
import { withDiscoveredCluster } from "./srv-discovery.ts";

/** SRV ports by query name. Every record's target is localhost, which needs no further DNS. */
const RECORDS: Readonly<Record<string, readonly number[]>> = {
  "_etcd-server._tcp.cluster.test": [3, 1, 2],
  "_etcd-server-ssl-blue._tcp.cluster.test": [4, 5],
};
const silent: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  isEnabled: () => false,
  child: () => silent,
};
const directory = mkdtempSync(join(tmpdir(), "holdfast-srv-"));
const nameServer = createSocket("udp4");

function responseTo(query: Buffer): Buffer {
  const labels: string[] = [];
  let at = 12;
  for (let length = query.readUInt8(at); length > 0; length = query.readUInt8(at)) {
    labels.push(query.toString("latin1", at + 1, at + 1 + length).toLowerCase());
    at += 1 + length;
  }
  const ports = RECORDS[labels.join(".")] ?? [];
  const target = Buffer.from("\x09localhost\0", "latin1");
  const answers = ports.flatMap((port) => [
    // The question's name, SRV, IN, TTL 0; then length, priority, weight and port.
    Buffer.from([0xc0, 12, 0, 33, 0, 1, 0, 0, 0, 0, 0, 6 + target.length, 0, 0, 0, 0, 0, port]),
    target,
  ]);
  const head = Buffer.from([
    0x81,
    ports.length > 0 ? 0x80 : 0x83,
    0,
    1,
    0,
    ports.length,
    0,
    0,
    0,
    0,
  ]);
  return Buffer.concat([query.subarray(0, 2), head, query.subarray(12, at + 5), ...answers]);
}

before(async () => {
  nameServer.on("message", (query, from) => {
    nameServer.send(responseTo(query), from.port, from.address);
  });
  await once(nameServer.bind(0, "127.0.0.1"), "listening");
  dns.setServers([`127.0.0.1:${nameServer.address().port}`]);
});
after(() => {
  nameServer.close();
  rmSync(directory, { recursive: true });
});

function discover(peerUrl: string, more: Record<string, string> = {}): Promise<ServerConfig> {
  const given = {
    name: "me",
    "data-dir": join(directory, "new"),
    "discovery-srv": "cluster.test",
    "initial-advertise-peer-urls": peerUrl,
    ...more,
  };
  return withDiscoveredCluster(resolveConfig(new Map(Object.entries(given))).config, silent);
}

function writeEtcdData(root: string): void {
  const { wal, snapshots, etcdStore } = pathsOf(root);
  for (const path of [wal, snapshots]) mkdirSync(path, { recursive: true });
  writeFileSync(etcdStore, "");
}

test("SRV discovery: the records → the initial cluster, with this member found by address", async () => {
  for (const host of ["localhost", "127.0.0.1"]) {
    assert.equal(
      showInitialCluster((await discover(`http://${host}:2`)).initialCluster),
      "discovered-0=http://localhost:1,discovered-2=http://localhost:3,me=http://localhost:2",
    );
  }
});

test("SRV discovery: a service name and TLS → https peers, verified for the domain without a CA", async () => {
  const blue = { "discovery-srv-name": "blue" };
  const config = await discover("https://localhost:5", blue);
  assert.equal(
    showInitialCluster(config.initialCluster),
    "discovered-0=https://localhost:4,me=https://localhost:5",
  );
  assert.equal(config.peerTls.serverName, "cluster.test");
  const withCa = await discover("https://localhost:5", { ...blue, "peer-trusted-ca-file": "ca" });
  assert.equal(withCa.peerTls.serverName, undefined);
});

test("SRV discovery: no records, or none for this member → an error; with data → no lookup", async () => {
  const unknown = { "discovery-srv": "other.test" };
  await assert.rejects(
    discover("http://localhost:1", unknown),
    /error querying DNS SRV.*ENOTFOUND/,
  );
  await assert.rejects(discover("http://localhost:9"), /cannot find local etcd member "me"/);
  await assert.rejects(discover("https://localhost:1"), /cannot find local etcd member "me"/);
  assert.throws(
    () => discover("http://localhost:1", { "initial-cluster": "me=http://localhost:1" }),
    /multiple discovery or bootstrap flags are set/,
  );
  writeEtcdData(join(directory, "old"));
  const old = await discover("http://localhost:1", {
    ...unknown,
    "data-dir": join(directory, "old"),
  });
  assert.equal(old.initialCluster.length, 1);
});

test("discovery service: at the first start → refused; on a member with data → ignored", () => {
  const given = { discovery: "http://127.0.0.1:1/token", "data-dir": join(directory, "token") };
  const { config } = resolveConfig(new Map(Object.entries(given)));
  assert.throws(() => refuseDiscoveryService(config), /cannot bootstrap with --discovery:/);
  writeEtcdData(join(directory, "token"));
  assert.doesNotThrow(() => refuseDiscoveryService(config));
});

test("SRV discovery: a first start that failed before it had a WAL → the next one asks again", async () => {
  const { root, wal } = pathsOf(join(directory, "failed"));
  const count = async () =>
    (await discover("http://localhost:1", { "data-dir": root })).initialCluster.length;
  await openDataDirectory(hostDisk, root);
  mkdirSync(wal, { recursive: true });
  assert.equal(await count(), 3);
  writeFileSync(join(wal, "0000000000000000-0000000000000000.wal"), "");
  assert.equal(await count(), 1);
});
