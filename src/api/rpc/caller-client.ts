/**
 * Makes KV, Lease and Watch calls on behalf of a client, for the lock and election services. The
 * calls go through the method table with the client's metadata and peer, so they are validated and
 * authorized exactly as if the client had made them.
 */
import { isReadOnlyTxn } from "#apply";
import { assert, type Key } from "#base";
import { Code, EtcdError } from "#errors";
import {
  LocalCall,
  type LocalReceiver,
  type MethodTable,
  type ServerStream,
  wholeMessages,
} from "#grpc";
import {
  decodeDeleteRangeResponse,
  decodeLeaseGrantResponse,
  decodeRangeResponse,
  decodeTxnResponse,
  decodeWatchResponse,
  emptyDeleteRangeRequest,
  encodeDeleteRangeRequest,
  encodeLeaseGrantRequest,
  encodeRangeRequest,
  encodeTxnRequest,
  encodeWatchRequest,
  marshal,
  type RangeRequest,
  type RangeResponse,
  type TxnRequest,
  type TxnResponse,
  type WatchEvent,
} from "#wire";
import { meterTxn } from "./metering.ts";

export interface WatchedRange {
  readonly key: Key;
  readonly rangeEnd: Key;
}

/**
 * A call that a lock or election handler makes as one step of a client's call. It does not count
 * toward the client's request rate.
 */
export class InternalCall extends LocalCall {
  /** Whether the client can safely retry its lock or election call if this step is refused. */
  isRepeatable = false;
}

/**
 * Makes internal calls on behalf of one client call. On failure, each method rejects with an
 * EtcdError whose message is what a direct call would have returned.
 */
export class CallerClient {
  /**
   * When the client can safely retry its lock or election call. An internal call may redirect the
   * client to another member only while a retry is safe.
   */
  repeatable: "always" | "until it writes" | "never" = "until it writes";
  #hasWritten = false;
  #isDetached = false;
  readonly #methods: MethodTable;
  readonly #call: ServerStream;
  #watch: LocalCall | undefined;

