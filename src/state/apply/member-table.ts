/**
 * Stores the cluster's membership. Table `members` maps a member ID in hex to the member's JSON
 * record, and table `members_removed` lists the IDs of removed members. The ID in the JSON is an
 * unquoted number up to 2^64 - 1, which JSON.parse would round (DV-10).
 */
import { parseJsonObject, stringsOf } from "#base";
import { type Backend, CLUSTER_FORCED_OUT, scanAll } from "#backend";
import { type ConfState, emptyConfState } from "#wire";
import { encodeConfStateRow, META_CONF_STATE } from "./conf-state.ts";
import type { MemberRecord } from "./types.ts";

const REMOVED = Buffer.from("removed");
/** How many forced removals are remembered. Beyond that, the oldest count as ordinary ones. */
const FORCED_OUT_MAX = 256;
/** Finds the numeric "id" field. It cannot match inside a JSON string, where quotes are escaped. */
const BARE_ID = /"id"\s*:\s*(\d+)/;

export function encodeMemberRecord(member: MemberRecord): string {
  const rest = JSON.stringify({
    peerURLs: member.peerUrls,
    ...(member.isLearner ? { isLearner: true } : {}),
    ...(member.name === "" ? {} : { name: member.name }),
    ...(member.clientUrls.length === 0 ? {} : { clientURLs: member.clientUrls }),
  });
  return `{"id":${member.id},${rest.slice(1)}`;
}

/** Parses a member's JSON row. Returns undefined if the text is not a member record. */
export function decodeMemberRecord(text: string): MemberRecord | undefined {
  const id = BARE_ID.exec(text)?.[1];
  if (id === undefined) return undefined;
  const row = parseJsonObject(text);
  if (row === undefined) return undefined;
  return {
    id: BigInt.asUintN(64, BigInt(id)),
    peerUrls: stringsOf(row["peerURLs"]),
    isLearner: row["isLearner"] === true,
    name: typeof row["name"] === "string" ? row["name"] : "",
    clientUrls: stringsOf(row["clientURLs"]),
  };
}

export function confStateOf({ members }: { members: readonly MemberRecord[] }): ConfState {
  const ids = (isLearner: boolean): bigint[] =>
    members
      .filter((member) => member.isLearner === isLearner)
      .map(({ id }) => id)
      .sort((a, b) => (a < b ? -1 : 1));
  return { ...emptyConfState(), voters: ids(false), learners: ids(true) };
}

/** Writes the members and the Raft configuration into an offline store that has no members. */
export function writeMembership(
  backend: Backend,
  members: readonly MemberRecord[],
  removed: readonly bigint[] = [],
): void {
  const table = new MemberTable(backend);
  for (const id of removed) table.remove(id);
  for (const member of members) table.put(member);
  backend.put("meta", META_CONF_STATE, encodeConfStateRow(confStateOf({ members })));
}

/**
 * Reads and writes the membership tables, and is their only writer. The tables are cached in
 * memory, because `isRemoved` is called for every peer message.
 */
export class MemberTable {
  readonly #backend: Backend;
  readonly #members = new Map<bigint, MemberRecord>();
  readonly #removed = new Set<bigint>();
  /** The members sorted by ID, cached until the next change. */
  #list: readonly MemberRecord[] | undefined;

  constructor(backend: Backend) {
    this.#backend = backend;
    for (const row of scanAll(backend, "members")) {
      const member = decodeMemberRecord(row.value.toString());
      if (member !== undefined) this.#members.set(member.id, member);
    }
    for (const row of scanAll(backend, "members_removed")) {
      const id = idOf(row.key);
      if (id !== undefined) this.#removed.add(id);
    }
  }

  get(id: bigint): MemberRecord | undefined {
    return this.#members.get(id);
  }

  list(): readonly MemberRecord[] {
    this.#list ??= [...this.#members.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
    return this.#list;
  }

  put(member: MemberRecord): void {
    this.#backend.put("members", rowKey(member.id), Buffer.from(encodeMemberRecord(member)));
    this.#members.set(member.id, member);
    this.#list = undefined;
  }

  /** `isForced` says that no quorum has agreed to the removal. */
  remove(id: bigint, isForced = false): void {
    if (isForced) {
      const ids = [...this.#forcedOut(), rowKey(id).toString()].slice(-FORCED_OUT_MAX);
      this.#backend.put("cluster", CLUSTER_FORCED_OUT, Buffer.from(ids.join(",")));
    }
    this.#backend.delete("members", rowKey(id));
    this.#backend.put("members_removed", rowKey(id), REMOVED);
    this.#members.delete(id);
    this.#removed.add(id);
    this.#list = undefined;
  }

  get removed(): ReadonlySet<bigint> {
    return this.#removed;
  }

  isRemoved(id: bigint): boolean {
    return this.#removed.has(id);
  }

  wasForcedOut(id: bigint): boolean {
    return this.#forcedOut().includes(rowKey(id).toString());
  }

  #forcedOut(): string[] {
    return this.#backend.get("cluster", CLUSTER_FORCED_OUT)?.toString().split(",") ?? [];
  }
}

function idOf(key: Buffer): bigint | undefined {
  const text = key.toString("latin1");
  return /^[0-9a-f]{1,16}$/.test(text) ? BigInt(`0x${text}`) : undefined;
}

/** A member's row key is its ID in lowercase hex without leading zeros (ID-04). */
function rowKey(id: bigint): Buffer {
  return Buffer.from(BigInt.asUintN(64, id).toString(16));
}
