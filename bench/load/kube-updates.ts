/**
 * Updates objects as kube-apiserver does: a transaction compares the mod revision, puts on success
 * and gets on failure. Members have a prefix watch with `prev_kv`, and every event is checked.
 */
import { ByteWriter } from "#base";
import {
  decodeKeyValue,
  CompareResult,
  CompareTarget,
  decodeTxnResponse,
  decodeWatchResponse,
  emptyPutRequest,
  emptyRangeRequest,
  encodeTxnRequest,
  encodeWatchRequest,
  marshal,
  type WatchEvent,
} from "#wire";
import type { Figures } from "../cases.ts";
import { type CallHandler, type Channel, KV_TXN, WATCH } from "./channel.ts";
import type { KubeObjects } from "./kube-objects.ts";
import { pause } from "./ready.ts";
import { RequestRun, type RunOptions } from "./request-run.ts";
import { connectAll } from "./requests.ts";

const WATCH_WAIT_MS = 60_000;
const POLL_MS = 5;

/** A write whose event has not reached every watch yet. */
interface Expected {
  readonly index: number;
  readonly previousRevision: number;
  watchesLeft: number;
}

interface Watch {
  isCreated: boolean;
  /** The revision of the last event. */
  revision: number;
}

export type UpdateLoad = Pick<
  RunOptions,
  "clients" | "rate" | "warmupSeconds" | "seconds" | "counts"
>;

export class KubeUpdates {
  readonly #objects: KubeObjects;
  readonly #channels: readonly Channel[];
  readonly #pick: () => number;
  readonly #watches: Watch[] = [];
  readonly #writer = new ByteWriter(64 * 1024);
  /** By version and key. */
  readonly #expected = new Map<string, Expected>();
  /** The object that each client is writing, and the same as a set. */
  readonly #writing: number[] = [];
  readonly #busy = new Set<number>();
  #error: Error | undefined;

  private constructor(objects: KubeObjects, channels: readonly Channel[], pick: () => number) {
    this.#objects = objects;
    this.#channels = channels;
    this.#pick = pick;
  }

  /**
   * Opens `connections` over the members at `ports`, at least one to each. Watches share them with
   * the writes, as in kube-apiserver. `pick` returns the number of the next object to update.
   * The first `watches` members are watched.
   */
  static async connect(
    objects: KubeObjects,
    ports: readonly number[],
    connections: number,
    pick: () => number,
    watches = ports.length,
  ): Promise<KubeUpdates> {
    const channels = await connectAll(ports, Math.max(connections, ports.length));
    const updates = new KubeUpdates(objects, channels, pick);
    for (const channel of channels.slice(0, watches)) updates.#watch(channel);
    await updates.#until("start", () => updates.#watches.every(({ isCreated }) => isCreated));
    return updates;
  }

