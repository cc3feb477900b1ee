import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { permitWithoutData } from "#lineage";
import type { SnapshotSource } from "#peer-api";
import { MaintenancePacer } from "#scheduler";
import type { StoreFile } from "#backend";
import { MemoryBackend } from "#fakes/memory-backend";
import { openBboltSnapshot, openDataDirectory, pathsOf } from "#datadir";
import { systemClock as clock, systemTimers as timers } from "#host";
import { fakeLogger, SimulatedDisk } from "#fakes";
import { emptyConfState, emptyRaftMessage, type Message, MessageType } from "#wire";
import type { LocalStore } from "../store/local-store.ts";
import { openLocalStore, unreached } from "../../../../../test/support/fixtures/local-store.ts";
import { ConfStates } from "../log/conf-states.ts";
import { Snapshots, type SnapshotsOptions } from "./snapshots.ts";

const APPLIED = { index: 5, term: 2 };
const REQUEST = { ...emptyRaftMessage(), to: 7n, term: APPLIED.term };

class FileBackend extends MemoryBackend {
  openFile(): Promise<StoreFile> {
    return Promise.resolve({
      applied: APPLIED,
      sizeBytes: 8192,
      get: () => undefined,
      read: (into) => Promise.resolve(into.length),
      close: () => {},
    });
  }
}

const GATE = {
  isQuarantined: false,
  wantsStore: false,
  attested: unreached,
  reaches: unreached,
  report: unreached,
};

/** A member whose parts must not be called, except those that a test replaces. */
const IDLE: Omit<SnapshotsOptions, "state"> = {
  id: 1n,
  driver: { snapshotSent: unreached },
  raft: { committed: 0, term: 2, isInstalling: () => false },
  network: { isHoldfast: () => true, sendSnapshot: unreached },
  confStates: new ConfStates(emptyConfState()),
  releaser: { hold: () => {}, unhold: () => {} },
  pacer: new MaintenancePacer(clock, timers),
  stateRepair: GATE,
  repair: { permitToInstall: permitWithoutData },
  inbox: { offset: unreached, receive: unreached, remove: () => Promise.resolve() },
  disk: new SimulatedDisk(),
  paths: pathsOf("/data"),
  wal: { installSnapshot: () => Promise.resolve() },
  storage: { installSnapshot: () => undefined, isFull: false },
  openBackend: () => Promise.resolve(new MemoryBackend()),
  openStore: unreached,
  clock,
  timers,
  logger: fakeLogger(),
};

async function sending(backend: MemoryBackend, takesStores: boolean, isAttested = true) {
  const told = Promise.withResolvers<boolean>();
  const waiters: ((source: SnapshotSource) => void)[] = [];
  const messages: Message[] = [];
  const attested = async () => assert.ok(isAttested, "the others have another state");
  const snapshots = new Snapshots({
    ...IDLE,
    state: { current: await openLocalStore(backend), replace: unreached },
    stateRepair: { ...GATE, attested },
    driver: { snapshotSent: (_to, isFailure) => told.resolve(isFailure) },
    network: {
      isHoldfast: () => takesStores,
      takesStores: () => takesStores,
      sendSnapshot: (message: Message, source: SnapshotSource) => {
        // A test that expects a failure must fail, and not wait, if the snapshot is sent.
        if (waiters.length === 0) told.resolve(false);
        messages.push(message);
        waiters.shift()?.(source);
      },
    },
  });
  const next = async (): Promise<string> => {
    const sent = new Promise<SnapshotSource>((resolve) => waiters.push(resolve));
    snapshots.send(REQUEST);
    const source = await sent;
    source.close();
    return source.format ?? "bbolt";
  };
  /** Sends a second snapshot while the first is in flight, and resolves to its outcome. */
  const second = (): Promise<string> => {
    const sent = new Promise<string>((resolve) => waiters.push(() => resolve("sent")));
    snapshots.send(REQUEST);
    return Promise.race([sent, told.promise.then(() => "refused")]);
  };
  return { snapshots, next, second, messages, isFailure: told.promise };
}

test("Snapshots: a state that the peers contradict is not sent", async () => {
  const { snapshots, isFailure } = await sending(new FileBackend(), true, false);
  snapshots.send(REQUEST);
  assert.equal(await isFailure, true);
});

test("Snapshots: the store has entries of a later term than the message → it is not sent", async () => {
  const { snapshots, isFailure } = await sending(new FileBackend(), true);
  snapshots.send({ ...REQUEST, term: APPLIED.term - 1 });
  assert.equal(await isFailure, true);
});

test("Snapshots: sends Holdfast's own store format if the peer accepts it, and bbolt format on the attempt after a failure (PE-04)", async () => {
  const { snapshots, next } = await sending(new FileBackend(), true);
  const formats: string[] = [];
  for (const isFailure of [false, true, true, true, false]) {
    formats.push(await next());
    snapshots.sent(7n, isFailure);
  }
  assert.deepEqual(formats, ["store", "store", "bbolt", "store", "bbolt"]);
});

/**
 * Regression: a member restarted during a transfer, and Raft asked for another snapshot at every
 * heartbeat. Each was opened and had its key index rewritten, only for the network to refuse it.
 */
test("Snapshots: opens no second snapshot for a member while one is in flight (RA-05)", async () => {
  const { next, second } = await sending(new FileBackend(), true);
  await next();
  assert.equal(await second(), "refused");
});

test("Snapshots: the message of a bbolt snapshot carries the membership as an etcd v2 store", async () => {
  const backend = new MemoryBackend();
  backend.put("members", Buffer.from("a"), Buffer.from('{"id":10,"peerURLs":["http://a:1"]}'));
  const { next, messages } = await sending(backend, false);
  await next();
  assert.match(
    String(messages[0]?.snapshot?.data),
    /"\/0\/members\/a\/raftAttributes".*http:\/\/a:1/,
  );
});

