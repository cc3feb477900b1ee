/** Several members' backup services over one log and one simulated location. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MaintenancePacer } from "#scheduler";
import { ManualTime, SimulatedDisk } from "#fakes";
import { systemDigests, systemEntropy } from "#host";
import {
  FakeMember,
  Fixture,
  INCARNATION,
  type Line,
  locationAt,
  recordingLogger,
  SETTINGS,
} from "../../../../test/support/fixtures/backup.ts";
import { BackupService } from "./backup-service.ts";
import { endOf, lastFileOf, type RestoreTarget } from "../location/chain.ts";
import { locatePlan } from "../restore/locate.ts";
import { FileSnapshotReader } from "../format/snapshot-reader.ts";
import type { BackupSettings, BackupSource } from "../types.ts";

class Host {
  readonly lines: Line[] = [];
  readonly time = new ManualTime(Date.parse("2026-11-21T15:00:00Z"));
  readonly service: BackupService;
  isQuarantined = false;
  isCutOff = false;
  failsSnapshots = false;
  /** Calls to the location, and those that it refused. */
  readonly calls = { list: 0, remove: 0 };
  forbidsRemoval = false;
  isPartitioned = false;
  /** The index of the snapshot from which the member joined. */
  joinedAt = 0;
  /** Set while the member is behind the others. */
  frozenAt: BackupSource["position"] | undefined;

  constructor(cluster: Uploaders, id: bigint, settings: BackupSettings) {
    const { member, disk } = cluster;
    this.time.advance(cluster.elapsedMs);
    const location = locationAt(disk.session(), settings.location);
    const store = location.local ?? assert.fail();
    const [list, write, remove] = [store.list, store.writeVerified, store.remove];
    const refuse = () => Promise.reject(Object.assign(new Error("denied"), { code: "EIO" }));
    store.list = (...call) => {
      this.calls.list += 1;
      return this.isCutOff ? refuse() : list.apply(store, call);
    };
    store.writeVerified = (...call) =>
      this.isCutOff || (this.failsSnapshots && call[0].includes("_etcd_"))
        ? refuse()
        : write.apply(store, call);
    store.remove = (...call) => {
      this.calls.remove += 1;
      return this.forbidsRemoval ? refuse() : remove.apply(store, call);
    };
    const { clusterId, incarnation, published, maintenance } = member;
    const appliedLog: BackupSource["appliedLog"] = {
      term: (index) => (index < this.joinedAt ? undefined : member.appliedLog.term(index)),
      read: (lo, hi) =>
        lo <= this.joinedAt ? Promise.resolve("released") : member.appliedLog.read(lo, hi),
    };
    const isQuarantined = (): boolean => this.isQuarantined;
    const position = (): BackupSource["position"] => this.frozenAt ?? member.position;
    const source: BackupSource = {
      ...{ id, clusterId, incarnation, published, appliedLog, maintenance },
      status: () => member.status(),
      members: () => [...member.peers].map((peer) => ({ id: peer })),
      isRemovedMember: (peer) => member.isRemovedMember(peer),
      readIndex: (waiter) => {
        if (this.isPartitioned) return waiter.refused(new Error("request timed out"));
        this.frozenAt = undefined;
        waiter.done();
      },
      get isQuarantined() {
        return isQuarantined();
      },
      get lineageRecorder() {
        return member.lineageRecorder;
      },
      get position() {
        return position();
      },
    };
    this.service = new BackupService({
      peerEncryption: () => ({ encrypting: [], unknown: [] }),
      ...{ source, settings, location, digests: systemDigests, entropy: systemEntropy },
      pacer: new MaintenancePacer(this.time, this.time),
      ...{ clock: this.time, timers: this.time, logger: recordingLogger(this.lines) },
      openReader: async (path) =>
        new FileSnapshotReader(await disk.open(path, "read"), systemDigests.sha256()),
    });
  }

  async passSecond(): Promise<void> {
    this.time.advance(1_000);
    let isIdle = false;
    void this.service.idle().then(() => (isIdle = true));
    for (let round = 1; !isIdle; round += 1) {
      await new Promise((resolve) => setImmediate(resolve));
      this.time.advance(round % 50 === 0 ? 10 : 0);
    }
  }
}

class Uploaders {
  readonly member: FakeMember;
  readonly disk: SimulatedDisk;
  readonly hosts = new Map<bigint, Host>();
  readonly settings: BackupSettings;
  elapsedMs = 0;

