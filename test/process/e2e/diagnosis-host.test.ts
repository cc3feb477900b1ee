/** What `holdfast health` says of real members whose host, disk or network is faulty. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { prove } from "../../support/fixtures/proof.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { page, put } from "../../support/harness/diagnosis.ts";
import { FrozenDisk } from "../../support/harness/frozen-disk.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { memoryDisk } from "../../support/harness/memory-disk.ts";
import { NamespaceNetwork, namespacesMissing } from "../../support/harness/network.ts";
import { Operator } from "../../support/harness/operator.ts";
import { start } from "../../support/harness/process.ts";
import { repeat } from "../../support/harness/repeat.ts";

type Three = readonly [ClusterMember, ClusterMember, ClusterMember];

const CLOCK_AHEAD = "const now = Date.now; Date.now = () => now() + 60_000;";

test("health: clock skew, a starved leader, few file descriptors, or a foreign member at an address → each is reported", async (t) => {
  const three = await ProcessCluster.start("holdfast", { members: 3 });
  t.after(() => three.dispose());
  const [m1, m2, m3] = three.members as Three;
  const operator = new Operator([m1, m2]);

  const preload = `--import=data:text/javascript,${encodeURIComponent(CLOCK_AHEAD)}`;
  await prove(operator, "m1 clock-skew", {
    cause: () => m3.stop().then(() => m3.launch([], { NODE_OPTIONS: preload }).ready()),
    says: /that of m3 by [56]\d\.\d s/,
    remedy: () => m3.restart(),
  });

  await three.moveLeader(m1);
  await t.test("a starved leader", async (sub) => {
    const stop = repeat(sub, async () => {
      m1.pause();
      await delay(300);
      m1.resume();
      await three.moveLeader(m1);
      await delay(300);
    });
    await prove(operator, "m1 late-heartbeats", {
      says: /\d+ heartbeats were sent late/,
      remedy: stop,
    });
  });

  const { pid } = m2.server;
  const limit = Math.floor(readdirSync(`/proc/${pid}/fd`).length / 0.85);
  await prove(operator, "m2 file-descriptors", {
    cause: () => execFileSync("prlimit", [`--pid=${pid}`, `--nofile=${limit}:`]),
    says: new RegExp(`\\d+ of ${limit} file`),
    remedy: () => execFileSync("prlimit", [`--pid=${pid}`, "--nofile=1024:"]),
  });

  await m3.stop();
  const stranger = await start("holdfast", { ports: m3.server.ports });
  t.after(() => stranger.dispose());
  operator.endpoints = three.members;
  // The stranger queries a caller of another incarnation within a second, and must see no conflict.
  await m1.server.says(/incarnation mismatch/);
  await delay(2_000);
  await prove(operator, ["m3 address-taken", "different-clusters"], {
    // The foreign member's ID appears in the message only once that member responds to gRPC.
    says: /member (\w+ )?of cluster \w+ responds at/,
    remedy: () => stranger.stop().then(() => m3.start()),
  });
});

test("health: network partitions → reported as isolated, lagging or disconnected members, as no leader, and as a removed endpoint", {
  skip: namespacesMissing(),
}, async (t) => {
  const network = new NamespaceNetwork();
  const three = await ProcessCluster.start("holdfast", { members: 3, electionMs: 500, network });
  t.after(() => three.dispose());
  const [m1, m2, m3] = three.members as Three;
  await three.moveLeader(m1);
  const operator = new Operator([m1, m2, m3]);
  const heal = () => [m2, m3].forEach(({ place }) => network.heal(place.peerHost));
  await prove(operator, ["m3 lagging", "m3 isolated", "m1 peer-disconnected", "partition"], {
    async cause() {
      network.cut(m3.place.peerHost);
      await m1.server.ready();
      await Promise.all(Array.from({ length: 1_001 }, () => put(m1, "k")));
    },
    says: /^m3: 1\d{3} entries behind/,
    remedy: heal,
  });
  await prove(operator, "no-leader", {
    cause: () => [m2, m3].forEach(({ place }) => network.cut(place.peerHost)),
    remedy: heal,
  });
  await prove(operator, "endpoint-removed", {
    async cause() {
      const id = await m3.id();
      await three.moveLeader(m1);
      network.cut(m3.place.peerHost);
      await three.remove(m3, id);
    },
    says: /stop it and take it out of the clients' endpoints/,
    remedy: () => m3.stop().then(() => (operator.endpoints = [m1, m2])),
  });
});

test("health: a follower's disk hangs → its /health and /readyz fail, and afterwards its disk is reported as slow", {
  skip: SKIP_UNLESS_LONG || FrozenDisk.missing(),
}, async (t) => {
  const disk = FrozenDisk.make();
  const directoryOf = (name: string) => (name === "m3" ? disk.path : "");
  const three = await ProcessCluster.start("holdfast", { members: 3, directoryOf });
  t.after(async () => {
    await three.dispose();
    disk.remove();
  });
  const [m1, , m3] = three.members as Three;
  await three.moveLeader(m1);
  const operator = new Operator(three.members);
  const thawed = Promise.withResolvers<void>();
  const stall = disk.whileFrozen(async () => {
    await put(m1, "k");
    for (const { status, text } of await Promise.all([page(m3, "/health"), page(m3, "/readyz")])) {
      assert.equal(status, 503);
      assert.match(text, /request timed out/);
    }
    assert.equal((await operator.until("any check", () => true)).isHealthy, false);
    await thawed.promise;
  });
  const proof = prove(operator, "m3 check-failed", {
    says: /^m3: it has a leader, but its reads/,
    remedy: () => thawed.resolve(),
  });
  await Promise.all([stall, proof.finally(() => thawed.resolve())]);
  await prove(operator, "m3 slow-disk", {
    says: /WAL fsync latency is (\d+\.\d s|very long).*move its WAL \(member\/wal/,
    async remedy() {
      await m3.stop();
      const faster = `${memoryDisk("size=4G").path}/wal`;
      execFileSync("mv", [`${m3.dataDirectory}/member/wal`, faster]);
      await m3.launch([`--wal-dir=${faster}`]).ready();
    },
  });
});
