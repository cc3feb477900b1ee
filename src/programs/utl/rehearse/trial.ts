/** Migrates a copy of etcd's data with the code of a real migration, and checks the result. */
import { CLUSTER_VERSION, KEY_BYTES_MAX, scanAll } from "#backend";
import { closing } from "#base";
import {
  type DataDirectory,
  type EtcdState,
  formatId,
  importEtcd,
  inspectEtcd,
  minorOf,
  pathsOf,
  type Replay,
  restoreSnapshot,
  staleMemberIn,
  unappliableIn,
} from "#datadir";
import { permitToBeginAlone } from "#lineage";
import { BboltFile, verifySnapshotFile } from "#snapshot";
import { ConfChangeType, decodeConfChange, EntryType } from "#wire";
import { withPlainSnapshot } from "../restore-input.ts";
import { checkReplay, entriesText, type ReplayCheck } from "./check-replay.ts";
import { compare, IMPORTED, type Rules, sameBytes } from "./compare.ts";
import { alarmsIn, type EtcdStore, readEtcdStore } from "./etcd-store.ts";
import type { Workshop } from "./workshop.ts";

/** Returns why a member would refuse to migrate this data, or undefined if it would accept it. */
export type Conflict = (data: Pick<EtcdState, "minorVersion" | "hasV2Keys">) => string | undefined;

/** The size of the migrated store, and how long the migration took. */
export interface Migrated {
  readonly keys: number;
  readonly indexBytes: number;
  readonly fileBytes: number;
  readonly usedBytes: number;
  readonly elapsedMs: number;
}

export interface Trial extends ReplayCheck {
  readonly etcd: EtcdStore;
  readonly minorVersion: number | undefined;
  /** The state read from etcd's data directory. Undefined if the source is a snapshot. */
  readonly state: EtcdState | undefined;
  /** Whether the source is a snapshot file without a checksum, such as a copy of `db`. */
  readonly lacksChecksum: boolean;
  readonly blockers: readonly string[];
  /** The alarms that are raised at the end of the WAL. */
  readonly alarms: readonly string[];
  /** Undefined if the data could not be imported. */
  readonly migrated: Migrated | undefined;
}

const NOT_IMPORTED = {
  migrated: undefined,
  entries: 0,
  differences: [],
  notCompared: ["anything: the data cannot be imported"],
};

export async function tryDirectory(
  shop: Workshop,
  paths: DataDirectory,
  walBytes: number,
  conflict: Conflict,
): Promise<Trial> {
  const elapsed = new Stopwatch(shop);
  const state = await elapsed.step("reading the WAL", walBytes, () =>
    inspectEtcd({ ...shop.host, paths }),
  );
  return await withEtcdStore(shop, state.storePath, async (etcd) => {
    const { minorVersion, point, entries } = state;
    const alarms = alarmsIn(etcd.rows.alarm);
    const found = { etcd, state, minorVersion, alarms, lacksChecksum: false };
    const refusals = [...removal(state), ...longNames(etcd), unappliableIn(entries) ?? []].flat();
    const blockers = [...refusals, conflict(state) ?? [], staleMemberIn(state) ?? []].flat();
    if (refusals.length > 0 || conflict({ minorVersion, hasV2Keys: false }) !== undefined) {
      return { ...found, ...NOT_IMPORTED, blockers };
    }
    // Run the replay check before the import, which moves etcd's files aside.
    const replayed =
      point.index === 0
        ? { entries: 0, differences: [], notCompared: [] }
        : await checkReplay(shop, { paths, walBytes, state, etcd });
    await elapsed.step("importing", etcd.db.sizeBytes, () =>
      importEtcd({ ...shop.host, paths }, state),
    );
    const rules = point.index === 0 ? {} : { ...IMPORTED, alarm: sameBytes };
    const imported = await checkImport(shop, {
      paths,
      etcd,
      rules,
      isCopy: true,
      elapsed,
      entries,
    });
    const pending =
      `the results of ${entriesText(point.index + 1, point.index + entries.length)}: ` +
      "Holdfast applied the end of the WAL without a fault, but etcd has not stored it yet";
    return {
      ...found,
      blockers,
      migrated: imported.migrated,
      alarms: imported.alarms,
      entries: replayed.entries,
      differences: [...imported.differences, ...replayed.differences],
      notCompared: [...replayed.notCompared, ...(entries.length > 0 ? [pending] : [])],
    };
  });
}

