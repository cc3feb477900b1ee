/**
 * The storage client of one Kubernetes resource: it sends the requests that kube-apiserver sends,
 * to the members in turn, and rejects when a response differs from what it wrote.
 */
import { Prng } from "#base";
import {
  CompareResult,
  CompareTarget,
  decodeKeyValue,
  decodeRangeResponse,
  decodeTxnResponse,
  emptyDeleteRangeRequest,
  emptyPutRequest,
  emptyRangeRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  marshal,
  type RangeRequest,
  type RangeResponse,
  type RequestOp,
} from "#wire";
import { PAGE_KEYS } from "../cases.ts";
import { callOnce, type Channel, KV_RANGE, KV_TXN } from "./channel.ts";
import type { WatchedRange } from "./kube-watch.ts";

const prng = new Prng(1);
/** Object values of 1 to 2 KB. */
const VALUES = Array.from({ length: 64 }, (_, index) => prng.bytes(1_024 + 16 * index));
const NUMBER_DIGITS = 6;

export class KubeResource implements WatchedRange {
  readonly key: string;
  readonly rangeEnd: string;
  /** Acknowledged writes. */
  writes = 0;
  /** The revision of the last acknowledged write. */
  revision = 0;
  readonly #channels: readonly Channel[];
  readonly #objects = new Map<string, { revision: number; version: number }>();
  #calls = 0;

  /** `channels` has one connection to each member. */
  constructor(name: string, channels: readonly Channel[]) {
    this.key = `/registry/${name}/`;
    this.rangeEnd = `/registry/${name}0`;
    this.#channels = channels;
  }

  keyOf(object: number): string {
    return `${this.key}namespace-${object % 7}/object-${String(object).padStart(NUMBER_DIGITS, "0")}`;
  }

  valueOf(key: string, version: number): Buffer {
    return VALUES[(Number(key.slice(-NUMBER_DIGITS)) + version) % VALUES.length] as Buffer;
  }

  call(path: string, message: Uint8Array): Promise<Buffer> {
    this.#calls += 1;
    return callOnce(this.#channels[this.#calls % this.#channels.length] as Channel, path, message);
  }

  /** Creates or updates an object. */
  async put(key: string, lease = 0n): Promise<void> {
    const version = (this.#objects.get(key)?.version ?? 0) + 1;
    const put = { ...emptyPutRequest(), key, value: this.valueOf(key, version), lease };
    const revision = await this.#write(key, { kind: "put", put });
    this.#objects.set(key, { revision, version });
  }

  /** Reads the object first, as kube-apiserver does. */
  async delete(key: string): Promise<void> {
    const { kvs } = await this.#range({ key });
    if (kvs.length !== 1) throw new Error(`${key} is missing`);
    this.#check(kvs[0] as Buffer);
    const deleteRange = { ...emptyDeleteRangeRequest(), key };
    await this.#write(key, { kind: "deleteRange", deleteRange });
    this.#objects.delete(key);
  }

  /** Reads all objects in pages of one revision, which it returns. No write may be in flight. */
  async list(): Promise<number> {
    const request = { key: this.key, rangeEnd: this.rangeEnd, limit: PAGE_KEYS, revision: 0 };
    let left = this.#objects.size;
    do {
      const page = await this.#range(request);
      if (page.count !== left || page.kvs.length !== Math.min(left, PAGE_KEYS)) {
        throw new Error(`${this.key}: a page has ${page.kvs.length} of ${page.count}, not ${left}`);
      }
      for (const kv of page.kvs) {
        const key = this.#check(kv);
        if (key < request.key) throw new Error(`${key} is listed out of order`);
        request.key = `${key}\0`;
      }
      request.revision ||= page.revision;
      left -= page.kvs.length;
    } while (left > 0);
    return request.revision;
  }

  async #write(key: string, operation: RequestOp): Promise<number> {
    const value = this.#objects.get(key)?.revision ?? 0;
    const operand = { kind: "modRevision", value } as const;
    const compare = { result: CompareResult.EQUAL, target: CompareTarget.MOD, rangeEnd: "" };
    const get: RequestOp = { kind: "range", range: { ...emptyRangeRequest(), key } };
    const request = marshal(encodeTxnRequest, {
      compare: [{ ...compare, key, operand }],
      success: [operation],
      failure: value === 0 ? [] : [get],
    });
    const { succeeded, revision } = decodeTxnResponse(await this.call(KV_TXN, request));
    if (!succeeded || revision <= value) throw new Error(`${key}: the transaction failed`);
    this.writes += 1;
    this.revision = Math.max(this.revision, revision);
    return revision;
  }

  async #range(part: Partial<RangeRequest>): Promise<RangeResponse> {
    const request = marshal(encodeRangeRequest, { ...emptyRangeRequest(), ...part });
    return decodeRangeResponse(await this.call(KV_RANGE, request));
  }

  /** Throws unless the encoded key-value pair matches what was written. Returns its key. */
  #check(kv: Buffer): string {
    const { key, modRevision, value } = decodeKeyValue(kv);
    const object = this.#objects.get(key);
    if (object?.revision !== modRevision || !value.equals(this.valueOf(key, object.version))) {
      throw new Error(`${key} differs from what was written`);
    }
    return key;
  }
}
