/**
 * Codec for mvccpb.KeyValue. The encoding matches Go's byte for byte: fields are in numeric order,
 * and zero values are left out. HashKV hashes the stored bytes (MA-06), so any other encoding would
 * give a different hash from etcd's.
 */
import { ByteReader, type ByteWriter, type Key, sizeOfBytes, sizeOfUint } from "#base";
import {
  EMPTY,
  fieldBig,
  fieldBytes,
  fieldInt,
  fieldLatin1,
  sizeFieldBig,
  sizeFieldInt,
} from "./fields.ts";
import { marshal, marshalBorrowed } from "./marshal.ts";
import type { EncodedKeyValue, KeyValue } from "./messages.ts";

export function encodeKeyValue(writer: ByteWriter, kv: KeyValue): void {
  fieldLatin1(writer, 10, kv.key); // Field 1
  fieldInt(writer, 16, kv.createRevision); // Field 2
  fieldInt(writer, 24, kv.modRevision); // Field 3
  fieldInt(writer, 32, kv.version); // Field 4
  fieldBytes(writer, 42, kv.value); // Field 5
  fieldBig(writer, 48, kv.lease); // Field 6
}

/** Encodes a key-value as it is stored. The caller owns the result. */
export function marshalKeyValue(kv: KeyValue): EncodedKeyValue {
  return marshal(encodeKeyValue, kv);
}

/** Like `marshalKeyValue`, without a copy. Valid only until the next message is encoded. */
export function borrowKeyValue(kv: KeyValue): EncodedKeyValue {
  return marshalBorrowed(encodeKeyValue, kv);
}

/**
 * Computes the length of the value in an encoded key-value, from the total encoded size
 * (`recordBytes`) and the other fields.
 */
export function valueBytesOf(recordBytes: number, kv: Omit<KeyValue, "value">): number {
  // Subtract the other fields and the value's tag. That leaves the value and its length prefix.
  const rest = recordBytes - sizeKeyOnlyPair(kv.key.length, kv, kv.lease) - 1;
  if (rest <= 0) return 0;
  const atLeast = rest - sizeOfUint(rest);
  return sizeOfBytes(atLeast) === rest ? atLeast : atLeast + 1;
}

/** The encoded size of a key-value without a value, whose key has `keyBytes` bytes. */
export function sizeKeyOnlyPair(
  keyBytes: number,
  kv: Pick<KeyValue, "createRevision" | "modRevision" | "version">,
  lease: bigint,
): number {
  const numbers =
    sizeFieldInt(kv.createRevision) + sizeFieldInt(kv.modRevision) + sizeFieldInt(kv.version);
  return (keyBytes === 0 ? 0 : 1 + sizeOfBytes(keyBytes)) + numbers + sizeFieldBig(lease);
}

export function decodeKeyValue(bytes: Buffer, lo = 0, hi = bytes.length): KeyValue {
  return readKeyValue(new ByteReader(bytes, lo, hi), "", readLatin1);
}

const readLatin1 = (reader: ByteReader): Key => reader.latin1();

/** Reads a key-value up to the reader's end, with its key in the form that `readKey` gives it. */
export function readKeyValue<K>(
  reader: ByteReader,
  noKey: K,
  readKey: (reader: ByteReader) => K,
): Omit<KeyValue, "key"> & { key: K } {
  const kv = {
    key: noKey,
    createRevision: 0,
    modRevision: 0,
    version: 0,
    value: EMPTY,
    lease: 0n,
  };
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    switch (tag) {
      case 10: // Field 1: key
        kv.key = readKey(reader);
        break;
      case 16: // Field 2: create_revision
        kv.createRevision = reader.int();
        break;
      case 24: // Field 3: mod_revision
        kv.modRevision = reader.int();
        break;
      case 32: // Field 4: version
        kv.version = reader.int();
        break;
      case 42: // Field 5: value
        kv.value = reader.bytes();
        break;
      case 48: // Field 6: lease
        kv.lease = reader.bigInt();
        break;
      default:
        reader.skip(tag);
    }
  }
  return kv;
}

/* Accessors that decode one field of an encoded key-value. They throw MalformedError. */

export function keyValueKey(kv: EncodedKeyValue): Key {
  const reader = new ByteReader(kv);
  let key = "";
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 10) key = reader.latin1();
    else reader.skip(tag);
  }
  return key;
}

/** The value of an encoded key-value, as a view into `kv`. */
export function keyValueValue(kv: EncodedKeyValue): Buffer {
  const reader = new ByteReader(kv);
  let value = EMPTY;
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 42) value = reader.bytes();
    else reader.skip(tag);
  }
  return value;
}

export function keyValueCreateRevision(kv: EncodedKeyValue): number {
  return intOf(kv, 16);
}

export function keyValueModRevision(kv: EncodedKeyValue): number {
  return intOf(kv, 24);
}

export function keyValueVersion(kv: EncodedKeyValue): number {
  return intOf(kv, 32);
}

export function keyValueLease(kv: EncodedKeyValue): bigint {
  const reader = new ByteReader(kv);
  let lease = 0n;
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 48) lease = reader.bigInt();
    else reader.skip(tag);
  }
  return lease;
}

function intOf(kv: EncodedKeyValue, wanted: number): number {
  const reader = new ByteReader(kv);
  let value = 0;
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === wanted) value = reader.int();
    else reader.skip(tag);
  }
  return value;
}
