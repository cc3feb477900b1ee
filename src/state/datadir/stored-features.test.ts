/** Restore, export and import against the table of stored features. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { openAlarms } from "#alarm";
import { createMachine, FEATURE_ROWS, type Machine, type StoredFeature } from "#apply";
import type { Backend } from "#backend";
import { EtcdError } from "#errors";
import { SimulatedDisk } from "#fakes";
import { MemoryBackend } from "#fakes/memory-backend";
import { systemClock as clock, systemDigests as digests } from "#host";
import { permitToBeginAlone } from "#lineage";
import { openLessor } from "#lease";
import { openStore } from "#mvcc";
import { AlarmAction, AlarmType, EMPTY_QUOTA, emptyV2Request, type RaftOperation } from "#wire";
import {
  bboltSnapshotBytes,
  openDiskBackend,
  timers,
} from "../../../test/support/fixtures/datadir.ts";
import { exportEtcd } from "./etcd/export.ts";
import { importEtcd } from "./etcd/import.ts";
import { inspectEtcd } from "./etcd/inspect.ts";
import { pathsOf } from "./layout.ts";
import { restoreSnapshot, type RestoreOptions } from "./restore.ts";

const paths = pathsOf("/data", undefined);
const header = { memberPrefix: 1, sequence: 1, username: "", authRevision: 0 };
const QUOTA: RaftOperation = {
  kind: "quota",
  action: "set",
  quota: { ...EMPTY_QUOTA, prefix: "/a", keysMax: 1 },
};
const V2: RaftOperation = { kind: "v2", request: { ...emptyV2Request("PUT"), key: "/a" } };
const OTHERS: readonly RaftOperation[] = [
  { kind: "auth", auth: { type: "roleAdd", name: "reader" } },
  { kind: "leaseGrant", leaseGrant: { id: 7n, ttlSeconds: 60 } },
  {
    kind: "memberAttributesSet",
    memberId: 1n,
    attributes: { name: "old", clientUrls: [] },
    fleet: "{}",
    features: "{}",
    priorities: '{"revision":1}',
    tokenId: "aa",
  },
  {
    kind: "alarm",
    alarm: { action: AlarmAction.ACTIVATE, memberId: 1n, alarm: AlarmType.NOSPACE },
  },
];

async function machineOn(backend: Backend): Promise<Machine> {
  const store = await openStore(backend, { yieldToLoop: () => Promise.resolve() });
  const lessor = openLessor(backend);
  return createMachine({ backend, store, lessor, alarms: openAlarms(backend) });
}

async function storeAfter(operations: readonly RaftOperation[]): Promise<MemoryBackend> {
  const backend = new MemoryBackend();
  const machine = await machineOn(backend);
  machine.putMember({
    id: 1n,
    name: "",
    peerUrls: ["http://h:9"],
    clientUrls: [],
    isLearner: false,
  });
  machine.advance(1, 1);
  for (const operation of operations) {
    const outcome = machine.apply(machine.appliedIndex + 1, 2, { header, operation }, true);
    assert.ok(!(outcome instanceof EtcdError), operation.kind);
  }
  return backend;
}

/** Restores a member from `source`. Returns the options that export and import it. */
async function restored(source: MemoryBackend, replay?: RestoreOptions["replay"]) {
  const disk = new SimulatedDisk();
  await source.commit();
  disk.place("/s.db", await bboltSnapshotBytes(source, true));
  const openBackend = (directory: string) => openDiskBackend(disk, directory);
  const options = { disk, paths, clock, timers, openBackend, openReadOnly: openBackend };
  await restoreSnapshot({
    permit: permitToBeginAlone,
    ...options,
    digests,
    snapshotPath: "/s.db",
    dataDirectory: paths.root,
    walDirectory: undefined,
    name: "a",
    members: [{ name: "a", peerUrls: ["http://h:1"] }],
    clusterToken: "t",
    skipHashCheck: false,
    acceptsOpenAccess: false,
    revisionBump: 0,
    replay,
  });
  return options;
}

/** Changes a row of the table until the test ends. */
function override(t: TestContext, row: StoredFeature, rules: Partial<StoredFeature>): void {
  const declared = { ...row };
  Object.assign(row, rules);
  t.after(() => Object.assign(row, declared));
}