  constructor(methods: MethodTable, call: ServerStream) {
    this.#methods = methods;
    this.#call = call;
    // When the client's call ends, cancel the watch but let unary calls finish. A unary call may
    // create a key, and the handler needs the response to delete that key.
    call.atEnd(() => this.#watch?.cancel());
    call.onDrain = () => this.#watch?.drained();
  }

  /** Throws if the client has gone, or its deadline has passed. */
  throwIfOver(): void {
    if (this.#call.isOver) throw statusError(Code.CANCELLED, "context canceled");
  }

  async range(request: RangeRequest): Promise<RangeResponse> {
    this.#call.meter?.keys(request.key, request.rangeEnd);
    return decodeRangeResponse(await this.#unary("KV/Range", marshal(encodeRangeRequest, request)));
  }

  async txn(request: TxnRequest): Promise<TxnResponse> {
    meterTxn(this.#call, request);
    const bytes = marshal(encodeTxnRequest, request);
    const answer = isReadOnlyTxn(request)
      ? this.#unary("KV/Txn", bytes)
      : this.#write("KV/Txn", bytes);
    return decodeTxnResponse(await answer);
  }

  /** Like `txn`, but runs even if the client has disconnected. It must be the last call. */
  cleanUp(request: TxnRequest): Promise<TxnResponse> {
    this.#isDetached = true;
    this.repeatable = "never";
    return this.txn(request);
  }

  /** Deletes `key`, and resolves to the store's revision after the delete. */
  async delete(key: Key): Promise<number> {
    this.#call.meter?.keys(key, "");
    const request = marshal(encodeDeleteRangeRequest, { ...emptyDeleteRangeRequest(), key });
    return decodeDeleteRangeResponse(await this.#write("KV/DeleteRange", request)).revision;
  }

  async grantLease(ttlSeconds: number): Promise<bigint> {
    const request = marshal(encodeLeaseGrantRequest, { ttlSeconds, id: 0n });
    return decodeLeaseGrantResponse(await this.#write("Lease/LeaseGrant", request)).id;
  }

  /**
   * Watches until `isDone` returns true for an event, or until the start revision turns out to be
   * compacted; the caller then reads the current state again. Events are held back while the client
   * is not reading. Must not be called concurrently.
   */
  async watchUntil(
    ranges: readonly WatchedRange[],
    startRevision: number,
    isDone: (event: WatchEvent, revision: number) => boolean,
  ): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let isOver = false;
    const onMessage = (bytes: Buffer): boolean => {
      if (isOver) return false;
      const { header, events, canceled, compactRevision, cancelReason } =
        decodeWatchResponse(bytes);
      isOver = compactRevision > 0 || events.some((event) => isDone(event, header.revision));
      if (isOver) resolve();
      else if (canceled) reject(new EtcdError("WatchCanceled", Code.UNKNOWN, cancelReason));
      return this.#call.hasCapacity();
    };
    const onStatus = (code: Code, text: string): void => reject(statusError(code, text));
    const watch = this.#open("Watch/Watch", wholeMessages(onMessage, onStatus));
    this.#watch = watch;
    if (this.#call.isOver) watch.cancel();
    const options = { progressNotify: false, prevKv: false, fragment: false };
    const requests = ranges.map((range) => {
      const create = { ...range, ...options, startRevision, filters: [], watchId: 0 };
      return marshal(encodeWatchRequest, { kind: "create", create });
    });
    const send = (): void => {
      while (!watch.isPaused && requests.length > 0) watch.request(requests.shift() as Buffer);
    };
    watch.onResume = send;
    send();
    // Cancel here, not in `onMessage`, which runs while the watch hub iterates over its watchers.
    await promise.finally(() => watch.cancel());
  }

  #write(name: string, request: Buffer): Promise<Buffer> {
    const answer = this.#unary(name, request);
    this.#hasWritten = true;
    return answer;
  }

  #unary(name: string, request: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const onMessage = (response: Buffer): boolean => {
        resolve(response);
        return true;
      };
      const onStatus = (code: Code, text: string): void => {
        if (code !== Code.OK) reject(statusError(code, text));
      };
      this.#open(name, wholeMessages(onMessage, onStatus)).request(request);
    });
  }

  #open(name: string, receiver: LocalReceiver): LocalCall {
    const path = `/etcdserverpb.${name}`;
    const method = this.#methods.get(path);
    assert(method !== undefined, `${path} is not in the method table`);
    const { peer, connection, deadlineMs } = this.#call;
    const hasLeft = (): boolean => this.#call.isOver || this.#call.hasLeft?.() === true;
    const presence = this.#isDetached
      ? { deadlineMs: Number.POSITIVE_INFINITY }
      : { deadlineMs, hasLeft };
    const caller = { peer, connection, ...presence, metadata: this.#call.metadataAll() };
    const call = new InternalCall({ path, method }, caller, receiver);
    call.identity = this.#call.identity;
    const { repeatable } = this;
    call.isRepeatable = repeatable === "always" || (repeatable !== "never" && !this.#hasWritten);
    call.start();
    return call;
  }
}

/** Whether a method of CallerClient rejected with `expected`. */
export function failedWith(error: unknown, expected: EtcdError): boolean {
  return error instanceof EtcdError && error.message === expected.message;
}

/**
 * Wraps the failure of an internal call. The code becomes Unknown, as in etcd, except that
 * Unavailable is kept so that clients try another member.
 */
function statusError(code: Code, message: string): EtcdError {
  /**
   * A lock or election call failed, because a request or watch that it made internally failed. The
   * code is Unknown or Unavailable, and the message describes the underlying failure.
   */
  return new EtcdError("LocalCallFailed", code === Code.UNAVAILABLE ? code : Code.UNKNOWN, message);
}
