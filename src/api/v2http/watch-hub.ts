/**
 * Tracks the watchers of v2 keys (`?wait=true`), and keeps recent events for requests with
 * `waitIndex`. Both are only in memory, so events from before the hub was created are unavailable.
 */
import { type Key, withinBudget } from "#base";
import { V2Code, type V2Event, V2Failure, type V2Node } from "#v2store";

/** The same history size as etcd. A watch from an older index fails with code 401. */
const HISTORY_EVENTS = 1_000;
/** Limit on the history's size. If exceeded, the oldest events are dropped. */
const HISTORY_BYTES = 64 * 1024 * 1024;

export interface TimedEvent {
  readonly event: V2Event;
  /** Wall time when the event was applied. Its TTLs count from then. */
  readonly atMs: number;
}

export interface Watcher {
  readonly key: Key;
  readonly recursive: boolean;
  /** The index of the first event that the watcher wants. */
  readonly nextIndex: number;
  /** Returns false if the watcher wants no more events. */
  deliver(event: TimedEvent): boolean;
  /** Called when the watcher will get no more events. */
  end(): void;
}

export class V2WatchHub {
  /** The recent events, oldest first, with consecutive indexes. */
  readonly #history: TimedEvent[] = [];
  readonly #historyBytesMax: number;
  #historyBytes = 0;
  #index: number;
  readonly #byKey = new Map<Key, Set<Watcher>>();
  watcherCount = 0;

  /**
   * `index` is the v2 store's current index. `budgetBytes`, if given, can lower the memory limit
   * for recent events.
   */
  constructor(index: number, budgetBytes?: number) {
    this.#historyBytesMax = withinBudget(HISTORY_BYTES, budgetBytes);
    this.#index = index;
  }

  /** Delivers matching past events to the watcher, then registers it if it wants more. */
  add(watcher: Watcher): V2Failure | undefined {
    const first = this.#index + 1 - this.#history.length;
    if (watcher.nextIndex < first) {
      const cause = `the requested history has been cleared [${first}/${watcher.nextIndex}]`;
      return new V2Failure(V2Code.INDEX_CLEARED, cause, this.#index);
    }
    for (const timed of this.#history.slice(watcher.nextIndex - first)) {
      if (isInHistoryOf(watcher, timed.event) && !watcher.deliver(timed)) return undefined;
    }
    const watchers = this.#byKey.get(watcher.key) ?? new Set();
    this.#byKey.set(watcher.key, watchers.add(watcher));
    this.watcherCount += 1;
    return undefined;
  }

  remove(watcher: Watcher): void {
    const watchers = this.#byKey.get(watcher.key);
    if (watchers?.delete(watcher) !== true) return;
    this.watcherCount -= 1;
    if (watchers.size === 0) this.#byKey.delete(watcher.key);
  }

  /**
   * Records an event and delivers it to the matching watchers. If it deleted a directory,
   * `descendants` holds the keys that were deleted with it.
   */
  notify(timed: TimedEvent, descendants: ReadonlySet<Key>): void {
    this.#remember(timed);
    const { key, isRefresh } = timed.event;
    if (isRefresh || this.watcherCount === 0) return;
    this.#deliver(key, timed, false);
    // The descendants and the watchers may both be numerous, so iterate over the smaller set.
    for (const one of descendants.size < this.#byKey.size ? descendants : this.#byKey.keys()) {
      if (descendants.has(one)) this.#deliver(one, timed, false);
    }
    // Notify the watchers of parent directories, but not past a hidden name (one starting with _).
    for (
      let end = key.lastIndexOf("/");
      key[end + 1] !== "_";
      end = key.lastIndexOf("/", end - 1)
    ) {
      this.#deliver(end === 0 ? "/" : key.slice(0, end), timed, true);
      if (end === 0) break;
    }
  }

  /** Ends all watchers. */
  end(): void {
    for (const watchers of this.#byKey.values()) for (const watcher of watchers) watcher.end();
    this.#byKey.clear();
    this.watcherCount = 0;
  }

  #deliver(key: Key, timed: TimedEvent, isAncestor: boolean): void {
    for (const watcher of this.#byKey.get(key) ?? []) {
      if (timed.event.index < watcher.nextIndex || (isAncestor && !watcher.recursive)) continue;
      if (!watcher.deliver(timed)) this.remove(watcher);
    }
  }

  #remember(timed: TimedEvent): void {
    const history = this.#history;
    this.#index = timed.event.index;
    history.push(timed);
    this.#historyBytes += sizeOf(timed.event);
    while (history.length > HISTORY_EVENTS || this.#historyBytes > this.#historyBytesMax) {
      this.#historyBytes -= sizeOf((history.shift() as TimedEvent).event);
    }
  }
}

/** Whether a past event matches a watcher. As in `notify`, a name with `_` hides what is below. */
function isInHistoryOf({ key, recursive }: Watcher, event: V2Event): boolean {
  if (event.isRefresh) return false;
  if (event.key === key) return true;
  if (isBelow(event.key, key))
    return recursive && !event.key.includes("/_", key === "/" ? 0 : key.length);
  const isDirectoryGone = event.node === undefined && event.prevNode?.value === undefined;
  return isDirectoryGone && isBelow(key, event.key);
}

function isBelow(key: Key, directory: Key): boolean {
  return directory === "/" || key.startsWith(`${directory}/`);
}

function sizeOf({ key, node, prevNode }: V2Event): number {
  const valueBytes = (one: V2Node | undefined): number => one?.value?.length ?? 0;
  return key.length + valueBytes(node) + valueBytes(prevNode);
}