for (const [how, replay] of [
  ["a snapshot", undefined],
  ["a snapshot and its log", () => Promise.resolve(1)],
] as const) {
  test(`restoreSnapshot: from ${how}, keeps what users stored and drops the old cluster's records`, async () => {
    const { openBackend } = await restored(await storeAfter([QUOTA, V2, ...OTHERS]), replay);
    const { stored } = await machineOn(await openBackend(paths.store));
    assert.deepEqual(stored.auth.roleNames(), ["reader"]);
    assert.ok(stored.leases.has(7n) && stored.v2.isActive && stored.quota.isUsed);
    assert.equal(stored.quota.lastIndex, 0);
    assert.deepEqual(stored.alarms.list(), []);
    const { fleet, features, priorities, tokenId } = stored;
    for (const { text } of [fleet, features, priorities, tokenId]) {
      assert.equal(text, undefined);
    }
  });

  test(`restoreSnapshot: from ${how}, keeps only the compaction mode of the fleet record`, async () => {
    const space = { mode: "space", periodMs: 1 };
    for (const [record, kept] of [
      [{ revision: 9, size: 3, compaction: space }, { compaction: space }],
      [{ revision: 9, size: 3 }, { compaction: { mode: "unknown" } }],
      [{ revision: 1, size: 0 }, undefined],
    ]) {
      const source = await storeAfter([]);
      source.put("cluster", Buffer.from("fleet"), Buffer.from(JSON.stringify(record)));
      const { openBackend } = await restored(source, replay);
      const { stored } = await machineOn(await openBackend(paths.store));
      assert.equal(stored.fleet.text, JSON.stringify(kept));
    }
  });

  test(`restoreSnapshot: from ${how}, follows the rules of every stored feature`, async (t) => {
    const source = await storeAfter([]);
    for (const row of FEATURE_ROWS) {
      const keyOf = (name: string): Buffer => Buffer.from(`test/${row.name}/${name}`);
      for (const name of ["kept", "dropped"]) source.put("cluster", keyOf(name), Buffer.of(1));
      override(t, row, {
        isRestored: (_table, key) => key.equals(keyOf("kept")),
        afterRestore: (backend) => backend.put("cluster", keyOf("added"), Buffer.of(1)),
      });
    }
    const backend = await (await restored(source, replay)).openBackend(paths.store);
    const rows = backend.scan("cluster", Buffer.alloc(0), undefined, Infinity);
    assert.deepEqual(
      rows.map(({ key }) => key.toString()),
      [
        "ancestry",
        "lineage",
        "lineage-head",
        ...FEATURE_ROWS.flatMap(({ name }) => [`test/${name}/added`, `test/${name}/kept`]).sort(),
      ],
    );
  });
}

test("exportEtcd, then importEtcd before etcd has run → a lease has its checkpoint, as on its peers", async () => {
  const checkpoints = [{ id: 7n, remainingTtlSeconds: 9 }];
  const source = await storeAfter([...OTHERS, { kind: "leaseCheckpoint", checkpoints }]);
  const options = await restored(source);
  await exportEtcd(options);
  await importEtcd(options, await inspectEtcd(options));
  const leases = (backend: Backend) => backend.scan("lease", Buffer.alloc(0), undefined, Infinity);
  assert.deepEqual(leases(await options.openBackend(paths.store)), leases(source));
});

test("exportEtcd: refuses quotas, and warns of v2 keys that etcd would ignore", async () => {
  await assert.rejects(exportEtcd(await restored(await storeAfter([QUOTA]))), /has quotas/);
  const { warnings } = await exportEtcd(await restored(await storeAfter([V2, ...OTHERS])));
  assert.equal(warnings.length, 1);
  assert.match(warnings.join(), /the v2 API was in use/);
});

for (const row of FEATURE_ROWS) {
  test(`exportEtcd and importEtcd: follow the rules of the stored feature ${row.name}`, async (t) => {
    const options = await restored(await storeAfter([]));
    const sources: string[] = [];
    let notice: { refusal: string } | { warning: string } = { refusal: "in use" };
    override(t, row, {
      beforeExport: () => notice,
      afterEtcd: (_backend, source) => void sources.push(source),
    });
    await assert.rejects(exportEtcd(options), { message: "cannot export /data: in use" });
    notice = { warning: "check first" };
    assert.deepEqual((await exportEtcd(options)).warnings, ["check first"]);
    await importEtcd(options, await inspectEtcd(options));
    assert.deepEqual(sources, ["import"]);
  });
}

test("Machine.holdsData: true after an entry that stores a user's data, false after bookkeeping", async () => {
  for (const operation of [QUOTA, V2, ...OTHERS]) {
    const { holdsData } = await machineOn(await storeAfter([operation]));
    const isBookkeeping = operation.kind === "alarm" || operation.kind === "memberAttributesSet";
    assert.equal(holdsData, !isBookkeeping, operation.kind);
  }
});
