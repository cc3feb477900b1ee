/** Random requests for any gRPC method, built from its schema, with sizes at every limit. */
import { ByteWriter, type Prng } from "#base";
import { METHOD_SCHEMAS } from "#wire";
import { type JsonField, type MessageType, methodTypes } from "../../../src/api/gateway/schema.ts";

export const REQUEST_BYTES_MAX = 16 * 1024;
export const VALUES = ["left", "right"];
export const TXN = "/etcdserverpb.KV/Txn";

const KEYS = ["own/a", "own/b", "pub/a", "drop/a", "drop/a", "secret/a", "secret/b", "secret/c"];
const ENDS = ["\0", "own0", "pub0", "drop0", "secret0", "secret/b", "a"];
const LOCKS = ["own/lock", "pub", "secret", "drop"];
const NAMES = ["ann", "root", "left", "right", "n".repeat(1_025)];
/** Leases, revisions, versions and limits that exist, and those that do not. */
const NUMBERS = [-1n, 1n, 2n, 3n, 5n, 7n, 8n, 9n, 12n, 1_000_000n, 9_000_000_001n, 2n ** 63n - 1n];
/** Revisions that are compacted, retained or in the future. */
const REVISIONS = [1n, 2n, 3n, 6n, 1_000_000n];
/** Txn nesting depths around the default --max-txn-ops, and around the decoder's limit. */
const DEPTHS = [127, 128, 128, 129, 255, 256];
const WIDTHS = [127, 128, 129];
const MESSAGE_DEPTH_MAX = 6;
const REQUEST_OP = methodTypes(TXN).request.byName.get("success")!.message!;

export function randomRequest(prng: Prng, path: string): Buffer {
  const type = path in METHOD_SCHEMAS ? methodTypes(path).request : undefined;
  if (type === undefined || prng.below(40) === 0) return prng.bytes(prng.below(4));
  if (path === TXN && prng.below(3) === 0) return txnAtLimit(prng);
  return message(prng, type, 0);
}

function delimited(number: number, bytes: Buffer): Buffer {
  const writer = new ByteWriter(bytes.length + 8);
  writer.uint(number * 8 + 2);
  writer.bytes(bytes);
  return writer.take();
}

/** `inner` inside `levels` transactions, each the only success operation of the next. */
export function nestedTxn(levels: number, inner: Buffer = Buffer.alloc(0)): Buffer {
  let txn = inner;
  for (let level = 0; level < levels; level += 1) txn = delimited(2, delimited(4, txn));
  return txn;
}

/** A txn with one compare, and a branch whose nesting depth or operation count is near a limit. */
function txnAtLimit(prng: Prng): Buffer {
  const compare = Buffer.concat([
    Buffer.of(0x10, 3),
    delimited(3, Buffer.from(prng.pick(KEYS))),
    delimited(7, Buffer.from(prng.pick(VALUES))),
  ]);
  const operation = delimited(2, message(prng, REQUEST_OP, MESSAGE_DEPTH_MAX - 1));
  const branch =
    prng.below(3) === 0
      ? Buffer.concat(Array.from({ length: prng.pick(WIDTHS) }, () => operation))
      : nestedTxn(prng.pick(DEPTHS));
  return Buffer.concat([delimited(1, compare), branch]);
}

function message(prng: Prng, type: MessageType, depth: number): Buffer {
  const rows = [...type.byTag.values()];
  const oneofs = rows.filter(({ isOneof }) => isOneof);
  const chosen = oneofs.length === 0 ? undefined : prng.pick(oneofs);
  const countOf = (row: JsonField): number => {
    const { name, kind, isOneof, isRepeated } = row;
    if (kind === "message" && depth >= MESSAGE_DEPTH_MAX) return 0;
    if (isOneof) return Number(row === chosen);
    if (isRepeated) return prng.below(3);
    // Most requests should pass validation, so that they reach authorization and the store.
    const isNeeded = /^(key|name|leader|ID|TTL)$/.test(name);
    if (isNeeded) return Number(prng.below(30) > 0);
    return Number(prng.below(/^(prev_kv|keys|value|revision)$/.test(name) ? 2 : 6) === 0);
  };
  return Buffer.concat(
    rows.flatMap((row) => Array.from({ length: countOf(row) }, () => field(prng, row, depth))),
  );
}

function field(prng: Prng, row: JsonField, depth: number): Buffer {
  const { name, kind } = row;
  const number = row.tag >>> 3;
  if (row.message !== undefined) return delimited(number, message(prng, row.message, depth + 1));
  if (kind === "string") return delimited(number, Buffer.from(prng.pick(NAMES)));
  if (kind === "bytes") return delimited(number, Buffer.from(bytesFor(prng, name)));
  let value = prng.pick(name === "revision" ? REVISIONS : NUMBERS);
  if (kind === "bool") value = 1n;
  if (kind === "enum") value = BigInt(prng.below(row.values.length + 1));
  const bytes = [number * 8];
  for (let rest = BigInt.asUintN(64, value); ; rest >>= 7n) {
    bytes.push(Number(rest & 0x7fn) | (rest < 0x80n ? 0 : 0x80));
    if (rest < 0x80n) return Buffer.from(bytes);
  }
}

function bytesFor(prng: Prng, name: string): string {
  if (name === "key") return prng.pick(KEYS);
  if (name === "range_end") return prng.pick(ENDS);
  if (name === "name") return prng.pick(LOCKS);
  return prng.below(12) === 0 ? "v".repeat(REQUEST_BYTES_MAX - prng.below(80)) : prng.pick(VALUES);
}
