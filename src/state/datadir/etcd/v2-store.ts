/**
 * etcd's v2 store as JSON, and the `.snap` files that hold it. Up to 3.5 it is the authority on
 * membership, and up to 3.6 etcd panics on a Raft snapshot without it.
 *
 * Paths: `/0/members/<id>/{raftAttributes,attributes}`, `/0/removed_members/<id>`, `/0/version`,
 * and the keys of the v2 API under `/1`.
 */
import { decodeMemberRecord, type MemberRecord } from "#apply";
import { type Backend, CLUSTER_VERSION } from "#backend";
import { ByteReader, type ByteWriter, crc32c, hex16, unlessMalformed } from "#base";
import { v2StoreAsEtcdJson } from "#v2store";
import { decodeSnapshot, encodeSnapshot, marshal, type Snapshot } from "#wire";
import { formatId } from "../ids.ts";

export interface Membership {
  readonly members: readonly MemberRecord[];
  readonly removed: readonly bigint[];
  /** The cluster version, such as "3.5.0". Undefined until the cluster has decided it. */
  readonly version: string | undefined;
}

interface V2Node {
  readonly Value?: string;
  readonly Children?: Readonly<Record<string, V2Node>> | null;
}

const CRC_TAG = 0x08;
const DATA_TAG = 0x12;

export function membershipIn(backend: Pick<Backend, "get" | "scan">): Membership {
  const rows = (table: "members" | "members_removed") =>
    backend.scan(table, Buffer.alloc(0), undefined, Number.POSITIVE_INFINITY);
  return {
    members: rows("members").flatMap(({ value }) => decodeMemberRecord(value.toString()) ?? []),
    removed: idsOf(rows("members_removed").map(({ key }) => key.toString())),
    version: backend.get("cluster", CLUSTER_VERSION)?.toString(),
  };
}

export function idsOf(names: readonly string[]): bigint[] {
  return names.filter((name) => /^[0-9a-f]{1,16}$/.test(name)).map((name) => BigInt(`0x${name}`));
}

/**
 * Encodes the membership as etcd's v2 store. With `keysFrom`, also includes the keys of the v2 API,
 * which etcd 3.6 and later refuse.
 */
export function encodeV2Store(
  { members, removed, version }: Membership,
  keysFrom?: Pick<Backend, "get" | "scan">,
): Buffer {
  const files = members.flatMap(filesOf);
  for (const id of removed) files.push([`/0/removed_members/${formatId(id)}`, ""]);
  if (version !== undefined) files.push(["/0/version", version]);
  return Buffer.from(v2StoreAsEtcdJson(keysFrom, files));
}

function filesOf({ id, peerUrls, isLearner, name, clientUrls }: MemberRecord): [string, string][] {
  const path = `/0/members/${formatId(id)}`;
  return [
    [`${path}/raftAttributes`, JSON.stringify({ peerURLs: peerUrls, isLearner })],
    [`${path}/attributes`, JSON.stringify({ name, clientURLs: clientUrls })],
  ];
}

/** Reads the membership from the JSON of a v2 store. Throws SyntaxError. */
export function decodeV2Store(data: Buffer): Membership & { readonly hasKeys: boolean } {
  const root = (JSON.parse(data.toString()) as { Root?: V2Node } | null)?.Root;
  const cluster = childrenOf(childrenOf(root)["0"]);
  const members = childrenOf(cluster["members"]);
  return {
    members: idsOf(Object.keys(members)).flatMap((id) => memberOf(id, members[formatId(id)]) ?? []),
    removed: idsOf(Object.keys(childrenOf(cluster["removed_members"]))),
    version: cluster["version"]?.Value,
    hasKeys: Object.keys(childrenOf(childrenOf(root)["1"])).length > 0,
  };
}

function childrenOf(node: V2Node | undefined): Readonly<Record<string, V2Node>> {
  return node?.Children ?? {};
}

function memberOf(id: bigint, node: V2Node | undefined): MemberRecord | undefined {
  const part = (name: string) => JSON.parse(childrenOf(node)[name]?.Value ?? "{}") as object;
  const record = decodeMemberRecord(
    JSON.stringify({ id: 0, ...part("raftAttributes"), ...part("attributes") }),
  );
  return record && { ...record, id };
}

export function snapFileName({ term, index }: { term: number; index: number }): string {
  return `${hex16(term)}-${hex16(index)}.snap`;
}

/** snappb.Snapshot: a raftpb.Snapshot with its CRC-32C. */
export function encodeSnapFile(snapshot: Snapshot): Buffer {
  const head = (writer: ByteWriter, data: Buffer): void => {
    writer.byte(CRC_TAG);
    writer.uint(crc32c(0, data) >>> 0);
    writer.byte(DATA_TAG);
    writer.uint(data.length);
  };
  const data = marshal(encodeSnapshot, snapshot);
  return Buffer.concat([marshal(head, data), data]);
}

/** Decodes a `.snap` file. Returns undefined for a damaged file, which etcd skips as well. */
export function decodeSnapFile(bytes: Buffer): Snapshot | undefined {
  const reader = new ByteReader(bytes, 0, bytes.length);
  let crc: number | undefined;
  let data: Buffer | undefined;
  return unlessMalformed(() => {
    while (reader.pos < reader.end) {
      const tag = reader.tag();
      if (tag === CRC_TAG) crc = reader.uint();
      else if (tag === DATA_TAG) data = reader.bytes();
      else reader.skip(tag);
    }
    return data !== undefined && crc32c(0, data) >>> 0 === crc ? decodeSnapshot(data) : undefined;
  });
}
