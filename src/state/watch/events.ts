/**
 * Encodes changes for watchers. Each is encoded at most once with prev_kv and once without, and the
 * concatenated bytes are shared by all watchers that see the same changes.
 */
import type { Change, RevisionChanges } from "#mvcc";
import { type EncodedKeyValue, encodeEventField, keyValueCreateRevision, marshal } from "#wire";
import type { WatchedStore } from "./types.ts";

/** Once a response holds this many bytes, it ends at the next revision boundary. */
export const RESPONSE_BYTES_TARGET = 1024 * 1024;

/** One change to a key, with its watch event, which is encoded on first use. */
export class ChangeRef {
  readonly change: Change;
  readonly revision: number;
  #plain: Buffer | undefined;
  #withPrev: Buffer | undefined;

  constructor(change: Change, revision: number) {
    this.change = change;
    this.revision = revision;
  }

  /**
   * Returns the event, encoded as the `events` field (11) of a WatchResponse. prev_kv is read from
   * the store on first use (WA-11).
   */
  encoded(store: WatchedStore, hasPrevKv: boolean): Buffer {
    if (!hasPrevKv) return (this.#plain ??= this.#encode(undefined));
    if (this.#withPrev === undefined) {
      const prevKv = this.#previous(store);
      this.#withPrev = prevKv === undefined ? this.encoded(store, false) : this.#encode(prevKv);
    }
    return this.#withPrev;
  }

  #encode(prevKv: EncodedKeyValue | undefined): Buffer {
    const { type, record } = this.change;
    return marshal(encodeEventField, { type, kv: record, prevKv });
  }

  #previous(store: WatchedStore): EncodedKeyValue | undefined {
    const { type, key, record } = this.change;
    if (type === "put" && keyValueCreateRevision(record) === this.revision) return undefined;
    const before = this.revision - 1;
    return before < store.compactRevision ? undefined : store.get(key, before);
  }
}

/** What goes into one response of one watch: complete revisions (WA-10). */
export interface EventPart {
  readonly refs: readonly ChangeRef[];
  readonly lastRevision: number;
  /** The size of the encoded events in bytes. Counting stops at RESPONSE_BYTES_TARGET. */
  readonly bytes: number;
  /** The concatenated events, cached by the first unfragmented send. */
  encoded: Whole | undefined;
}

/** The events of one response in one buffer, or a refusal to build a buffer of their size. */
export type Whole = Buffer | "too-large";

/** The events that a set of watchers gets from a batch, split into responses if large. */
export interface EventList {
  readonly refs: readonly ChangeRef[];
  readonly hasPrevKv: boolean;
  readonly firstRevision: number;
  readonly parts: readonly EventPart[];
}

/** What a watch sees of one large revision. */
export interface CollectedEvents {
  readonly first: ChangeRef;
  readonly count: number;
  /** The encoded events; undefined if they are to be sent in fragments. */
  readonly whole: Whole | undefined;
}

/** Groups changes into responses. `refs` must be non-empty and in revision order. */
export function listEvents(
  refs: readonly ChangeRef[],
  store: WatchedStore,
  hasPrevKv: boolean,
): EventList {
  const first = refs[0] as ChangeRef;
  const parts: EventPart[] = [];
  const add = (part: readonly ChangeRef[]) =>
    parts.push({ refs: part, lastRevision: revision, bytes, encoded: undefined });
  let start = 0;
  let bytes = 0;
  let revision = first.revision;
  for (let at = 0; at < refs.length; at += 1) {
    const ref = refs[at] as ChangeRef;
    if (ref.revision !== revision) {
      if (bytes >= RESPONSE_BYTES_TARGET) {
        add(refs.slice(start, at));
        start = at;
        bytes = 0;
      }
      revision = ref.revision;
    }
    if (bytes < RESPONSE_BYTES_TARGET) bytes += ref.encoded(store, hasPrevKv).length;
  }
  add(start === 0 ? refs : refs.slice(start));
  return { refs, hasPrevKv, firstRevision: first.revision, parts };
}

export function encodeAll(
  refs: readonly ChangeRef[],
  store: WatchedStore,
  hasPrevKv: boolean,
  bytesMax: number,
): Whole {
  const events: Buffer[] = [];
  let bytes = 0;
  for (const ref of refs) {
    const encoded = ref.encoded(store, hasPrevKv);
    bytes += encoded.length;
    if (bytes > bytesMax) return "too-large";
    events.push(encoded);
  }
  return join(events);
}

export function join(chunks: readonly Buffer[]): Buffer {
  return chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks);
}

export function refsOf(revisions: readonly RevisionChanges[]): ChangeRef[] {
  const refs: ChangeRef[] = [];
  for (const { revision, changes } of revisions) {
    for (const change of changes) refs.push(new ChangeRef(change, revision));
  }
  return refs;
}

/**
 * Caches recently encoded event lists, so that watches which see the same changes share them. The
 * cache is small because each list has its own copy of the bytes.
 */
export class EventLists {
  static readonly #KEPT = 4;
  readonly #store: WatchedStore;
  readonly #recent: EventList[] = [];
  #next = 0;

  constructor(store: WatchedStore) {
    this.#store = store;
  }

  of(refs: readonly ChangeRef[], hasPrevKv: boolean): EventList {
    if (refs.length > 1) {
      for (const list of this.#recent) {
        if (list.hasPrevKv === hasPrevKv && areSame(list.refs, refs)) return list;
      }
    }
    const made = listEvents(refs, this.#store, hasPrevKv);
    if (refs.length > 1) {
      this.#recent[this.#next] = made;
      this.#next = (this.#next + 1) % EventLists.#KEPT;
    }
    return made;
  }
}

function areSame(a: readonly ChangeRef[], b: readonly ChangeRef[]): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at += 1) {
    if (a[at] !== b[at]) return false;
  }
  return true;
}
