/**
 * The requests of each case. A request is encoded once, when the run is prepared; sending it
 * patches a key of 8 bytes into the one buffer, which the channel copies. Only compare-and-put,
 * whose revisions change, encodes each time.
 */
import { ByteWriter, type Prng } from "#base";
import {
  CompareResult,
  CompareTarget,
  decodeKeyValue,
  decodePutResponse,
  decodeRangeResponse,
  decodeTxnResponse,
  emptyPutRequest,
  emptyRangeRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  marshal,
  type TxnRequest,
} from "#wire";
import { LARGE_RANGE_KEYS, type OperationName, PAGE_KEYS, VALUE_BYTES } from "../cases.ts";
import { KV_PUT, KV_RANGE, KV_RANGE_STREAM, KV_TXN } from "./channel.ts";
import { KEY_BYTES, orderedKey, writeOrderedKey, writeUint32 } from "./keys.ts";
import { decodeRangeStreamResponse } from "../../test/support/fixtures/wire-decoders.ts";

export interface Operation {
  /** The gRPC path of the request that `prepare` built last. */
  path: string;
  message: Uint8Array;
  /** Makes the next request of a client. */
  prepare(client: number): void;
  /** Whether the response is the expected one, if the message in `bytes[lo, hi)` is its last. */
  accepts(client: number, bytes: Buffer, lo: number, hi: number): boolean;
}

/** A dummy key, used to find the key's offset in an encoded request. */
const PLACEHOLDER = "\u00f1\u00f2\u00f3\u00f4\u00f5\u00f6\u00f7\u00f8";

export function makeOperation(
  name: Exclude<OperationName, "lease-keepalive">,
  prng: Prng,
  preloadKeys: number,
  clients: number,
  valueBytes = VALUE_BYTES,
): Operation {
  switch (name) {
    case "put":
      return new Put(prng, 0, valueBytes);
    case "update":
      return new Put(prng, preloadKeys, valueBytes);
    case "range":
      return new PointRange(prng, preloadKeys, false);
    case "serializable-range":
      return new PointRange(prng, preloadKeys, true);
    case "range-1000-keys":
      return new LargeRange(prng, preloadKeys);
    case "page":
      return new Page(prng, preloadKeys, valueBytes);
    case "range-stream":
      return new StreamedList(preloadKeys, valueBytes);
    case "mixed":
      return new Mixed(prng, preloadKeys);
    case "compare-and-put":
      return new CompareAndPut(prng, clients);
  }
}

/** Puts a random 64-bit key, or overwrites one of the `keys` preloaded keys. */
class Put implements Operation {
  readonly path = KV_PUT;
  readonly message: Buffer;
  readonly #keyOffset: number;
  readonly #prng: Prng;
  readonly #keys: number;

  constructor(prng: Prng, keys: number, valueBytes: number) {
    const value = prng.bytes(valueBytes);
    const request = { ...emptyPutRequest(), key: PLACEHOLDER, value };
    this.message = marshal(encodePutRequest, request);
    this.#keyOffset = this.message.indexOf(PLACEHOLDER, 0, "latin1");
    this.#prng = prng;
    this.#keys = keys;
  }

