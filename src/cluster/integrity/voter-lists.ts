/**
 * The lists of voters that a member's log shows. Members exchange them in handshakes, because
 * writes may have been committed under a list that a restarted member has not seen or has lost.
 */
import { decodeChange } from "#raft";
import { array, count, hexId, object, parseAs } from "#schema";
import { ConfChangeType, type Entry } from "#wire";

/** All voters as of a log index. */
export interface VoterList {
  readonly index: number;
  readonly voters: readonly bigint[];
}

const ENCODED = array(object({ index: count, voters: array(hexId) }));

/** Returns the `applied` list, and one more for each of the `unapplied` entries that changes it. */
export function voterListsOf(applied: VoterList, unapplied: readonly Entry[]): VoterList[] {
  const lists = [applied];
  const voters = new Set(applied.voters);
  for (const entry of unapplied) {
    const before = [...voters].join();
    for (const { type, nodeId } of decodeChange(entry)?.changes ?? []) {
      if (type === ConfChangeType.ADD_NODE) voters.add(nodeId);
      else if (type === ConfChangeType.REMOVE_NODE) voters.delete(nodeId);
    }
    if ([...voters].join() !== before) lists.push({ index: entry.index, voters: [...voters] });
  }
  return lists;
}

export function encodeVoterLists(lists: readonly VoterList[]): Buffer {
  const hex = (_key: string, value: unknown): unknown =>
    typeof value === "bigint" ? value.toString(16) : value;
  return Buffer.from(JSON.stringify(lists, hex));
}

/** Returns no list if the bytes hold none. */
export function decodeVoterLists(bytes: Buffer): VoterList[] {
  return (parseAs(ENCODED, bytes.toString()) ?? []).map(({ index, voters }) => ({
    index,
    voters: voters.map((id) => BigInt(`0x${id}`)),
  }));
}
