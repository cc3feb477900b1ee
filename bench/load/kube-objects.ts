/**
 * Creates and lists millions of objects of one Kubernetes resource. Keys and values are computed
 * from an object's number and version, so memory holds only two numbers for each.
 */
import { ByteWriter } from "#base";
import {
  decodeRangeResponse,
  decodeTxnResponse,
  emptyPutRequest,
  emptyRangeRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  keyValueKey,
  keyValueValue,
  marshal,
  type RequestOp,
} from "#wire";
import { PAGE_KEYS } from "../cases.ts";
import { callOnce, type Channel, KV_RANGE, KV_TXN } from "./channel.ts";

/** The number of puts in flight while objects are created. */
const PUTS_IN_FLIGHT = 256;

export interface ObjectSource {
  /** The prefix of all keys. It ends with a slash. */
  readonly prefix: string;
  keyOf(index: number): string;
  /** Versions count from 1, as in etcd. The result may be a view of `into`. */
  valueOf(index: number, version: number, into?: Buffer): Buffer;
}

export class KubeObjects {
  readonly source: ObjectSource;
  readonly rangeEnd: string;
  /** The mod revision and the version of each object, as last acknowledged. */
  readonly revisions: number[] = [];
  readonly versions: number[] = [];
  /** The revision of the newest acknowledged write. */
  revision = 0;

  constructor(source: ObjectSource) {
    this.source = source;
    this.rangeEnd = `${source.prefix.slice(0, -1)}0`;
  }

  get count(): number {
    return this.revisions.length;
  }

  /** Creates objects until there are `count`. */
  async growTo(channel: Channel, count: number, putsPerTxn: number): Promise<void> {
    const writer = new ByteWriter(256 * 1024);
    const buffers = Array.from({ length: putsPerTxn }, () => Buffer.allocUnsafeSlow(32 * 1024));
    const create = async (): Promise<void> => {
      while (this.count < count) {
        const first = this.count;
        const success: RequestOp[] = [];
        while (this.count < count && success.length < putsPerTxn) {
          const key = this.source.keyOf(this.count);
          const value = this.source.valueOf(this.count, 1, buffers[success.length]);
          success.push({ kind: "put", put: { ...emptyPutRequest(), key, value } });
          this.revisions.push(0);
          this.versions.push(1);
        }
        writer.reset();
        encodeTxnRequest(writer, { compare: [], success, failure: [] });
        const { revision } = decodeTxnResponse(await callOnce(channel, KV_TXN, writer.view()));
        this.revisions.fill(revision, first, first + success.length);
        this.revision = Math.max(this.revision, revision);
      }
    };
    await Promise.all(Array.from({ length: Math.ceil(PUTS_IN_FLIGHT / putsPerTxn) }, create));
  }

  /**
   * Reads all objects in pages at the revision of the first page, as kube-apiserver does. Checks
   * their order and each page's count. `onPage` gets the size of the keys and values so far.
   */
  async list(channel: Channel, onPage: (listedBytes: number) => void): Promise<void> {
    const { prefix } = this.source;
    const request = { ...emptyRangeRequest(), key: prefix, rangeEnd: this.rangeEnd };
    request.limit = PAGE_KEYS;
    let left = this.count;
    let listedBytes = 0;
    const check = (bytes: Buffer, lo: number, hi: number): void => {
      const { kvs, count, revision } = decodeRangeResponse(bytes, lo, hi);
      if (count !== left || kvs.length !== Math.min(left, PAGE_KEYS)) {
        throw new Error(`${prefix}: a page has ${kvs.length} of ${count} keys, not of ${left}`);
      }
      for (const kv of kvs) {
        const key = keyValueKey(kv);
        if (key < request.key) throw new Error(`${key} is listed out of order`);
        request.key = `${key}\0`;
        listedBytes += key.length + keyValueValue(kv).length;
      }
      request.revision ||= revision;
      left -= kvs.length;
    };
    while (left > 0) {
      await readPage(channel, marshal(encodeRangeRequest, request), check);
      onPage(listedBytes);
    }
  }
}

/** Unlike `callOnce`, this does not copy the response. It rejects if `check` throws. */
function readPage(
  channel: Channel,
  request: Buffer,
  check: (bytes: Buffer, lo: number, hi: number) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    channel.unary(KV_RANGE, request, {
      onMessage(bytes, lo, hi) {
        try {
          check(bytes, lo, hi);
        } catch (error) {
          reject(error);
        }
      },
      onEnd(code, text) {
        if (code === 0) resolve();
        else reject(new Error(`${KV_RANGE}: status ${code}: ${text}`));
      },
    });
  });
}