  prepare(): void {
    if (this.#keys > 0) {
      writeOrderedKey(this.message, this.#keyOffset, this.#prng.below(this.#keys));
      return;
    }
    writeUint32(this.message, this.#keyOffset, this.#prng.uint32());
    writeUint32(this.message, this.#keyOffset + 4, this.#prng.uint32());
  }

  accepts(_client: number, bytes: Buffer, lo: number, hi: number): boolean {
    return decodePutResponse(bytes, lo, hi).revision > 1;
  }
}

class PointRange implements Operation {
  readonly path = KV_RANGE;
  readonly message: Buffer;
  readonly #keyOffset: number;
  readonly #prng: Prng;
  readonly #keys: number;

  constructor(prng: Prng, keys: number, serializable: boolean) {
    const request = { ...emptyRangeRequest(), key: PLACEHOLDER, serializable };
    this.message = marshal(encodeRangeRequest, request);
    this.#keyOffset = this.message.indexOf(PLACEHOLDER, 0, "latin1");
    this.#prng = prng;
    this.#keys = keys;
  }

  prepare(): void {
    writeOrderedKey(this.message, this.#keyOffset, this.#prng.below(this.#keys));
  }

  accepts(_client: number, _bytes: Buffer, lo: number, hi: number): boolean {
    return hi - lo > VALUE_BYTES;
  }
}

class LargeRange implements Operation {
  readonly path = KV_RANGE;
  readonly message: Buffer;
  readonly #keyOffset: number;
  readonly #endOffset: number;
  readonly #prng: Prng;
  readonly #starts: number;

  constructor(prng: Prng, keys: number) {
    const request = { ...emptyRangeRequest(), key: PLACEHOLDER, rangeEnd: PLACEHOLDER };
    this.message = marshal(encodeRangeRequest, request);
    this.#keyOffset = this.message.indexOf(PLACEHOLDER, 0, "latin1");
    this.#endOffset = this.message.indexOf(PLACEHOLDER, this.#keyOffset + KEY_BYTES, "latin1");
    this.#prng = prng;
    this.#starts = keys - LARGE_RANGE_KEYS;
  }

  prepare(): void {
    const first = this.#prng.below(this.#starts);
    writeOrderedKey(this.message, this.#keyOffset, first);
    writeOrderedKey(this.message, this.#endOffset, first + LARGE_RANGE_KEYS);
  }

  accepts(_client: number, _bytes: Buffer, lo: number, hi: number): boolean {
    return hi - lo > LARGE_RANGE_KEYS * VALUE_BYTES;
  }
}

/** Reads one page of a list: a Range with a limit, from a random preloaded key onward. */
class Page implements Operation {
  readonly path = KV_RANGE;
  readonly message: Buffer;
  readonly #keyOffset: number;
  readonly #prng: Prng;
  readonly #keys: number;
  readonly #valueBytes: number;
  /** For each client, the sequence number of the key at which its last page request started. */
  readonly #firsts: number[] = [];

  constructor(prng: Prng, keys: number, valueBytes: number) {
    const range = { key: PLACEHOLDER, rangeEnd: orderedKey(keys), limit: PAGE_KEYS };
    this.message = marshal(encodeRangeRequest, { ...emptyRangeRequest(), ...range });
    this.#keyOffset = this.message.indexOf(PLACEHOLDER, 0, "latin1");
    this.#prng = prng;
    this.#keys = keys;
    this.#valueBytes = valueBytes;
  }

  prepare(client: number): void {
    const first = this.#prng.below(this.#keys - PAGE_KEYS);
    this.#firsts[client] = first;
    writeOrderedKey(this.message, this.#keyOffset, first);
  }

  accepts(client: number, bytes: Buffer, lo: number, hi: number): boolean {
    const first = this.#firsts[client] as number;
    const { kvs, more, count } = decodeRangeResponse(bytes, lo, hi);
    if (kvs.length !== PAGE_KEYS || !more || count !== this.#keys - first) return false;
    return [0, PAGE_KEYS - 1].every((position) => {
      const { key, value } = decodeKeyValue(kvs[position] as Buffer);
      return key === orderedKey(first + position) && value.length === this.#valueBytes;
    });
  }
}

/** Lists all preloaded keys with one RangeStream. */
class StreamedList implements Operation {
  readonly path = KV_RANGE_STREAM;
  readonly message: Buffer;
  readonly #keys: number;
  readonly #valueBytes: number;
  /** For each client, the keys that it has received; NaN after an unexpected message. */
  readonly #received: number[] = [];

  constructor(keys: number, valueBytes: number) {
    const range = { key: orderedKey(0), rangeEnd: orderedKey(keys) };
    this.message = marshal(encodeRangeRequest, { ...emptyRangeRequest(), ...range });
    this.#keys = keys;
    this.#valueBytes = valueBytes;
  }

  prepare(client: number): void {
    this.#received[client] = 0;
  }

  accepts(client: number, bytes: Buffer, lo: number, hi: number): boolean {
    const { kvs, more, count } = decodeRangeStreamResponse(bytes, lo, hi);
    let received = (this.#received[client] as number) + kvs.length;
    if (kvs.length > 0 && !Number.isNaN(received)) {
      const { key, value } = decodeKeyValue(kvs.at(-1) as Buffer);
      if (key !== orderedKey(received - 1) || value.length !== this.#valueBytes) received = NaN;
    }
    this.#received[client] = received;
    return received === this.#keys && count === this.#keys && !more;
  }
}

class Mixed implements Operation {
  path = KV_RANGE;
  message: Uint8Array;
  readonly #put: Put;
  readonly #range: PointRange;
  readonly #prng: Prng;

  constructor(prng: Prng, keys: number) {
    this.#put = new Put(prng, keys, VALUE_BYTES);
    this.#range = new PointRange(prng, keys, false);
    this.#prng = prng;
    this.message = this.#range.message;
  }

  prepare(): void {
    const operation = this.#prng.chance(0.1) ? this.#put : this.#range;
    operation.prepare();
    this.path = operation.path;
    this.message = operation.message;
  }

  accepts(_client: number, _bytes: Buffer, lo: number, hi: number): boolean {
    return hi - lo > 0;
  }
}

/** Each client owns a key and puts it if it still has the revision of the client's last put. */
class CompareAndPut implements Operation {
  readonly path = KV_TXN;
  message: Uint8Array;
  readonly #writer = new ByteWriter();
  readonly #requests: { txn: TxnRequest; operand: { value: number } }[] = [];

  constructor(prng: Prng, clients: number) {
    const value = prng.bytes(VALUE_BYTES);
    for (let client = 0; client < clients; client += 1) {
      const key = orderedKey(client);
      const operand = { kind: "modRevision" as const, value: 0 };
      const result = CompareResult.EQUAL;
      const compare = { result, target: CompareTarget.MOD, key, rangeEnd: "", operand };
      const put = { ...emptyPutRequest(), key, value };
      const txn = { compare: [compare], success: [{ kind: "put" as const, put }], failure: [] };
      this.#requests.push({ txn, operand });
    }
    this.message = Buffer.alloc(0);
  }

  prepare(client: number): void {
    const request = this.#requests[client];
    if (request === undefined) throw new RangeError(`no client ${client}`);
    this.#writer.reset();
    encodeTxnRequest(this.#writer, request.txn);
    this.message = this.#writer.view();
  }

  accepts(client: number, bytes: Buffer, lo: number, hi: number): boolean {
    const response = decodeTxnResponse(bytes, lo, hi);
    const request = this.#requests[client];
    if (request === undefined || !response.succeeded) return false;
    request.operand.value = response.revision;
    return true;
  }
}
