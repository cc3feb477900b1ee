/**
 * Applies log entries to a store offline, as a member would at startup, but without Raft, clients
 * or timers.
 *
 * Needs exclusive use of the backend. Each commit includes the applied point, so an interrupted
 * replay can be resumed.
 */
import { openAlarms } from "#alarm";
import {
  createMachine,
  decodeEntry,
  decodeMemberRecord,
  type Machine,
  type MemberRecord,
} from "#apply";
import { type Backend, shouldCommit } from "#backend";
import { assert, unlessMalformed } from "#base";
import { openLessor } from "#lease";
import type { Lineage } from "#lineage";
import { openStore, type Store } from "#mvcc";
import {
  type ConfChange,
  ConfChangeType,
  decodeConfChange,
  decodeRaftRequest,
  type Entry,
  EntryType,
  type RaftRequest,
} from "#wire";
import { finishCompaction } from "./finish-compaction.ts";
import { migrateAuthMode } from "./migrations/auth-mode.ts";

/** Entries to apply before yielding to the event loop. */
const SLICE_ENTRIES = 512;
/** The fewest writes between two compaction passes. Fewer do not justify walking the key index. */
const COMPACTION_WRITES_MIN = 10_000;

export class Replay {
  readonly backend: Backend;
  readonly store: Store;
  readonly machine: Machine;
  readonly #yieldToLoop: () => Promise<void>;
  /** Puts and deletes since compacted records were last deleted. */
  #writes = 0;

  /** Opens the store for replay, reading all of it. Throws like openStore if it is corrupt. */
  static async open(backend: Backend, yieldToLoop: () => Promise<void>): Promise<Replay> {
    migrateAuthMode(backend);
    const lessor = openLessor(backend);
    const store = await openStore(backend, { yieldToLoop });
    const machine = createMachine({ backend, store, lessor, alarms: openAlarms(backend) });
    return new Replay(backend, store, machine, yieldToLoop);
  }

  private constructor(
    backend: Backend,
    store: Store,
    machine: Machine,
    yieldToLoop: () => Promise<void>,
  ) {
    this.backend = backend;
    this.store = store;
    this.machine = machine;
    this.#yieldToLoop = yieldToLoop;
    machine.onChanges = ({ changes, unlisted }) => {
      this.#writes += changes.length + (unlisted?.puts ?? 0) + (unlisted?.deletes ?? 0);
    };
  }

  get revision(): number {
    return this.store.currentRevision;
  }

  get lineage(): Lineage {
    return this.machine.lineage.current;
  }

  members(): readonly MemberRecord[] {
    return this.machine.members();
  }

  /**
   * Applies and commits `entries`, which must be in order and without gaps. Skips those already
   * applied, and stops once the store reaches `lastRevision`.
   */
  async apply(entries: readonly Entry[], lastRevision = Number.MAX_SAFE_INTEGER): Promise<void> {
    const { backend } = this;
    for (const [position, entry] of entries.entries()) {
      if (this.revision >= lastRevision) break;
      this.#apply(entry);
      if ((position + 1) % SLICE_ENTRIES !== 0) continue;
      await (shouldCommit(backend, 0) ? this.#commit() : this.#yieldToLoop());
    }
    await this.#commit();
    await this.#compactIfDue();
  }

  #commit(): Promise<void> {
    this.machine.lineage.save(this.backend);
    return this.backend.commit();
  }

  /**
   * Runs a pending compaction, so that replaying a long log does not pile up old revisions in the
   * key index and on disk. A compaction pass visits every key, so it runs only after at least as
   * many writes as there are keys.
   */
  async #compactIfDue(): Promise<void> {
    const { store, backend } = this;
    if (!store.isCompacting || this.#writes < Math.max(COMPACTION_WRITES_MIN, store.keyCount))
      return;
    this.#writes = 0;
    await finishCompaction(store, backend, this.#yieldToLoop);
  }

  #apply(entry: Entry): void {
    const { index, term } = entry;
    if (index <= this.backend.applied.index) return;
    assert(index === this.backend.applied.index + 1, "a replay must not skip an entry", index);
    if (entry.type !== EntryType.NORMAL) changeMembers(entry, this.machine);
    const request =
      entry.type === EntryType.NORMAL && entry.data.length > 0 ? decodeEntry(entry) : undefined;
    if (request === undefined) this.machine.advance(index, term);
    else this.machine.apply(index, term, request, false);
  }
}

/** A members table that entries can change. `Machine` implements it. */
export interface MemberRows {
  members(): readonly MemberRecord[];
  putMember(member: MemberRecord): void;
  removeMember(id: bigint): void;
}

/** The request in an entry; undefined if it has none or it cannot be decoded. */
export function requestOf(entry: Entry): RaftRequest | undefined {
  if (entry.type !== EntryType.NORMAL || entry.data.length === 0) return undefined;
  return unlessMalformed(() => decodeRaftRequest(entry.data));
}

/**
 * Applies a configuration change to the members table. Also applies changes that the cluster
 * rejected, so the result is good enough to name members, but not to count votes.
 */
export function changeMembers(entry: Entry, rows: MemberRows): void {
  if (entry.type !== EntryType.CONF_CHANGE) return;
  const change = unlessMalformed(() => decodeConfChange(entry.data));
  if (change === undefined) return;
  const { type, nodeId } = change;
  const present = rows.members().find(({ id }) => id === nodeId);
  if (type === ConfChangeType.REMOVE_NODE) {
    if (present !== undefined) rows.removeMember(nodeId);
    return;
  }
  const record = recordOf(change);
  if (record === undefined) return;
  const isLearner = type === ConfChangeType.ADD_LEARNER;
  if (present === undefined) rows.putMember({ ...record, isLearner });
  else if (type === ConfChangeType.ADD_NODE) rows.putMember({ ...present, isLearner });
  else if (type === ConfChangeType.UPDATE_NODE) {
    rows.putMember({ ...present, peerUrls: record.peerUrls });
  }
}

function recordOf({ context, nodeId }: ConfChange): MemberRecord | undefined {
  const record = decodeMemberRecord(context.toString("utf8"));
  return record?.id === nodeId ? record : undefined;
}