test("Snapshots: sending fails if the membership changes while the snapshot is created", async () => {
  const backend = new MemoryBackend();
  const { snapshots, isFailure } = await sending(backend, false);
  snapshots.send(REQUEST);
  backend.put("members_removed", Buffer.from("b"), Buffer.from("removed"));
  assert.equal(await isFailure, true);
});

test("Snapshots: sends bbolt format if the peer does not accept Holdfast's store format, or the store is in memory (PE-04)", async () => {
  assert.equal(await (await sending(new FileBackend(), false)).next(), "bbolt");
  assert.equal(await (await sending(new MemoryBackend(), true)).next(), "bbolt");
});

/**
 * Regression: `defrag` ran while the store was being replaced. The old store wrote its copy over
 * the new store's file, so all later writes were lost at the next start.
 */
test("Snapshots: a defragmentation waits for the store swap, then runs on the new store", async () => {
  const disk = new SimulatedDisk();
  const paths = await openDataDirectory(disk, "/data");
  const steps: string[] = [];
  const opened = Promise.withResolvers<void>();
  const storeOf = async (name: string) =>
    Object.assign(await openLocalStore(), {
      defragment: async () => void steps.push(`defragmented ${name}`),
    });
  const state: { current: LocalStore; replace: (local: LocalStore) => void } = {
    current: await storeOf("old"),
    replace: (local) => {
      steps.push("replaced");
      state.current = local;
    },
  };
  const opening = Promise.withResolvers<void>();
  const snapshots = new Snapshots({
    ...IDLE,
    state,
    disk,
    paths,
    raft: { ...IDLE.raft, isInstalling: () => true },
    inbox: { ...IDLE.inbox, receive: async () => "/data/snapshot" },
    openStore: async () => {
      opening.resolve();
      await opened.promise;
      return storeOf("new");
    },
  });
  const metadata = { ...APPLIED, confState: emptyConfState() };
  await snapshots.receive(await arrivalOn(disk, Buffer.alloc(0)), { receive: () => "taken" });
  const installed = snapshots.install(
    { data: Buffer.alloc(0), metadata },
    { allApplied: () => Promise.resolve() },
  );
  await opening.promise;
  const defragmented = snapshots.swapped().then(() => state.current.defragment());
  opened.resolve();
  await Promise.all([installed, defragmented]);
  assert.deepEqual(steps, ["replaced", "defragmented new"]);
  await snapshots.close();
});

/** A peer's snapshot, which the inbox has stored as /data/snapshot. */
async function arrivalOn(disk: SimulatedDisk, context: Buffer) {
  const sender = new MemoryBackend();
  sender.setApplied(APPLIED);
  const { snapshot: source } = await openBboltSnapshot({ backend: sender, timers });
  const chunks: Buffer[] = [];
  for await (const chunk of source.read(0)) chunks.push(Buffer.from(chunk));
  disk.place("/data/snapshot", Buffer.concat(chunks));
  const snapshot = { data: Buffer.alloc(0), metadata: { ...APPLIED, confState: emptyConfState() } };
  const message = { ...emptyRaftMessage(), type: MessageType.SNAP, term: 2, context, snapshot };
  return { message, offset: 0, chunks: Readable.from([]), checksum: unreached };
}

/** A member under repair that has received a peer's store. `steps` records what happens. */
async function healing(context = Buffer.from("resync")) {
  const disk = new SimulatedDisk();
  const paths = await openDataDirectory(disk, "/data");
  const arrival = await arrivalOn(disk, context);
  const steps: string[] = [];
  const reached = Promise.withResolvers<void>();
  const opening = Promise.withResolvers<void>();
  const opened = Promise.withResolvers<void>();
  const retire = async () => void steps.push("retired");
  const snapshots = new Snapshots({
    ...IDLE,
    state: {
      current: Object.assign(await openLocalStore(), { retire }),
      replace: () => void steps.push("replaced"),
    },
    stateRepair: { ...GATE, wantsStore: true, reaches: () => reached.promise },
    disk,
    paths,
    inbox: { ...IDLE.inbox, receive: async () => "/data/snapshot" },
    openStore: async (backend) => {
      opening.resolve();
      await opened.promise;
      return openLocalStore(backend);
    },
  });
  const offer = () => {
    steps.push("offered");
    return "taken" as const;
  };
  const received = snapshots.receive(arrival, { receive: offer });
  return { snapshots, received, steps, reached, opening, opened, disk, paths };
}

test("Snapshots: a received store that Raft does not install is removed", async () => {
  const { received, steps, disk, paths } = await healing(Buffer.alloc(0));
  await received;
  assert.deepEqual(steps, ["offered"]);
  assert.equal(await disk.exists(paths.incoming), false);
});

/**
 * Regression: a member was closed during a store swap. The new store was opened afterwards and
 * never closed, so a restart in the same process opened it twice.
 */
test("Snapshots: close waits for a store swap in progress", async () => {
  const { snapshots, received, steps, reached, opening, opened } = await healing();
  reached.resolve();
  await opening.promise;
  const closed = snapshots.close().then(() => steps.push("closed"));
  for (let turn = 0; turn < 5; turn += 1) await new Promise((resolve) => setImmediate(resolve));
  opened.resolve();
  await Promise.all([closed, received]);
  assert.deepEqual(steps, ["retired", "replaced", "closed"]);
});

test("Snapshots: closing before the swap keeps the member's own store", async () => {
  const { snapshots, received, steps, reached, opened } = await healing();
  opened.resolve();
  await snapshots.close();
  reached.resolve();
  await assert.rejects(received, /does not need a repair/);
  assert.deepEqual(steps, []);
});
