/**
 * The v2 tree as rows of the table `cluster`, under keys that start with "v2/". There they are
 * checksummed, digested and carried in snapshots and backups like every other row, and etcd and
 * older versions of Holdfast ignore them.
 *
 *     "v2/index"                    -> the store's index
 *     "v2/node" createdIndex depth  -> parent's createdIndex, modifiedIndex, expiry, name, value
 *
 * A path can be longer than a row's key may be, so a node is known by (createdIndex, depth): one
 * write creates at most one node on each level. In that order, parents come before their children.
 */
import { type Backend, type ReadView, type Row, scanAll } from "#backend";
import { ByteReader, ByteWriter, type Key } from "#base";
import type { V2Node } from "./types.ts";

const PREFIX = Buffer.from("v2/");
const INDEX_KEY = Buffer.from("v2/index");
const NODE_PREFIX = Buffer.from("v2/node");
const NODES_END = Buffer.from("v2/nodf");

export type RowSource = Pick<ReadView, "get" | "scan">;

export interface NodeRow extends Omit<V2Node, "key"> {
  readonly name: Key;
  readonly parentCreatedIndex: number;
}

const writer = new ByteWriter();

/** Whether a row of the table `cluster` is v2 data. */
export function isV2Row(key: Buffer): boolean {
  return key.subarray(0, PREFIX.length).equals(PREFIX);
}

/** Reads the v2 store's index. Undefined if no v2 entry was ever applied. */
export function readIndex(rows: RowSource): number | undefined {
  const row = rows.get("cluster", INDEX_KEY);
  return row === undefined ? undefined : new ByteReader(row).uint();
}

export function writeIndex(backend: Backend, index: number): void {
  writer.reset();
  writer.uint(index);
  backend.put("cluster", INDEX_KEY, writer.view());
}

export function writeNode(backend: Backend, node: V2Node, name: Key, parent: V2Node): void {
  writer.reset();
  writer.uint(parent.createdIndex);
  writer.uint(node.modifiedIndex);
  writer.int(node.expiresAtMs);
  writer.latin1(name);
  if (node.value !== undefined) writer.latin1(node.value);
  backend.put("cluster", keyOf(node), writer.view());
}

export function deleteNode(backend: Backend, node: V2Node): void {
  backend.delete("cluster", keyOf(node));
}

function keyOf({ createdIndex, depth }: V2Node): Buffer {
  const key = Buffer.allocUnsafe(NODE_PREFIX.length + 12);
  key.set(NODE_PREFIX);
  const low = key.writeUInt32BE(Math.floor(createdIndex / 2 ** 32), NODE_PREFIX.length);
  key.writeUInt32BE(depth, key.writeUInt32BE(createdIndex >>> 0, low));
  return key;
}

/** Reads all stored nodes, parents before their children. Throws MalformedError. */
export function* readNodes(rows: RowSource): Generator<NodeRow> {
  for (const row of scanAll(rows, "cluster", NODE_PREFIX, NODES_END)) yield decodeNode(row);
}

function decodeNode(row: Row): NodeRow {
  const key = new ByteReader(row.key, NODE_PREFIX.length);
  const reader = new ByteReader(row.value);
  return {
    createdIndex: Number(key.fixed64Be()),
    depth: key.fixed32Be(),
    parentCreatedIndex: reader.uint(),
    modifiedIndex: reader.uint(),
    expiresAtMs: reader.int(),
    name: reader.latin1(),
    value: reader.pos < reader.end ? reader.latin1() : undefined,
  };
}
