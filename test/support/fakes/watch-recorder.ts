/**
 * A watch sink that records decoded responses in order. It matches watch's `WatchSink` without
 * importing it.
 */
import type { Key } from "#base";
import { decodeKeyValue, decodeWatchResponse, type WatchId } from "#wire";

export interface RecordedEvent {
  readonly type: "put" | "delete";
  readonly key: Key;
  readonly value: string;
  readonly modRevision: number;
  readonly createRevision: number;
  readonly prevValue: string | undefined;
}

export type Recorded =
  | { readonly kind: "created"; readonly watchId: WatchId; readonly revision: number }
  | { readonly kind: "refused"; readonly reason: string; readonly revision: number }
  | {
      readonly kind: "canceled";
      readonly watchId: WatchId;
      readonly revision: number;
      readonly compactRevision: number;
    }
  | {
      readonly kind: "events";
      readonly watchId: WatchId;
      readonly revision: number;
      readonly events: readonly RecordedEvent[];
      readonly isFragment: boolean;
      readonly bytes: Buffer;
    }
  | { readonly kind: "progress"; readonly watchId: WatchId; readonly revision: number }
  | { readonly kind: "ended" };

export class WatchRecorder {
  readonly log: Recorded[] = [];
  /** How many more responses it accepts before it signals back-pressure. */
  capacity = Number.POSITIVE_INFINITY;
  /** Runs after each response. */
  onResponse: (response: Recorded) => void = () => {};

  hasCapacity(): boolean {
    return true;
  }

  created(watchId: WatchId, revision: number): boolean {
    return this.#take({ kind: "created", watchId, revision });
  }

  refused(reason: string, revision: number): boolean {
    return this.#take({ kind: "refused", reason, revision });
  }

  canceled(watchId: WatchId, revision: number, compactRevision: number): boolean {
    return this.#take({ kind: "canceled", watchId, revision, compactRevision });
  }

  events(watchId: WatchId, revision: number, bytes: Buffer, isFragment: boolean): boolean {
    const events = eventsOf(bytes);
    return this.#take({ kind: "events", watchId, revision, events, isFragment, bytes });
  }

  progress(watchId: WatchId, revision: number): boolean {
    return this.#take({ kind: "progress", watchId, revision });
  }

  ended(): void {
    this.#take({ kind: "ended" });
  }

  /** Returns the responses recorded since the last call. */
  take(): Recorded[] {
    return this.log.splice(0);
  }

  #take(response: Recorded): boolean {
    this.log.push(response);
    this.capacity -= 1;
    this.onResponse(response);
    return this.capacity > 0;
  }
}

function eventsOf(bytes: Buffer): RecordedEvent[] {
  return decodeWatchResponse(bytes).events.map((event) => {
    const { key, value, modRevision, createRevision } = decodeKeyValue(event.kv);
    const prev = event.prevKv === undefined ? undefined : decodeKeyValue(event.prevKv);
    return {
      type: event.type,
      key,
      value: value.toString(),
      modRevision,
      createRevision,
      prevValue: prev?.value.toString(),
    };
  });
}
