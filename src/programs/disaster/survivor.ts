/**
 * Inspects one member's data directory without changing its data. Reads every store record and the
 * whole WAL, and verifies their checksums.
 *
 * verdict.ts compares the results of several directories.
 */
import { statSync } from "node:fs";
import { closing, parseJsonObject } from "#base";
import { openAlarms } from "#alarm";
import { CLUSTER_INCARNATION, decodeMemberRecord, type MemberRecord } from "#apply";
import { type AppliedPoint, type Backend, openStoreReadOnly, scanAll } from "#backend";
import {
  changeMembers,
  currentStore,
  type DataDirectory,
  findDataDirectory,
  formatId,
  storedWritesOf,
  isRecoveryInterrupted,
  pathsOf,
  readBootEpoch,
  readCurrentAt,
  readPeers,
  readWatermarks,
  requestOf,
} from "#datadir";
import {
  DirectoryInUse,
  type DirectoryLock,
  explainFileError,
  giveOwner,
  hostDisk,
  lockMemberDirectories,
  systemTimers,
} from "#host";
import { type StoredWrites, LineageRecorder, UNKNOWN_STORED_WRITES } from "#lineage";
import { openStore } from "#mvcc";
import { listSegments, readWal, walExists, WalReader } from "#wal";
import { AlarmAction, type AlarmRequest, AlarmType, type Entry, RECORDS } from "#wire";
import { yieldToLoop } from "#io";
import { readMark, type RecoveryMark } from "./mark.ts";

export interface SurvivorPaths {
  readonly directory: string;
  /** Undefined if the WAL is inside the data directory. */
  readonly walDirectory: string | undefined;
}

export interface LogFacts {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** The current term, from the hard state. May be higher than `lastTerm`. */
  readonly term: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The highest index that this member knows to be committed; at most `lastIndex`. */
  readonly commit: number;
  /** The latest modification time of the WAL's files. */
  readonly lastWriteMs: number;
  readonly sizeBytes: number;
  /** Describes a torn tail left by a crash; undefined if the WAL ends cleanly. */
  readonly torn: string | undefined;
}

/** What the member's rollback detection and self-repair had recorded. */
export interface RepairFacts {
  /** The highest committed index that some member is known to have acknowledged; 0 = unknown. */
  readonly committed: number;
  /** Why this member was quarantined; undefined if it was not. */
  readonly quarantine: string | undefined;
  /** Whether the store was being rebuilt from the other members. */
  readonly isRejoining: boolean;
}

export interface StoreFacts {
  readonly applied: AppliedPoint;
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  /** The hash that `etcdctl endpoint hashkv` would report at `revision`. */
  readonly hash: number;
  readonly sizeBytes: number;
  readonly incarnation: string | undefined;
  /** Whether a CORRUPT alarm is active that does not identify a specific member. */
  readonly isCorruptAlarmed: boolean;
  /** The marker of an earlier recovery, if nothing has been applied since. */
  readonly mark: RecoveryMark | undefined;
}

export interface Survivor extends SurvivorPaths {
  /** Why the directory is unusable, one sentence each; empty if it is intact. */
  readonly faults: readonly string[];
  /** Whether another process holds the directory lock. If so, nothing was read. */
  readonly isLocked: boolean;
  /** Whether an interrupted recovery in this directory only needs to be finished. */
  readonly isUnfinished: boolean;
  readonly log: LogFacts | undefined;
  readonly store: StoreFacts | undefined;
  /** Which writes the member has. Unknown if its store or WAL cannot be read. */
  readonly storedWrites: StoredWrites;
  readonly repair: RepairFacts;
  /** The cluster's members as the inspected member last knew them, sorted by ID. */
  readonly members: readonly MemberRecord[];
  /** The IDs of the members that were started with --replica, and are learners. */
  readonly replicas: readonly bigint[];
  /** For a replica: when it was last up to date, by its host's clock. */
  readonly currentAtMs: number | undefined;
  /** Whether the member joined as a learner and never caught up. If so, it may lack any data. */
  readonly isIncomplete: boolean;
  /** The IDs of members marked as corrupt, as far as the inspected member knows. */
  readonly divergent: readonly bigint[];
  /** The path of the store that was read; undefined if there is none. */
  readonly storeDirectory: string | undefined;
}

