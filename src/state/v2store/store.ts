/**
 * The state machine of the v2 API. It applies each request to the tree of keys as etcd does, and
 * writes every change to the backend at once. It takes the time from log entries and never from a
 * clock, so that all members get the same result.
 */
import type { Backend } from "#backend";
import { assert, type Key, type Sliced, SlicedTask, WorkBudget } from "#base";
import type { V2Request } from "#wire";
import { V2Listing } from "./listing.ts";
import { deleteNode, readIndex, writeIndex, writeNode } from "./rows.ts";
import { childKey, type V2Entry, V2Tree } from "./tree.ts";
import {
  type V2Action,
  V2Code,
  type V2Event,
  V2Failure,
  type V2Node,
  type V2Reader,
} from "./types.ts";
import { EVERYTHING, walk } from "./walk.ts";

/** The most nodes that one SYNC entry expires. It must be the same on every member. */
const EXPIRIES_PER_SYNC = 1_000;
/** Digits in the name that a POST generates for an in-order key. */
const IN_ORDER_DIGITS = 20;
/** Work in one slice of a listing: a few milliseconds. */
const LISTING_SLICE_UNITS = 1_024;
const NO_KEYS: ReadonlySet<Key> = new Set();

type ListOptions = Parameters<V2Reader["get"]>[1];

export type V2Outcome = V2Event | V2Failure;

/** The v2 action that a request performs, such as "set"; also its name in the statistics. */
export function actionOf(request: V2Request): Exclude<V2Action, "expire"> {
  const isConditional = request.prevIndex !== 0n || request.prevValue !== "";
  if (request.method === "DELETE") return isConditional ? "compareAndDelete" : "delete";
  if (request.method === "POST" || request.prevExist === false) return "create";
  if (isConditional) return "compareAndSwap";
  return request.prevExist === true ? "update" : "set";
}

export class V2Store implements V2Reader {
  onEvent: V2Reader["onEvent"];
  index: number;
  isActive: boolean;
  readonly #backend: Backend;
  readonly #tree: V2Tree;
  readonly #listings = new Set<V2Listing>();

  /** Reads the whole tree. Throws what the backend throws for a corrupt row. */
  constructor(backend: Backend) {
    const index = readIndex(backend);
    this.#backend = backend;
    this.#tree = V2Tree.load(backend);
    this.index = index ?? 0;
    this.isActive = index !== undefined;
  }

  get sizeBytes(): number {
    return this.#tree.sizeBytes;
  }

  get nextExpiryMs(): number {
    return this.#tree.nextToExpire?.node.expiresAtMs ?? Number.POSITIVE_INFINITY;
  }

  get(key: Key, options: ListOptions): V2Node[] | V2Failure | SlicedTask<V2Node[]> {
    const entry = this.#find(key);
    if (entry instanceof V2Failure) return entry;
    return entry.children === undefined
      ? [entry.node]
      : SlicedTask.start(this.#list(entry, options));
  }

  *#list(directory: V2Entry, options: ListOptions): Sliced<V2Node[]> {
    const listing = new V2Listing(this.index);
    this.#listings.add(listing);
    try {
      return yield* listing.nodes(directory, options, new WorkBudget(LISTING_SLICE_UNITS));
    } finally {
      this.#listings.delete(listing);
    }
  }

  kindOf(key: Key): "file" | "directory" | undefined {
    const entry = this.#find(key);
    if (entry instanceof V2Failure) return undefined;
    return entry.children === undefined ? "file" : "directory";
  }

  /**
   * Applies a v2 request and returns its outcome, or undefined for SYNC, which has no response. A
   * large directory is removed in slices, between which readers still see all of it.
   */
  *apply(request: V2Request, budget: WorkBudget): Sliced<V2Outcome | undefined> {
    const before = this.isActive ? this.index : undefined;
    let outcome: V2Outcome | undefined;
    if (request.method === "SYNC") yield* this.#expire(request, budget);
    else {
      const { index } = this;
      outcome = yield* this.#write(request, budget);
      const expected = outcome instanceof V2Failure ? index : index + 1;
      assert(this.index === expected, "v2: a write must take one index, and a failed one none");
    }
    if (this.index !== before) writeIndex(this.#backend, this.index);
    this.isActive = true;
    return outcome;
  }

  *#write(request: V2Request, budget: WorkBudget): Sliced<V2Outcome> {
    const action = actionOf(request);
    const names = request.key.split("/").filter((name) => name !== "");
    if (request.method === "POST")
      names.push(String(this.index + 1).padStart(IN_ORDER_DIGITS, "0"));
    if (names.length === 0) {
      const isFileOnly = action === "compareAndDelete";
      return isFileOnly
        ? this.#fail(V2Code.NOT_A_FILE, "")
        : this.#fail(V2Code.ROOT_READ_ONLY, "/");
    }
    const found = this.#findNames(names);
    const isMissing = found instanceof V2Failure && found.code === V2Code.KEY_NOT_FOUND;
    if (isMissing && (action === "create" || (action === "set" && !request.refresh))) {
      return this.#create(action, names, request, undefined);
    }
    if (found instanceof V2Failure) return found;
    const { node } = found;
    const refusal = this.#check(action, found, request);
    if (refusal !== undefined) return refusal;
    if (action === "delete" || action === "compareAndDelete") {
      return yield* this.#remove(action, found, budget);
    }
    if (action !== "set") return this.#update(action, found, request);
    // A set replaces the existing node with a new node, which gets a new createdIndex.
    this.#detach(found);
    deleteNode(this.#backend, node);
    return this.#create(action, names, request, node);
  }

  /** Returns the failure if `action` cannot be applied to this existing node. */
  #check(action: V2Action, { node, children }: V2Entry, request: V2Request): V2Failure | undefined {
    if (action === "create") return this.#fail(V2Code.KEY_EXISTS, node.key);
    if (children !== undefined) {
      const { dir, recursive, value } = request;
      const isForDirectory =
        (action === "delete" && (dir || recursive)) || (action === "update" && value === "");
      if (!isForDirectory) return this.#fail(V2Code.NOT_A_FILE, node.key);
      const isBlocked = action === "delete" && !recursive && children.size > 0;
      return isBlocked ? this.#fail(V2Code.DIRECTORY_NOT_EMPTY, node.key) : undefined;
    }
    const { prevValue, prevIndex } = request;
    const causes: string[] = [];
    if (prevValue !== "" && prevValue !== node.value)
      causes.push(`[${prevValue} != ${node.value}]`);
    if (prevIndex !== 0n && prevIndex !== BigInt(node.modifiedIndex)) {
      causes.push(`[${prevIndex} != ${node.modifiedIndex}]`);
    }
    return causes.length > 0 ? this.#fail(V2Code.COMPARE_FAILED, causes.join(" ")) : undefined;
  }