  constructor(member: FakeMember, settings: Partial<BackupSettings>, disk = new SimulatedDisk()) {
    this.member = member;
    this.disk = disk;
    this.settings = { ...SETTINGS, hasOneUploader: true, ...settings };
  }

  /** Member 1 uploads, and 2 and 3 stand by. */
  static async running(settings: Partial<BackupSettings> = {}): Promise<Uploaders> {
    const cluster = new Uploaders(await FakeMember.open(), settings);
    cluster.start(1n);
    await cluster.pass(3);
    for (const id of [2n, 3n]) cluster.start(id);
    await cluster.pass(20);
    return cluster;
  }

  start(id: bigint, settings: Partial<BackupSettings> = {}): Host {
    this.member.peers.add(id);
    this.hosts.set(id, new Host(this, id, { ...this.settings, ...settings }));
    return this.host(id);
  }

  host(id: bigint): Host {
    return this.hosts.get(id) ?? assert.fail();
  }

  get uploaders(): bigint[] {
    return [...this.hosts].filter(([, host]) => host.service.metrics.isUploading).map(([id]) => id);
  }

  /** With a write every `writeEvery` seconds. */
  async pass(seconds: number, writeEvery = 2): Promise<void> {
    for (let second = 0; second < seconds; second += 1) {
      if (second % writeEvery === 0) await this.member.write(1);
      for (const host of this.hosts.values()) await host.passSecond();
      this.elapsedMs += 1_000;
    }
  }

  /** Waits for the last write to be archived, and restores it. */
  async assertRestorable(target: RestoreTarget = {}): Promise<void> {
    await this.pass(11, Infinity);
    const fixture = new Fixture(this.member, this.settings, this.disk);
    const plan = await locatePlan(fixture.location, target);
    assert.equal(endOf(lastFileOf(plan)), this.member.position.applied.index);
    assert.equal((await fixture.restore({}, plan)).revision, this.member.position.revision);
  }

  files(id: bigint, timeline = INCARNATION): Promise<string[]> {
    return this.disk.list(`/backups/${timeline}-${id}`);
  }
}

test("takeover: one member uploads, and the others report its backups as theirs", async () => {
  const cluster = await Uploaders.running();
  const { service, calls } = cluster.host(3n);
  const listsBefore = calls.list;
  await cluster.pass(120);
  assert.deepEqual(await cluster.disk.list("/backups"), [`${INCARNATION}-1`]);
  const uploader = cluster.host(1n).service.metrics;
  assert.equal(service.metrics.lastSnapshot?.timeMs, uploader.lastSnapshot?.timeMs);
  assert.ok(uploader.archivedTimeMs - service.metrics.archivedTimeMs <= 20_000);
  assert.ok(calls.list - listsBefore <= 3 * 12, `${calls.list - listsBefore} listings`);
  assert.equal(uploader.restorable?.oldestMs, uploader.lastSnapshot?.timeMs);
});

const FAULTS: Record<string, (cluster: Uploaders, host: Host, isOn: boolean) => unknown> = {
  "is down": (cluster, _host, isOn) => (isOn ? cluster.hosts.delete(1n) : cluster.start(1n)),
  "is quarantined": (_cluster, host, isOn) => (host.isQuarantined = isOn),
  "cannot reach the location": (_cluster, host, isOn) => (host.isCutOff = isOn),
  "is partitioned": ({ member }, host, isOn) => {
    host.isPartitioned = isOn;
    host.frozenAt = isOn ? member.position : undefined;
  },
};

for (const [fault, set] of Object.entries(FAULTS)) {
  test(`takeover: the uploader ${fault} → one other member continues without a gap or a snapshot`, async () => {
    const cluster = await Uploaders.running();
    const first = cluster.host(1n);
    set(cluster, first, true);
    await cluster.pass(18);
    assert.ok(cluster.uploaders.includes(2n));
    await cluster.pass(40);
    await cluster.assertRestorable();
    set(cluster, first, false);
    await cluster.pass(50);
    assert.deepEqual(cluster.uploaders, [2n]);
    assert.deepEqual(
      await cluster.disk.list("/backups"),
      [1, 2].map((id) => `${INCARNATION}-${id}`),
    );
    assert.ok((await cluster.files(2n)).every((name) => /_(log|lineage)_/.test(name)));
    await cluster.assertRestorable();
  });
}