export function trySnapshot(
  shop: Workshop,
  copy: DataDirectory,
  conflict: Conflict,
): Promise<Trial> {
  return withPlainSnapshot(`${copy.snapshots}/db`, copy.root, async (snapshotPath) => {
    const elapsed = new Stopwatch(shop);
    const { hasChecksum } = await closing(shop.disk.open(snapshotPath, "read"), async (file) =>
      elapsed.step("verifying", await file.size(), () =>
        verifySnapshotFile(file, shop.host.digests.sha256()),
      ),
    );
    return await withEtcdStore(shop, snapshotPath, async (etcd) => {
      const version = etcd.rows.cluster.find(({ key }) => key.equals(CLUSTER_VERSION));
      const minorVersion = minorOf(version?.value.toString());
      const alarms = alarmsIn(etcd.rows.alarm);
      const found = { etcd, state: undefined, minorVersion, alarms, lacksChecksum: !hasChecksum };
      const blockers = [
        ...longNames(etcd),
        conflict({ minorVersion, hasV2Keys: false }) ?? [],
      ].flat();
      if (blockers.length > 0) return { ...found, ...NOT_IMPORTED, blockers };
      const paths = pathsOf(`${copy.root}/restored`);
      await elapsed.step("importing", etcd.db.sizeBytes, () =>
        restoreSnapshot({
          ...shop.host,
          snapshotPath,
          dataDirectory: paths.root,
          walDirectory: undefined,
          name: "rehearsal",
          members: [{ name: "rehearsal", peerUrls: ["http://localhost:2380"] }],
          clusterToken: "rehearsal",
          permit: permitToBeginAlone,
          skipHashCheck: true,
          acceptsOpenAccess: false,
          revisionBump: 0,
        }),
      );
      const imported = await checkImport(shop, {
        paths,
        etcd,
        rules: IMPORTED,
        isCopy: false,
        elapsed,
        entries: [],
      });
      const notCompared = [
        "the results of log entries, and whether there are v2 keys: a snapshot has neither",
        ...(hasChecksum ? [] : ["the file's checksum: it has none"]),
      ];
      const { differences, migrated } = imported;
      return { ...found, differences, migrated, blockers, entries: 0, notCompared };
    });
  });
}

function withEtcdStore<T>(
  shop: Workshop,
  path: string,
  use: (etcd: EtcdStore) => Promise<T>,
): Promise<T> {
  return closing(shop.disk.open(path, "read"), async (file) => {
    const db = await BboltFile.open(file, { reusesBuffers: true });
    return await use(
      await shop.step("reading etcd's store", 2 * db.sizeBytes, () => readEtcdStore(db)),
    );
  });
}

interface Imported {
  readonly paths: DataDirectory;
  readonly etcd: EtcdStore;
  readonly rules: Rules;
  /** Whether every record was copied. False after a restore, which drops compacted records. */
  readonly isCopy: boolean;
  readonly elapsed: Stopwatch;
  /** The WAL entries that a member applies when it starts on the imported store. */
  readonly entries: EtcdState["entries"];
}

function checkImport(shop: Workshop, { paths, etcd, rules, isCopy, elapsed, entries }: Imported) {
  const openedMs = shop.host.clock.monotonicMs();
  return shop.withStore(paths.store, async (replay: Replay) => {
    elapsed.ms += shop.host.clock.monotonicMs() - openedMs;
    const { store, backend } = replay;
    const found = await shop.step("comparing", etcd.db.sizeBytes, () =>
      compare(etcd, replay, rules, isCopy),
    );
    const keys = store.keyCount;
    await elapsed.step("applying the end of the WAL", 0, () => replay.apply(entries));
    const { total: fileBytes, inUse, others = 0 } = backend.sizeBytes();
    const usedBytes = Math.min(inUse, store.recordSizes.total + others);
    const { indexBytes } = store.stats;
    return {
      differences: found.map(({ text }) => `after the import, ${text}`),
      alarms: alarmsIn(scanAll(backend, "alarm")),
      migrated: { keys, indexBytes, fileBytes, usedBytes, elapsedMs: elapsed.ms },
    };
  });
}

/**
 * If this member was removed from its cluster, returns a message that blocks the migration.
 * Uncommitted removals count too, because a removed member is often disconnected before it learns
 * of the commit.
 */
function removal({ metadata, membership, entries }: EtcdState): string[] {
  const isRemoved =
    membership.removed.includes(metadata.nodeId) ||
    entries
      .filter(({ type }) => type === EntryType.CONF_CHANGE)
      .map(({ data }) => decodeConfChange(data))
      .some(
        ({ type, nodeId }) => type === ConfChangeType.REMOVE_NODE && nodeId === metadata.nodeId,
      );
  if (!isRemoved) return [];
  return [
    `its log removes this member, ${formatId(metadata.nodeId)}, from the cluster; rehearse on ` +
      'one that "etcdctl member list" shows',
  ];
}

function longNames({ rows }: EtcdStore): string[] {
  const count = [...rows.authUsers, ...rows.authRoles].filter(
    ({ key }) => key.length > KEY_BYTES_MAX,
  ).length;
  if (count === 0) return [];
  return [
    `${count} of the users and roles have a name of over ${KEY_BYTES_MAX} bytes; ` +
      "delete them in etcd",
  ];
}

/** Measures the total time of those rehearsal steps that a real migration also performs. */
class Stopwatch {
  ms = 0;
  readonly #shop: Workshop;

  constructor(shop: Workshop) {
    this.#shop = shop;
  }

  async step<T>(what: string, total: number, work: () => Promise<T>): Promise<T> {
    const beganMs = this.#shop.host.clock.monotonicMs();
    const result = await this.#shop.step(what, total, work);
    this.ms += this.#shop.host.clock.monotonicMs() - beganMs;
    return result;
  }
}
