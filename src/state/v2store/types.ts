/**
 * Types of the v2 API's tree of keys. Keys and values are strings with one character per byte
 * (base/latin1).
 */
import type { Key, SlicedTask } from "#base";

/** A file or directory at one moment. Never changed: a write makes a new one. */
export interface V2Node {
  /** The whole path: "/", "/a/b". */
  readonly key: Key;
  /** Undefined for a directory. */
  readonly value: Key | undefined;
  readonly createdIndex: number;
  readonly modifiedIndex: number;
  /** When the node expires, in milliseconds since the Unix epoch; 0 = never. */
  readonly expiresAtMs: number;
  /** How many levels the node is below the root. */
  readonly depth: number;
}

export type V2Action =
  "create" | "set" | "update" | "compareAndSwap" | "delete" | "compareAndDelete" | "expire";

/** One change. Each raises the store's index by one, to `index`. */
export interface V2Event {
  readonly action: V2Action;
  readonly index: number;
  readonly key: Key;
  /** Undefined if the node was removed. */
  readonly node: V2Node | undefined;
  readonly prevNode: V2Node | undefined;
  /** Whether only the TTL was renewed. Watchers are not notified of such an event. */
  readonly isRefresh: boolean;
}

/** etcd's v2 error codes. */
export const V2Code = {
  KEY_NOT_FOUND: 100,
  COMPARE_FAILED: 101,
  NOT_A_FILE: 102,
  NOT_A_DIRECTORY: 104,
  KEY_EXISTS: 105,
  ROOT_READ_ONLY: 107,
  DIRECTORY_NOT_EMPTY: 108,
  UNAUTHORIZED: 110,
  PREV_VALUE_REQUIRED: 201,
  TTL_NOT_A_NUMBER: 202,
  INDEX_NOT_A_NUMBER: 203,
  INVALID_FIELD: 209,
  INVALID_FORM: 210,
  VALUE_ON_REFRESH: 211,
  TTL_REQUIRED_ON_REFRESH: 212,
  RAFT_INTERNAL: 300,
  INDEX_CLEARED: 401,
} as const;

export type V2Code = (typeof V2Code)[keyof typeof V2Code];

/** A request that had no effect. A value, not an exception: a failed comparison is routine. */
export class V2Failure {
  readonly code: V2Code;
  /** The `cause` field of the v2 error response, as a latin1 string. */
  readonly cause: Key;
  /** The store's index; 0 if the request never reached the store. */
  readonly index: number;

  constructor(code: V2Code, cause: Key, index = 0) {
    this.code = code;
    this.cause = cause;
    this.index = index;
  }
}

/** The store as the API layer sees it. */
export interface V2Reader {
  readonly index: number;
  /** Whether any v2 entry was ever applied, which proves that all members supported v2 then. */
  readonly isActive: boolean;
  /** An estimate of the memory that the tree takes. */
  readonly sizeBytes: number;
  /** When the next node expires. Infinity if no node has a TTL. */
  readonly nextExpiryMs: number;
  /**
   * The node, then the nodes below it in depth-first order: its children, or with `recursive` all
   * descendants. Hidden nodes, whose names start with "_", are left out of listings. A large
   * listing returns a task, whose result shows the tree as it was when the task began.
   */
  get(
    key: Key,
    options: { recursive: boolean; sorted: boolean },
  ): V2Node[] | V2Failure | SlicedTask<V2Node[]>;
  /** Whether the node at `key` is a file or a directory. Undefined if it does not exist. */
  kindOf(key: Key): "file" | "directory" | undefined;
  /** Called during apply. `descendants` are the keys that were removed along with a directory. */
  onEvent: ((event: V2Event, descendants: ReadonlySet<Key>) => void) | undefined;
}