for (const areOthersUp of [true, false]) {
  test(`takeover: the uploader is replaced by a member without the older log → ${areOthersUp ? "another continues without a gap" : "it uploads if no other does"}`, async () => {
    const cluster = await Uploaders.running();
    const { member, hosts } = cluster;
    for (const id of areOthersUp ? [1n] : [1n, 2n, 3n]) hosts.delete(id);
    member.peers.delete(1n);
    member.removed.add(1n);
    await cluster.pass(3);
    cluster.start(4n).joinedAt = member.position.applied.index;
    await cluster.pass(40);
    assert.deepEqual(cluster.uploaders, [areOthersUp ? 2n : 4n]);
    assert.equal(cluster.host(4n).service.metrics.gaps, areOthersUp ? 0 : 1);
    await cluster.assertRestorable();
  });
}

for (const suffix of [".db", ".wal"]) {
  test(`takeover: the former uploader's ${suffix} file was cut short → reported, and a new snapshot follows`, async () => {
    const cluster = await Uploaders.running();
    cluster.hosts.delete(1n);
    const name = (await cluster.files(1n)).find((one) => one.endsWith(suffix));
    const file = await cluster.disk.open(`/backups/${INCARNATION}-1/${name}`, "write");
    const bytes = await file.size();
    await file.truncate(bytes - 1);
    await file.close();
    await cluster.pass(30);
    const { cutFiles } = cluster.host(2n).service.metrics;
    assert.deepEqual(cutFiles, [`${file.path} has only ${bytes - 1} of its ${bytes} bytes`]);
    await cluster.assertRestorable();
  });
}

test("takeover: members that start together all upload, until the one with the lowest ID is left", async () => {
  const cluster = new Uploaders(await FakeMember.open(), {});
  for (const id of [3n, 1n, 2n]) cluster.start(id);
  await cluster.pass(1);
  assert.equal(cluster.uploaders.length, 3);
  await cluster.pass(40);
  assert.deepEqual(cluster.uploaders, [1n]);
  await cluster.assertRestorable();
});

test("takeover: the uploader archives the WAL but fails to take snapshots → another member takes them", async () => {
  const cluster = await Uploaders.running({ periodMs: 60_000 });
  cluster.host(1n).failsSnapshots = true;
  await cluster.pass(200, 5);
  assert.ok((await cluster.files(2n)).some((name) => name.includes("_etcd_")));
  await cluster.assertRestorable();
});

test("takeover: members with a location each all upload", async () => {
  const cluster = new Uploaders(await FakeMember.open(), {});
  for (const id of [1n, 2n]) cluster.start(id, { location: `/host${id}` });
  await cluster.pass(70);
  assert.deepEqual(cluster.uploaders, [1n, 2n]);
});

test("takeover: one member always uploads → the others stand by", async () => {
  const cluster = new Uploaders(await FakeMember.open(), {});
  cluster.start(3n, { hasOneUploader: false });
  await cluster.pass(3);
  cluster.start(1n);
  await cluster.pass(60);
  assert.deepEqual(cluster.uploaders, [3n]);
  cluster.hosts.delete(3n);
  await cluster.pass(20);
  await cluster.assertRestorable();
});

test("takeover: a member that is behind the archive joins it, but a rolled-back cluster starts a new timeline", async () => {
  const cluster = await Uploaders.running();
  cluster.start(4n).frozenAt = { applied: { index: 1, term: 2 }, revision: 1 };
  await cluster.pass(3);
  assert.deepEqual(cluster.uploaders, [1n]);
  const back = new Uploaders(await FakeMember.open(2), {}, cluster.disk);
  back.elapsedMs = 60_000;
  back.start(2n);
  await back.pass(3);
  assert.ok((await back.files(2n, `${INCARNATION}.2`)).some((name) => name.includes("_etcd_")));
  await back.assertRestorable({ incarnation: `${INCARNATION}.2` });
});

test("takeover: a cloned cluster uploads under another member's ID → all members move to one new timeline", async () => {
  const cluster = await Uploaders.running();
  await cluster.pass(11, Infinity);
  const clone = new Uploaders(await cluster.member.clone(7), {}, cluster.disk);
  clone.elapsedMs = cluster.elapsedMs;
  clone.start(2n);
  for (let second = 0; second < 20; second += 1) {
    await clone.pass(1);
    for (const host of cluster.hosts.values()) await host.passSecond();
  }
  assert.notDeepEqual(await clone.files(2n), []);
  await cluster.pass(120);
  assert.equal(cluster.uploaders.length, 1);
  for (const { service } of cluster.hosts.values()) {
    const others = [`/backups/${INCARNATION}-*`];
    assert.deepEqual(service.metrics.timelineConflict, {
      own: `/backups/${INCARNATION}.2-*`,
      others,
      reason: "copy",
    });
  }
  await cluster.assertRestorable({ incarnation: `${INCARNATION}.2` });
  await clone.assertRestorable({ incarnation: `${INCARNATION}.1` });
});

