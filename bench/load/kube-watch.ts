/** The watch that kube-apiserver keeps on a resource's prefix. It checks every event. */
import {
  decodeKeyValue,
  decodeWatchResponse,
  encodeWatchRequest,
  keyValueModRevision,
  marshal,
  type WatchEvent,
} from "#wire";
import { type Channel, type OpenStream, WATCH } from "./channel.ts";

const PROGRESS_REQUEST = marshal(encodeWatchRequest, { kind: "progress" });

export interface WatchedRange {
  readonly key: string;
  readonly rangeEnd: string;
  /** The value that a key must have at a version. */
  valueOf(key: string, version: number): Buffer;
}

export class KubeWatch {
  isCreated = false;
  events = 0;
  /** All events up to this revision have arrived. */
  revision: number;
  /** The first error that the checks found. */
  error: Error | undefined;
  readonly #range: WatchedRange;
  readonly #stream: OpenStream;
  /** The revision of each live key, according to the events. */
  readonly #revisions = new Map<string, number>();

  /** The watched range must hold no keys at `revision`, after which the watch starts. */
  constructor(channel: Channel, range: WatchedRange, revision: number) {
    this.#range = range;
    this.revision = revision;
    this.#stream = channel.stream(WATCH, {
      onMessage: (bytes, lo, hi) => this.#receive(bytes, lo, hi),
      onEnd: (code, text) => this.#fail(`the stream ended: ${code}: ${text}`),
    });
    const create = {
      key: range.key,
      rangeEnd: range.rangeEnd,
      startRevision: revision + 1,
      progressNotify: true,
      filters: [],
      prevKv: true,
      watchId: 0,
      fragment: false,
    };
    this.#stream.send(marshal(encodeWatchRequest, { kind: "create", create }));
  }

  requestProgress(): void {
    this.#stream.send(PROGRESS_REQUEST);
  }

  #receive(bytes: Buffer, lo: number, hi: number): void {
    const response = decodeWatchResponse(bytes, lo, hi);
    if (response.canceled) this.#fail(`canceled: ${response.cancelReason}`);
    else if (response.created) this.isCreated = true;
    else if (response.events.length === 0) {
      this.revision = Math.max(this.revision, response.header.revision);
    }
    for (const event of response.events) this.#check(event);
  }

  #check(event: WatchEvent): void {
    const { key, modRevision, version, value } = decodeKeyValue(event.kv);
    const previous = event.prevKv === undefined ? undefined : keyValueModRevision(event.prevKv);
    if (modRevision < this.revision) this.#fail(`${key} is out of order`);
    if (previous !== this.#revisions.get(key)) this.#fail(`${key} has a wrong prev_kv`);
    if (event.type === "delete") this.#revisions.delete(key);
    else if (value.equals(this.#range.valueOf(key, version))) this.#revisions.set(key, modRevision);
    else this.#fail(`${key} has a wrong value`);
    this.revision = modRevision;
    this.events += 1;
  }

  #fail(why: string): void {
    this.error ??= new Error(`watch of ${this.#range.key}: ${why}`);
  }
}
