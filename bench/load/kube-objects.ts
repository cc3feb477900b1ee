/**
 * Creates millions of objects of one Kubernetes resource. Keys and values are computed
 * from an object's number and version, so memory holds only two numbers for each.
 */
import { ByteWriter } from "#base";
import { decodeTxnResponse, emptyPutRequest, encodeTxnRequest, type RequestOp } from "#wire";
import { callOnce, type Channel, KV_TXN } from "./channel.ts";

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
}