for (const hasOneUploader of [true, false]) {
  test(`OwnDirectory: restarts, elections and replaced members leave one history (one uploader: ${hasOneUploader})`, async () => {
    const cluster = await Uploaders.running({ hasOneUploader });
    const { member, hosts } = cluster;
    for (const id of [1n, 2n, 3n]) {
      hosts.delete(id);
      member.term += 1;
      await cluster.pass(20, 5);
      if (id === 2n) {
        member.peers.delete(id);
        member.removed.add(id);
        member.firstIndex = member.entries.length + 1;
      }
      cluster.start(id === 2n ? 4n : id);
      await cluster.pass(20, 5);
    }
    await cluster.pass(60, 20);
    for (const name of await cluster.disk.list("/backups")) assert.doesNotMatch(name, /\./);
    for (const { service } of hosts.values()) {
      assert.deepEqual(
        [service.metrics.timelineConflict, service.metrics.problem],
        [undefined, undefined],
      );
    }
    await cluster.assertRestorable();
  });
}

test("takeover: the entries that waited for the takeover keep the times at which they were applied", async () => {
  const cluster = await Uploaders.running();
  for (const host of cluster.hosts.values()) host.isCutOff = true;
  await cluster.pass(60);
  const { time } = cluster.host(2n);
  const timeMs = time.wallMs();
  await cluster.pass(60);
  cluster.hosts.delete(1n);
  cluster.host(2n).isCutOff = false;
  await cluster.pass(30);
  const plan = await locatePlan(locationAt(cluster.disk, "/backups"), { timeMs });
  assert.ok(timeMs - lastFileOf(plan).timeMs <= 11_000, lastFileOf(plan).name);
});

for (const hasOneUploader of [true, false]) {
  test(`pruning: a former member's backups expire, and another incarnation's never do (one uploader: ${hasOneUploader})`, async () => {
    const settings = { periodMs: 30_000, retentionMs: 40_000, hasOneUploader };
    const cluster = new Uploaders(await FakeMember.open(), settings);
    const others = ["ffff-1", `${INCARNATION}0-1`].map((name) => `/backups/${name}`);
    for (const directory of others) {
      await cluster.disk.makeDirectory(directory);
      for (const n of [1, 2]) {
        const path = `${directory}/2020-01-0${n}T00:00:00.000Z_etcd_r1_i1.db`;
        await (await cluster.disk.open(path, "create")).close();
      }
    }
    cluster.start(1n);
    await cluster.pass(15);
    cluster.hosts.delete(1n);
    cluster.member.peers.delete(1n);
    cluster.member.removed.add(1n);
    cluster.start(2n);
    await cluster.pass(10);
    assert.notDeepEqual(await cluster.files(1n), []);
    await cluster.pass(110, 5);
    assert.deepEqual(await cluster.files(1n), []);
    for (const directory of others) assert.equal((await cluster.disk.list(directory)).length, 2);
  });
}

test("pruning: a location that forbids deletion gets one warning and few requests, and backups go on", async () => {
  const cluster = new Uploaders(await FakeMember.open(), { periodMs: 10_000, retentionMs: 10_000 });
  const host = cluster.start(1n);
  host.forbidsRemoval = true;
  await cluster.pass(100, 5);
  const { remove } = host.calls;
  await cluster.pass(60, 5);
  assert.equal(host.calls.remove, remove);
  assert.equal(host.lines.filter(({ level }) => level === "warn" || level === "error").length, 1);
  assert.ok(host.service.metrics.snapshots >= 15);
  await cluster.assertRestorable();
});

test("LogArchiver: every entry is stored within the log period", async () => {
  const cluster = new Uploaders(await FakeMember.open(), {});
  const { metrics } = cluster.start(1n).service;
  await cluster.pass(2);
  const applied: number[] = [];
  for (let second = 0; second < 40; second += 1) {
    await cluster.pass(1);
    applied.push(cluster.member.position.applied.index);
    assert.ok(metrics.archivedIndex >= (applied.at(-10) ?? 0), `at second ${second}`);
  }
  assert.ok(metrics.segments <= 5);
});
