/**
 * Membership as etcd 3.4 and 3.5 recover it: from the v2 store of a snapshot and the WAL entries
 * after it. Their bbolt file has a copy, but it can be stale (a promoted learner, a removed member)
 * or ahead of the file's consistent index.
 */
import { sharesUrl } from "#base";
import { decodeMemberRecord, type MemberRecord } from "#apply";
import type { EtcdLog } from "#wal";
import { ConfChangeType, decodeConfChange, type Entry, EntryType } from "#wire";
import { requestOf } from "../replay.ts";
import type { Membership } from "./v2-store.ts";

/**
 * Returns the membership after applying `entries` to `start`. Whether etcd admitted a learner
 * depends on a flag that the WAL does not record, so it is looked up in `copy`, the membership in
 * the bbolt file.
 */
export function replayMembership(
  start: Membership,
  entries: readonly Entry[],
  copy: Membership,
): Membership {
  const members = new Map(start.members.map((member) => [member.id, member]));
  const removed = new Set(start.removed);
  const admitted = new Set([...copy.members.map(({ id }) => id), ...copy.removed]);
  let { version } = start;
  for (const entry of entries) {
    if (entry.type === EntryType.CONF_CHANGE) change({ members, removed, admitted }, entry);
    const operation = requestOf(entry)?.operation;
    if (operation?.kind === "clusterVersionSet") version = operation.version;
    if (operation?.kind !== "memberAttributesSet") continue;
    const member = members.get(operation.memberId);
    if (member !== undefined) members.set(member.id, { ...member, ...operation.attributes });
  }
  return { members: [...members.values()], removed: [...removed], version };
}

/**
 * Returns the IDs in `membership` that Raft does not know: the newest snapshot up to `index` lacks
 * them, and no configuration change after it names them. An upgrade from etcd 3.5 can leave such
 * members in the bbolt file. The result is empty if the WAL does not show the configuration.
 */
export function unknownToRaft({ members }: Membership, log: EtcdLog, index: number): bigint[] {
  const snapshot = log.snapshots.findLast((record) => record.index <= index);
  if (snapshot === undefined || log.firstIndex > snapshot.index + 1) return [];
  const { voters = [], learners = [] } = snapshot.confState ?? {};
  if (snapshot.index > 0 && voters.length === 0) return [];
  const changed = log.entries
    .filter((entry) => entry.type === EntryType.CONF_CHANGE && entry.index > snapshot.index)
    .map(({ data }) => decodeConfChange(data).nodeId);
  const known = new Set([...voters, ...learners, ...changed]);
  return members.map(({ id }) => id).filter((id) => !known.has(id));
}

interface Tables {
  readonly members: Map<bigint, MemberRecord>;
  readonly removed: Set<bigint>;
  readonly admitted: ReadonlySet<bigint>;
}

/** Applies a configuration change unless etcd rejected it. The WAL holds rejected changes too. */
function change({ members, removed, admitted }: Tables, entry: Entry): void {
  const { type, nodeId: id, context } = decodeConfChange(entry.data);
  const present = members.get(id);
  if (removed.has(id)) return;
  if (type === ConfChangeType.REMOVE_NODE) {
    if (members.delete(id)) removed.add(id);
    return;
  }
  const text = context.toString();
  const record = decodeMemberRecord(text);
  if (record === undefined) return;
  if (/"isPromote":\s*true/.test(text)) {
    if (present !== undefined) members.set(id, { ...present, isLearner: false });
    return;
  }
  const taken = [...members.values()].flatMap((other) => (other.id === id ? [] : other.peerUrls));
  if (sharesUrl(record.peerUrls, taken)) return;
  if (type === ConfChangeType.UPDATE_NODE) {
    if (present !== undefined) members.set(id, { ...present, peerUrls: record.peerUrls });
    return;
  }
  const isLearner = type === ConfChangeType.ADD_LEARNER;
  if (present !== undefined || (isLearner && !admitted.has(id))) return;
  members.set(id, { ...record, id, isLearner });
}
