/**
 * Replicated records: small texts that travel in extra fields of a member attributes entry, and are
 * stored as one row each of the table `cluster`. etcd, and releases that predate a record, skip its
 * field, so adding a record needs no feature negotiation. Because those members do not store the
 * row, the state digest must leave records out, or a mixed cluster would appear to diverge.
 */
import { parseJsonObject } from "#base";

export interface ReplicatedRecord {
  /** The record's field number in ClusterMemberAttrSetRequest. */
  readonly field: number;
  readonly key: Buffer;
  /**
   * Computes the record's new text from the text in a log entry (`sent`) and the stored text.
   * Returns undefined to leave the stored text unchanged.
   */
  readonly write: (sent: string, stored: string | undefined) => string | undefined;
  /** Whether the record is kept when a cluster is restored from a snapshot. */
  readonly isRestored: boolean;
}

/** How many cluster tokens are kept. Beyond that, the least recently published is dropped. */
const TOKENS_MAX = 16;

/**
 * All replicated records, in the order of their field numbers. 111 is the entry's `waived`. Do not
 * reuse 112 or the key "joinFlags", which logs and stores of earlier releases contain.
 */
export const RECORDS = {
  /** The JSON that `holdfast agent` processes share. A restore keeps only a part of it. */
  fleet: { field: 101, key: Buffer.from("fleet"), write: replace, isRestored: true },
  /** The leader's JSON record of the members' releases and of the features in use. */
  features: { field: 102, key: Buffer.from("features"), write: replace, isRestored: false },
  /** The JSON record of leader priorities. */
  priorities: { field: 103, key: Buffer.from("priorities"), write: keepNewer, isRestored: false },
  /**
   * The IDs of the members' --initial-cluster-token values. Each log entry carries one ID, and the
   * stored row is a comma-separated list of them.
   */
  tokenId: { field: 110, key: Buffer.from("tokens"), write: addToken, isRestored: false },
} satisfies Record<string, ReplicatedRecord>;

export type RecordName = keyof typeof RECORDS;
export const RECORD_NAMES = Object.keys(RECORDS) as readonly RecordName[];

function replace(sent: string): string {
  return sent;
}

/** Accepts only a higher revision, so that a writer with a stale copy cannot overwrite the row. */
function keepNewer(sent: string, stored: string | undefined): string | undefined {
  return revisionOfRecord(sent) > revisionOfRecord(stored) ? sent : undefined;
}

/** The `revision` of a JSON record; 0 if there is no record, or if it has no valid revision. */
export function revisionOfRecord(record: string | undefined): number {
  const revision = record === undefined ? 0 : parseJsonObject(record)?.["revision"];
  return Number.isSafeInteger(revision) ? (revision as number) : 0;
}

function addToken(sent: string, stored: string | undefined): string | undefined {
  const known = stored?.split(",") ?? [];
  if (!/^[0-9a-f]{1,16}$/.test(sent) || known.at(-1) === sent) return undefined;
  return [...known.filter((id) => id !== sent), sent].slice(-TOKENS_MAX).join(",");
}