  /**
   * Resolves when all writes are acknowledged and their events have arrived. `gap` is how long the
   * events took after the last response. Rejects if a write fails or an event is wrong.
   */
  async run(load: UpdateLoad, serverPids: readonly number[]): Promise<Figures> {
    const run = new RequestRun({
      ...load,
      // Two writes of one object would conflict.
      clients: Math.min(load.clients, Math.ceil(this.#objects.count / 2)),
      serverPids,
      isStream: false,
      send: (client, caller) => this.#send(client, caller),
      accepts: (client, bytes, lo, hi) => this.#accepts(client, bytes, lo, hi),
    });
    const figures = await run.start();
    if (figures.failed !== 0) throw this.#error ?? new Error(`${figures.failed} updates failed`);
    const answeredMs = performance.now();
    await this.#until("deliver all events", () => this.#expected.size === 0);
    return { ...figures, gap: performance.now() - answeredMs };
  }

  #send(client: number, caller: CallHandler): void {
    const { source, revisions, versions } = this.#objects;
    let index = this.#pick();
    while (this.#busy.has(index)) index = this.#pick();
    this.#busy.add(index);
    this.#writing[client] = index;
    const key = source.keyOf(index);
    const version = (versions[index] as number) + 1;
    const previousRevision = revisions[index] as number;
    const watchesLeft = this.#watches.length;
    this.#expected.set(`${version}${key}`, { index, previousRevision, watchesLeft });
    const operand = { kind: "modRevision", value: previousRevision } as const;
    const put = emptyPutRequest();
    put.key = key;
    put.value = source.valueOf(index, version);
    const range = emptyRangeRequest();
    range.key = key;
    this.#writer.reset();
    encodeTxnRequest(this.#writer, {
      compare: [
        { result: CompareResult.EQUAL, target: CompareTarget.MOD, key, rangeEnd: "", operand },
      ],
      success: [{ kind: "put", put }],
      failure: [{ kind: "range", range }],
    });
    const channel = this.#channels[index % this.#channels.length] as Channel;
    channel.unary(KV_TXN, this.#writer.view(), caller);
  }

  #accepts(client: number, bytes: Buffer, lo: number, hi: number): boolean {
    const objects = this.#objects;
    const index = this.#writing[client] as number;
    const { succeeded, revision } = decodeTxnResponse(bytes, lo, hi);
    this.#busy.delete(index);
    if (!succeeded) {
      this.#fail(`${objects.source.keyOf(index)} is not at the revision of its last write`);
      return false;
    }
    objects.revisions[index] = revision;
    (objects.versions[index] as number)++;
    objects.revision = Math.max(objects.revision, revision);
    return true;
  }

  #watch(channel: Channel): void {
    const { source, rangeEnd, revision } = this.#objects;
    const watch = { isCreated: false, revision };
    this.#watches.push(watch);
    const stream = channel.stream(WATCH, {
      onMessage: (bytes, lo, hi) => {
        const { created, canceled, cancelReason, events } = decodeWatchResponse(bytes, lo, hi);
        if (canceled) this.#fail(`a watch was canceled: ${cancelReason}`);
        watch.isCreated ||= created;
        for (const event of events) this.#check(watch, event);
      },
      onEnd: (code, text) => this.#fail(`a watch ended: status ${code}: ${text}`),
    });
    const create = {
      key: source.prefix,
      rangeEnd,
      startRevision: revision + 1,
      progressNotify: true,
      filters: [],
      prevKv: true,
      watchId: 0,
      fragment: false,
    };
    stream.send(marshal(encodeWatchRequest, { kind: "create", create }));
  }

  #check(watch: Watch, event: WatchEvent): void {
    const { source } = this.#objects;
    const { key, version, modRevision, value } = decodeKeyValue(event.kv);
    const id = `${version}${key}`;
    const expected = this.#expected.get(id);
    if (expected === undefined || modRevision <= watch.revision) {
      return this.#fail(`the event of ${key} at revision ${modRevision} is unexpected`);
    }
    watch.revision = modRevision;
    const previous = event.prevKv === undefined ? undefined : decodeKeyValue(event.prevKv);
    if (
      !value.equals(source.valueOf(expected.index, version)) ||
      previous?.modRevision !== expected.previousRevision ||
      !previous.value.equals(source.valueOf(expected.index, version - 1))
    ) {
      this.#fail(`the event of ${key} at revision ${modRevision} has a wrong value or prev_kv`);
    }
    expected.watchesLeft -= 1;
    if (expected.watchesLeft === 0) this.#expected.delete(id);
  }

  #fail(why: string): void {
    this.#error ??= new Error(why);
  }

  async #until(goal: string, isReached: () => boolean): Promise<void> {
    const deadlineMs = performance.now() + WATCH_WAIT_MS;
    while (this.#error === undefined && !isReached()) {
      if (performance.now() > deadlineMs) this.#fail(`the watches did not ${goal} in a minute`);
      await pause(POLL_MS);
    }
    if (this.#error !== undefined) throw this.#error;
  }
}