  /** Creates a node, along with any missing parent directories. */
  #create(
    action: V2Action,
    names: Key[],
    request: V2Request,
    prevNode: V2Node | undefined,
  ): V2Event {
    const index = this.index + 1;
    const directory = {
      createdIndex: index,
      modifiedIndex: index,
      value: undefined,
      expiresAtMs: 0,
    };
    let parent = this.#tree.root;
    for (const name of names.slice(0, -1)) {
      parent = parent.children?.get(name) ?? this.#save(this.#tree.add(parent, name, directory));
    }
    const isRefresh = request.refresh && prevNode !== undefined;
    const value = isRefresh ? prevNode.value : request.value;
    const entry = this.#tree.add(parent, names.at(-1) as Key, {
      createdIndex: index,
      modifiedIndex: index,
      value: request.dir ? undefined : value,
      expiresAtMs: request.expiresAtMs,
    });
    const { node } = this.#save(entry);
    return this.#emit({ action, index, key: node.key, node, prevNode, isRefresh }, NO_KEYS);
  }

  #update(action: V2Action, entry: V2Entry, request: V2Request): V2Event {
    const index = this.index + 1;
    const prevNode = entry.node;
    const { refresh: isRefresh, expiresAtMs } = request;
    const isDirectory = entry.children !== undefined;
    const value = isRefresh || isDirectory ? prevNode.value : request.value;
    const node = { ...prevNode, value, modifiedIndex: index, expiresAtMs };
    for (const listing of this.#listings) listing.updating(entry);
    // As in etcd, a stored directory keeps its old modifiedIndex. Only the event has the new index.
    this.#tree.update(entry, isDirectory ? { ...prevNode, expiresAtMs } : node);
    this.#save(entry);
    return this.#emit({ action, index, key: node.key, node, prevNode, isRefresh }, NO_KEYS);
  }

  *#remove(action: V2Action, entry: V2Entry, budget: WorkBudget): Sliced<V2Event> {
    const descendants = new Set<Key>();
    // All members must delete in the same order, because the state digest depends on it.
    for (const one of yield* walk(entry, EVERYTHING, budget)) {
      deleteNode(this.#backend, one.node);
      if (budget.spend(1)) yield;
      if (one === entry) continue;
      this.#tree.release(one);
      descendants.add(one.node.key);
    }
    this.#detach(entry);
    const { node: prevNode } = entry;
    const index = this.index + 1;
    const event = { action, index, key: prevNode.key, node: undefined, prevNode, isRefresh: false };
    return this.#emit(event, descendants);
  }

  #detach(entry: V2Entry): void {
    for (const listing of this.#listings) listing.removing(entry);
    this.#tree.detach(entry);
  }

  *#expire({ timeMs }: V2Request, budget: WorkBudget): Sliced<void> {
    for (let count = 0; count < EXPIRIES_PER_SYNC && this.nextExpiryMs <= timeMs; count += 1) {
      yield* this.#remove("expire", this.#tree.nextToExpire as V2Entry, budget);
    }
  }

  #save(entry: V2Entry): V2Entry {
    writeNode(this.#backend, entry.node, entry.name, (entry.parent as V2Entry).node);
    return entry;
  }

  #emit(event: V2Event, descendants: ReadonlySet<Key>): V2Event {
    this.index = event.index;
    this.onEvent?.(event, descendants);
    return event;
  }

  #find(key: Key): V2Entry | V2Failure {
    return this.#findNames(key.split("/").filter((name) => name !== ""));
  }

  #findNames(names: readonly Key[]): V2Entry | V2Failure {
    let entry = this.#tree.root;
    for (const name of names) {
      if (entry.children === undefined) return this.#fail(V2Code.NOT_A_DIRECTORY, entry.node.key);
      const child = entry.children.get(name);
      if (child === undefined) return this.#fail(V2Code.KEY_NOT_FOUND, childKey(entry, name));
      entry = child;
    }
    return entry;
  }

  #fail(code: V2Code, cause: Key): V2Failure {
    return new V2Failure(code, cause, this.index);
  }
}
