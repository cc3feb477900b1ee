/** Committed Raft logs as a tree, with the truth about their writes and their shipped lineages. */
import { type Lineage, LineageRecorder, type Permit, withDecision, writeLineage } from "#lineage";
import type { RaftOperation } from "#wire";
import { type FleetRecord, readRecord } from "../../../../src/cluster/fleet/record.ts";

export interface Seat {
  readonly id: string;
  readonly host: string;
  readonly isLearner: boolean;
}

type Entry =
  | { readonly kind: "write" | "housekeeping" }
  | { readonly kind: "choice" | "new-incarnation"; readonly waived: Permit["waived"] };

/** What the checks know. No decision of the product sees it. */
interface Truth {
  /** A bit for each write of a client, and for each decision of an operator. */
  readonly writes: number;
  /** The writes that an operator was shown, and discarded for this log. */
  readonly discarded: number;
  /** The incarnations that an operator has replaced with this one. */
  readonly replaced: readonly string[];
  /** The incarnations of the hosts that an operator was shown, and chose this log over. */
  readonly shown: readonly string[];
  /** Equal for all logs of what an operator takes for one cluster. */
  readonly family: string;
  /** The incarnation that its last restore began. */
  readonly restoredAs?: string;
}

/** Equal logs are one object. */
export interface Log extends Truth {
  readonly serial: number;
  readonly parent: Log | undefined;
  readonly entry: Entry;
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  readonly cluster: { readonly id: string; readonly incarnation: string };
  readonly record: FleetRecord;
  readonly seats: readonly Seat[];
  readonly removed: readonly string[];
}

export const REVISION_BUMP = 1_000;
const logs = new Map<string, Log>();
const recorders = new Map<string, LineageRecorder>();

export function cached<K, V>(
  cache: { get(key: K): V | undefined; set(key: K, value: V): unknown },
  key: K,
  make: () => V,
): V {
  let value = cache.get(key);
  if (value === undefined) cache.set(key, (value = make()));
  return value;
}

export function newCluster(id: string, incarnation: string, seats: readonly Seat[]): Log {
  return cached(logs, JSON.stringify([id, incarnation, seats]), () => ({
    ...{ serial: logs.size, parent: undefined, entry: { kind: "housekeeping" } },
    ...{ index: 1, term: 1, revision: 1, seats, removed: [] },
    ...{ writes: 0, discarded: 0, replaced: [], shown: [], family: incarnation },
    cluster: { id, incarnation },
    record: readRecord(undefined, incarnation),
  }));
}

export function append(parent: Log, changes: Partial<Log>): Log {
  return cached(logs, parent.serial + JSON.stringify(changes), () => ({
    ...parent,
    ...{ serial: logs.size, parent, index: parent.index + 1, entry: { kind: "housekeeping" } },
    ...changes,
  }));
}

export function writeTo({ writes, revision }: Log, bit: number): Partial<Log> {
  return { entry: { kind: "write" }, writes: writes | bit, revision: revision + 1 };
}

export function isOneCluster(a: Log, b: Log): boolean {
  return a.cluster.incarnation === b.cluster.incarnation;
}

export function isPrefix(start: Log, log: Log | undefined): boolean {
  return (
    log !== undefined && isOneCluster(start, log) && (start === log || isPrefix(start, log.parent))
  );
}

/** The restore or recovery with which the cluster of `log` began. */
export function firstOwnEntry(log: Log | undefined): Log | undefined {
  return log === undefined || log.entry.kind === "new-incarnation"
    ? log
    : firstOwnEntry(log.parent);
}

export function holds(holder: Log, other: Log): boolean {
  return (other.writes & ~holder.writes) === 0;
}

/** Whether each write of `other` is in `holder`, or was discarded for it by an operator. */
export function covers(holder: Log, other: Log): boolean {
  return (other.writes & ~holder.writes & ~holder.discarded) === 0;
}

/** The lineage of a store that was upgraded when it had applied `upgradedAt`, if ever. */
export function lineageOf(log: Log, upgradedAt?: Log): Lineage {
  return recorderOf(log, upgradedAt).current;
}

function recorderOf(log: Log, upgradedAt: Log | undefined): LineageRecorder {
  return cached(recorders, `${log.serial} ${upgradedAt?.serial}`, () => {
    const { parent, entry, index, term, revision, serial } = log;
    const rows = new Map<string, Buffer>();
    const open = (applied: { index: number; term: number }): LineageRecorder =>
      LineageRecorder.open({ applied, get: (_, key) => rows.get(String(key)) }, revision);
    if (log === upgradedAt) return open(log);
    if (parent === undefined) return open({ index: 0, term: 0 });
    const recorder = recorderOf(parent, upgradedAt).copy();
    if (entry.kind === "new-incarnation") {
      const decision = { seed: String(serial), index, waived: entry.waived };
      const lineage = withDecision({ ...recorder.current, revision }, decision);
      writeLineage({ put: (_, key, row) => void rows.set(String(key), row) }, lineage, log);
      return open(log);
    }
    const operation = operationOf(entry);
    const header = { memberPrefix: 0, sequence: serial, username: "", authRevision: 0 };
    recorder.record(index, term, operation && { header, operation }, revision);
    return recorder;
  });
}

function operationOf(entry: Entry): RaftOperation | undefined {
  if (entry.kind === "write") return { kind: "leaseGrant", request: { id: 1n, ttl: 1 } };
  if (entry.kind !== "choice") return undefined;
  const waived = JSON.stringify(entry.waived);
  return { kind: "memberAttributesSet", memberId: 1n, name: "", clientUrls: [], waived };
}
