/** What `holdfast health` says of real members whose host, disk or network is faulty. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { Cluster, type ClusterMember } from "../harness/cluster.ts";
import { HealthWatch, page, put } from "../harness/diagnosis.ts";
import { FrozenDisk } from "../harness/frozen-disk.ts";
import { IS_LONG } from "../harness/long-suite.ts";
import { NamespaceNetwork, namespacesMissing } from "../harness/network.ts";
import { start } from "../harness/process.ts";

type Three = readonly [ClusterMember, ClusterMember, ClusterMember];

const CLOCK_AHEAD = "const now = Date.now; Date.now = () => now() + 60_000;";

test("health: clock skew, a starved leader, few file descriptors, or a foreign member at an address → each is reported", async (t) => {
  const three = await Cluster.start("holdfast", { members: 3 });
  t.after(() => three.dispose());
  const [m1, m2, m3] = three.members as Three;
  const health = new HealthWatch(t, [m1, m2]);
  await health.clears();

  await m3.stop();
  const preload = `--import=data:text/javascript,${encodeURIComponent(CLOCK_AHEAD)}`;
  await m3.launch([], { NODE_OPTIONS: preload }).ready();
  await health.until("the skew between m1 and m3", ({ findings }) =>
    findings.some(
      ({ state, member, problem }) =>
        state === "clock-skew" && member === "m1" && /that of m3 by [56]\d\.\d s/.test(problem),
    ),
  );

  await three.moveLeader(m1);
  const starve = async (): Promise<void> => {
    m1.pause();
    await delay(300);
    m1.resume();
    await three.moveLeader(m1);
    await delay(300);
  };
  assert.match(await health.shows(m1, "late-heartbeats", starve), /\d+ heartbeats were sent late/);
  await health.clears("late-heartbeats");

  const { pid } = m2.server;
  const limit = Math.floor(readdirSync(`/proc/${pid}/fd`).length / 0.85);
  execFileSync("prlimit", [`--pid=${pid}`, `--nofile=${limit}:`]);
  assert.match(await health.shows(m2, "file-descriptors"), new RegExp(`\\d+ of ${limit} file`));
  execFileSync("prlimit", [`--pid=${pid}`, "--nofile=1024:"]);
  await health.clears("file-descriptors");

  await m3.stop();
  const stranger = await start("holdfast", { ports: m3.server.ports });
  t.after(() => stranger.dispose());
  // The foreign member's ID appears in the message only once that member responds to gRPC.
  const taken = await health.shows(m3, "address-taken");
  assert.match(taken, /member (\w+ )?of cluster \w+ responds at/);
});

test("health: network partitions → reported as isolated, lagging or disconnected members, and then as no leader", {
  skip: namespacesMissing(),
}, async (t) => {
  const network = new NamespaceNetwork();
  const three = await Cluster.start("holdfast", { members: 3, electionMs: 500, network });
  t.after(() => three.dispose());
  const [m1, m2, m3] = three.members as Three;
  await three.moveLeader(m1);
  const health = new HealthWatch(t, three.members);
  network.cut(m3.place.peerHost);
  assert.match(await health.shows(m3, "isolated"), /^m3: it has no leader/);
  await m1.server.ready();
  await Promise.all(Array.from({ length: 1_001 }, () => put(m1, "k")));
  assert.match(await health.shows(m3, "lagging"), /^m3: 1\d{3} entries behind/);
  assert.match(await health.shows(m1, "peer-disconnected"), /no connection to m3/);

  network.cut(m2.place.peerHost);
  await health.shows(undefined, "no-leader");
  for (const member of [m2, m3]) network.heal(member.place.peerHost);
  await health.clears("isolated", "lagging", "peer-disconnected", "no-leader");
});

test("health: a follower's disk hangs → its /health and /readyz fail, and afterwards its disk is reported as slow", {
  skip: IS_LONG ? FrozenDisk.missing() : "in the long suite",
}, async (t) => {
  const disk = FrozenDisk.make();
  const directoryOf = (name: string) => (name === "m3" ? disk.path : "");
  const three = await Cluster.start("holdfast", { members: 3, directoryOf });
  t.after(async () => {
    await three.dispose();
    disk.remove();
  });
  const [m1, , m3] = three.members as Three;
  await three.moveLeader(m1);
  const health = new HealthWatch(t, three.members);
  await health.clears();

  await disk.whileFrozen(async () => {
    await put(m1, "k");
    for (const { status, text } of await Promise.all([page(m3, "/health"), page(m3, "/readyz")])) {
      assert.equal(status, 503);
      assert.match(text, /request timed out/);
    }
    assert.match(await health.shows(m3, "check-failed"), /^m3: it has a leader, but its reads/);
    assert.equal((await health.until("any check", () => true)).isHealthy, false);
  });
  assert.match(await health.shows(m3, "slow-disk"), /WAL fsync latency is (\d+\.\d s|very long)/);
  await health.clears("check-failed");
});
