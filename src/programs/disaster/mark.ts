/**
 * The marker that a recovery writes to the new store's `local` table. It records the old cluster
 * and where its data is kept. Until the next entry is applied, it shows that recovery is done, so
 * that running the command again does not recover a second time.
 */
import { decodeMemberRecord, encodeMemberRecord, type MemberRecord } from "#apply";
import type { Backend } from "#backend";

const KEY = Buffer.from("disaster", "latin1");

export interface RecoveryMark {
  readonly before: {
    readonly memberId: bigint;
    readonly clusterId: bigint;
    /** The revision after replaying the whole log. */
    readonly revision: number;
    readonly keys: number;
    readonly members: readonly MemberRecord[];
    /** The IDs of the members that were replicas. */
    readonly replicas: readonly bigint[];
  };
  /** The directory that holds the data from before the recovery. */
  readonly keptDirectory: string;
  readonly keptWalDirectory: string | undefined;
}

/** Writes the recovery marker. It becomes durable with the caller's next commit. */
export function putMark(backend: Backend, mark: RecoveryMark): void {
  const { before } = mark;
  const row = {
    ...backend.applied,
    memberId: before.memberId.toString(16),
    clusterId: before.clusterId.toString(16),
    revision: before.revision,
    keys: before.keys,
    members: before.members.map(encodeMemberRecord),
    replicas: before.replicas.map((id) => id.toString(16)),
    keptDirectory: mark.keptDirectory,
    keptWalDirectory: mark.keptWalDirectory,
  };
  backend.put("local", KEY, Buffer.from(JSON.stringify(row)));
}

/**
 * Reads the recovery marker. Undefined if there is none, or if entries have been applied since it
 * was written.
 */
export function readMark(backend: Backend): RecoveryMark | undefined {
  const text = backend.get("local", KEY)?.toString();
  if (text === undefined) return undefined;
  const row = JSON.parse(text) as Row;
  if (row.index !== backend.applied.index || row.term !== backend.applied.term) return undefined;
  return {
    before: {
      memberId: BigInt(`0x${row.memberId}`),
      clusterId: BigInt(`0x${row.clusterId}`),
      revision: row.revision,
      keys: row.keys,
      members: row.members.flatMap((member) => decodeMemberRecord(member) ?? []),
      replicas: (row.replicas ?? []).map((id) => BigInt(`0x${id}`)),
    },
    keptDirectory: row.keptDirectory,
    keptWalDirectory: row.keptWalDirectory,
  };
}

interface Row {
  readonly index: number;
  readonly term: number;
  readonly memberId: string;
  readonly clusterId: string;
  readonly revision: number;
  readonly keys: number;
  readonly members: readonly string[];
  /** The IDs of the members that were replicas. A stored mark may lack them. */
  readonly replicas?: readonly string[];
  readonly keptDirectory: string;
  readonly keptWalDirectory?: string;
}