type Announced = Partial<Record<string, { readonly isReplica?: unknown }>>;

const NOTHING_KNOWN: RepairFacts = {
  committed: 0,
  quarantine: undefined,
  isRejoining: false,
};

/** Lets the event loop run between the slices of a store's scan or replay. */
export const pause = (): Promise<void> => yieldToLoop(systemTimers);

/** Like readSurvivor, but holds the directory lock while reading. */
export async function inspectSurvivor(place: SurvivorPaths): Promise<Survivor> {
  let lock: DirectoryLock;
  try {
    lock = await takeLock(place);
  } catch (error) {
    return { ...unread(place, messageOf(error)), isLocked: error instanceof DirectoryInUse };
  }
  try {
    return await readSurvivor(place);
  } finally {
    await lock.release();
  }
}

/** Locks the data and WAL directories. Rejects when the former is missing, or either is in use. */
export async function takeLock({ directory, walDirectory }: SurvivorPaths): Promise<DirectoryLock> {
  if (!(await hostDisk.exists(directory))) throw new Error(`directory ${directory} does not exist`);
  return await lockMemberDirectories({ dataDirectory: directory, walDirectory });
}

/**
 * Inspects a data directory, which no other process may be using. Never rejects: errors are
 * returned as faults.
 */
export async function readSurvivor(place: SurvivorPaths): Promise<Survivor> {
  const { directory, walDirectory } = place;
  try {
    if (await isRecoveryInterrupted({ disk: hostDisk, paths: pathsOf(directory) })) {
      return { ...unread(place), isUnfinished: true };
    }
    const paths = await findDataDirectory(hostDisk, directory, walDirectory);
    return await new Inspection(place, paths).run();
  } catch (error) {
    return unread(place, messageOf(error));
  }
}

function unread(place: SurvivorPaths, ...faults: string[]): Survivor {
  return {
    ...place,
    faults,
    isLocked: false,
    isUnfinished: false,
    log: undefined,
    store: undefined,
    storedWrites: UNKNOWN_STORED_WRITES,
    repair: NOTHING_KNOWN,
    members: [],
    replicas: [],
    currentAtMs: undefined,
    isIncomplete: false,
    divergent: [],
    storeDirectory: undefined,
  };
}

class Inspection {
  readonly #place: SurvivorPaths;
  readonly #paths: DataDirectory;
  readonly #faults: string[] = [];
  readonly #members = new Map<bigint, MemberRecord>();
  /** The IDs of removed members, in hex. */
  readonly #removed = new Set<string>();
  readonly #divergent = new Set<bigint>();
  /** The stored record of the features that each member has announced. */
  #features: string | undefined;
  #currentAtMs: number | undefined;
  #store: StoreFacts | undefined;
  #log: LogFacts | undefined;
  #recorder: LineageRecorder | undefined;
  #storedWrites = UNKNOWN_STORED_WRITES;
  #repair = NOTHING_KNOWN;
  #storeDirectory: string | undefined;

  constructor(place: SurvivorPaths, paths: DataDirectory) {
    this.#place = place;
    this.#paths = paths;
  }

