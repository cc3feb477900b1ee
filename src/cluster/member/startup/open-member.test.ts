import assert from "node:assert/strict";
import { test } from "node:test";
import { writeMembership } from "#apply";
import { MemoryBackend } from "#fakes/memory-backend";
import { systemDigests, systemTimers } from "#host";
import type { Timer, Timers } from "#io";
import { fakeLogger, ManualTime, plainHasher, SimulatedDisk } from "#fakes";
import { pathsOf, readPeers } from "#datadir";
import { walExists } from "#wal";
import { MEMBER_SETTINGS } from "../../../../test/support/fixtures/member-settings.ts";
import { unreached } from "../../../../test/support/fixtures/local-store.ts";
import { LogLost } from "./log-recovery.ts";
import { openMember } from "./open-member.ts";
import type { OpenMemberOptions } from "./options.ts";

/** Real timers, and the set of periodic ones that have not been cancelled. */
function countedTimers() {
  const periodic = new Set<Timer>();
  const every: Timers["every"] = (periodMs, run) => {
    const timer = systemTimers.every(periodMs, run);
    const counted = {
      cancel: () => {
        timer.cancel();
        periodic.delete(counted);
      },
    };
    periodic.add(counted);
    return counted;
  };
  const timers: Timers = {
    every,
    after: (delayMs, run) => systemTimers.after(delayMs, run),
    soon: (run) => systemTimers.soon(run),
  };
  return { timers, periodic };
}

function optionsOf(backend: MemoryBackend, timers: Timers): OpenMemberOptions {
  return {
    auth: { hasher: plainHasher(), signer: undefined, simpleTokenTtlMs: 300_000 },
    dataDirectory: "/data",
    walDirectory: undefined,
    disk: new SimulatedDisk(),
    clock: new ManualTime(),
    timers,
    entropy: { bytes: (count: number) => Buffer.alloc(count, 1) },
    digests: systemDigests,
    logger: fakeLogger(),
    openBackend: () => Promise.resolve(backend),
    settings: MEMBER_SETTINGS,
    ...{ name: "m1", clientUrls: [], clusterToken: "", serverVersion: "3.7.1" },
    ...{ forceNewCluster: false, witnessDirectory: undefined },
    progressIntervalMs: 600_000,
    ...{ startMode: unreached, openNetwork: unreached },
    ...{ onFatal: unreached, onReplaced: unreached, onRemoved: unreached },
  };
}

/**
 * Regression: when the WAL turned out to be lost, only the open store's files were closed, and its
 * commit and compaction timers kept running. An interrupted compaction then crashed the process
 * while the member was rejoining its cluster.
 */
test("openMember: a failure after the store was opened leaves none of its timers running", async () => {
  const { timers, periodic } = countedTimers();
  const backend = new MemoryBackend();
  backend.setApplied({ index: 5, term: 1 });
  await assert.rejects(openMember(optionsOf(backend, timers)), LogLost);
  const left = periodic.size;
  for (const timer of periodic) timer.cancel();
  assert.equal(left, 0);
});

test("openMember: a start that adopts another version → no member, no WAL and no running timer", async () => {
  const { timers, periodic } = countedTimers();
  const options = optionsOf(new MemoryBackend(), timers);
  const outcome = await openMember({
    ...options,
    startMode: () => Promise.resolve({ kind: "version-adopted" }),
  });
  const left = periodic.size;
  for (const timer of periodic) timer.cancel();
  const hasWal = await walExists(options.disk, pathsOf("/data").wal);
  assert.deepEqual([outcome.kind, hasWal, left], ["version-adopted", false, 0]);
});

test("openMember: a bootstrap, or data without peers.json → the file exists before any peer is contacted", async () => {
  const members = ["m1", "m2"].map((name) => ({ name, peerUrls: [`http://${name}:2380`] }));
  const options: OpenMemberOptions = {
    ...optionsOf(new MemoryBackend(), new ManualTime()),
    startMode: () => Promise.resolve({ kind: "bootstrap", members }),
    openNetwork: () => assert.fail("the network is opened"),
  };
  const { disk } = options;
  const paths = pathsOf("/data");
  await assert.rejects(openMember(options), /the network is opened/);
  const known = (await readPeers(disk, paths)) ?? assert.fail("no peers.json");
  assert.equal(known.members.find(({ id }) => id === known.id)?.name, "m1");

  await disk.remove(paths.peers);
  const backend = new MemoryBackend();
  writeMembership(backend, known.members);
  backend.setApplied({ index: 2, term: 1 });
  const openBackend = () => Promise.resolve(backend);
  await assert.rejects(openMember({ ...options, openBackend }), /the network is opened/);
  assert.deepEqual((await readPeers(disk, paths))?.members, known.members);
});