  async run(): Promise<Survivor> {
    const paths = this.#paths;
    await this.#try(async () => {
      const store = await currentStore({ disk: hostDisk, paths, openBackend: openStoreReadOnly });
      if (!(await hostDisk.exists(store)) || (await hostDisk.list(store)).length === 0)
        throw new Error(`there is no store in ${store}`);
      this.#storeDirectory = store;
      await this.#readStore(store);
    });
    if (this.#storeDirectory !== undefined) await this.#try(() => this.#readLog());
    await this.#try(() => this.#readRepairFacts());
    // Opening the store may have created LMDB's lock file, which must belong to the data's owner.
    for (const store of [paths.store, paths.incoming, paths.replaced])
      if (await hostDisk.exists(store)) giveOwner(paths.member, store);
    return {
      ...this.#place,
      ...this.#replicaFacts(),
      isLocked: false,
      isUnfinished: false,
      faults: this.#faults,
      log: this.#log,
      store: this.#store,
      storedWrites: this.#storedWrites,
      repair: this.#repair,
      members: [...this.#members.values()].sort((a, b) => (a.id < b.id ? -1 : 1)),
      divergent: [...this.#divergent],
      storeDirectory: this.#storeDirectory,
    };
  }

  #replicaFacts(): Pick<Survivor, "currentAtMs" | "isIncomplete" | "replicas"> {
    const self = this.#log?.memberId ?? 0n;
    const own = this.#members.get(self);
    const announced = Object(parseJsonObject(this.#features ?? "")?.["members"]) as Announced;
    const learners = [...this.#members.values()].filter(({ isLearner }) => isLearner);
    return {
      replicas: learners
        .map(({ id }) => id)
        .filter((id) => announced[formatId(id)]?.isReplica === true),
      currentAtMs: own?.isLearner === true ? this.#currentAtMs : undefined,
      // A learner without a name is incomplete: it publishes its name only after it has caught up.
      isIncomplete:
        own === undefined ? !this.#removed.has(formatId(self)) : own.isLearner && own.name === "",
    };
  }

  async #try(step: () => Promise<void>): Promise<void> {
    try {
      await step();
    } catch (error) {
      this.#faults.push(messageOf(error));
    }
  }

  async #readStore(directory: string): Promise<void> {
    await closing(openStoreReadOnly(directory), async (backend) => {
      this.#readMembers(backend);
      const store = await openStore(backend, { yieldToLoop: pause });
      const outcome = await store.hashKv(0);
      const alarms = openAlarms(backend);
      for (const id of alarms.scoped) this.#divergent.add(id);
      this.#recorder = LineageRecorder.open(backend, store.currentRevision);
      this.#store = {
        applied: backend.applied,
        revision: store.currentRevision,
        compactRevision: store.compactRevision,
        keys: store.keyCount,
        hash: typeof outcome === "string" ? 0 : outcome.hash,
        sizeBytes: backend.sizeBytes().total,
        incarnation: backend.get("cluster", CLUSTER_INCARNATION)?.toString(),
        isCorruptAlarmed: alarms.isCorrupt,
        mark: readMark(backend),
      };
    });
  }

  #readMembers(backend: Backend): void {
    for (const { value } of backend.scan("members", Buffer.alloc(0), undefined, MEMBERS_MAX)) {
      const member = decodeMemberRecord(value.toString());
      if (member !== undefined) this.#members.set(member.id, member);
    }
    for (const { key } of scanAll(backend, "members_removed")) this.#removed.add(key.toString());
    this.#features = backend.get("cluster", RECORDS.features.key)?.toString();
  }

  /** Reads the WAL from the store's applied index. Without a store, still finds the WAL's end. */
  async #readLog(): Promise<void> {
    const { wal } = this.#paths;
    if (!(await walExists(hostDisk, wal))) {
      throw new Error(`there is no WAL in ${wal}; if it is elsewhere, give --wal-dir`);
    }
    const segments = await listSegments(hostDisk, wal);
    const end = { index: Number.MAX_SAFE_INTEGER - 1, term: 0 };
    const reader =
      this.#store === undefined
        ? new WalReader({ disk: hostDisk, directory: wal }, segments, end, 0)
        : await readWal(hostDisk, wal, this.#store.applied, 0);
    const entries: Entry[] = [];
    for await (const batch of reader.batches()) for (const entry of batch) entries.push(entry);
    for (const entry of entries) this.#followMembers(entry);
    const recorder = this.#store && this.#recorder;
    this.#storedWrites = recorder
      ? storedWritesOf(recorder, entries, reader.hardState.commit)
      : UNKNOWN_STORED_WRITES;
    if (reader.metadata === undefined)
      throw new Error(`the WAL in ${wal} has no member and cluster ID`);
    const files = segments.map(({ path }) => statSync(path));
    const { lastIndex, lastTerm, hardState } = reader;
    const { nodeId, clusterId } = reader.metadata;
    await this.#checkWalOwner(nodeId);
    this.#log = {
      memberId: nodeId,
      clusterId,
      term: Math.max(hardState.term, lastTerm),
      lastIndex,
      lastTerm,
      commit: Math.min(lastIndex, Math.max(hardState.commit, this.#store?.applied.index ?? 0)),
      lastWriteMs: Math.max(...files.map(({ mtimeMs }) => mtimeMs)),
      sizeBytes: files.reduce((sum, { size }) => sum + size, 0),
      torn: reader.tail?.torn?.found,
    };
    const applied = this.#store?.applied.index ?? 0;
    if (lastIndex >= applied) return;
    throw new Error(
      `the WAL in ${wal} ends at index ${lastIndex}, the store holds index ${applied}: the WAL ` +
        "was truncated or rolled back",
    );
  }

  /**
   * Throws if the WAL belongs to another member. Only its member ID reveals that, since all members
   * log the same entries.
   */
  async #checkWalOwner(ownerId: bigint): Promise<void> {
    const known = await readPeers(hostDisk, this.#paths);
    if (known === undefined || known.id === ownerId) return;
    if (!known.members.some(({ id }) => id === ownerId)) return;
    throw new Error(
      `the WAL in ${this.#paths.wal} is that of member ${formatId(ownerId)}, but the store is ` +
        `that of ${formatId(known.id)}; give each --wal-dir in the order of the data directories`,
    );
  }

  /**
   * Reads what rollback detection and self-repair have recorded. A corrupt file of the peers'
   * acknowledged indexes is ignored, since it only refines the estimate of lost writes.
   */
  async #readRepairFacts(): Promise<void> {
    const { bootEpoch, watermarks } = this.#paths;
    const known = (await readWatermarks(hostDisk, watermarks)) ?? [];
    this.#currentAtMs = await readCurrentAt(hostDisk, this.#paths);
    this.#repair = {
      committed: Math.max(0, ...known.map(({ stable }) => stable)),
      quarantine: (await readBootEpoch(hostDisk, bootEpoch))?.lost,
      isRejoining: await hostDisk.exists(this.#paths.rejoin),
    };
  }

  #followMembers(entry: Entry): void {
    const rows = this.#members;
    changeMembers(entry, {
      members: () => [...rows.values()],
      putMember: (member) => void rows.set(member.id, member),
      removeMember: (id) => {
        rows.delete(id);
        this.#removed.add(formatId(id));
      },
    });
    const operation = requestOf(entry)?.operation;
    if (operation?.kind === "alarm") this.#followAlarm(operation.alarm);
    if (operation?.kind !== "memberAttributesSet") return;
    this.#features = operation.features ?? this.#features;
    const member = rows.get(operation.memberId);
    if (member !== undefined) rows.set(member.id, { ...member, ...operation.attributes });
  }

  #followAlarm({ action, alarm, memberId, isScoped }: AlarmRequest): void {
    if (alarm !== AlarmType.CORRUPT) return;
    if (action === AlarmAction.DEACTIVATE) this.#divergent.delete(memberId);
    if (action === AlarmAction.ACTIVATE && isScoped === true) this.#divergent.add(memberId);
  }
}

/** A limit far above the size of any real cluster. */
const MEMBERS_MAX = 10_000;

function messageOf(error: unknown): string {
  return explainFileError(error).message;
}
