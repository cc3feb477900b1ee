/** Which writes a running member holds, including those that it has not applied yet. */
import { requestOf, storedWritesOf, type KnownStoredWrites } from "#datadir";
import type { Lineage, LineageRecorder } from "#lineage";
import type { RawNode } from "#raft";
import type { CurrentState } from "../store/state-ref.ts";

/** Limit on the unapplied entries that `recent` reads for a report or a handshake. */
const RECENT_BYTES_MAX = 1024 * 1024;

export interface OwnWritesOptions {
  readonly state: CurrentState<"machine">;
  /**
   * Raft's view of the log. RaftStorage would not do, because it may still hold entries that an
   * append or a snapshot has just replaced.
   */
  readonly log: Pick<RawNode["raft"]["log"], "committed" | "lastIndex" | "slice">;
  /**
   * Set if this member's store was moved aside because its WAL was corrupt. The member still
   * reports that store's writes as its own, so that they cannot be discarded unnoticed.
   */
  readonly heldWrites: Lineage | undefined;
}

/** A copy of a store's lineage (`source`), extended by the committed entries up to `index`. */
interface Progress {
  readonly source: Pick<LineageRecorder, "copy">;
  readonly recorder: LineageRecorder;
  index: number;
}

export class OwnWrites {
  readonly #options: OwnWritesOptions;
  #countsWholeLog = false;
  #held: Lineage | undefined;
  #recent: Progress | undefined;

  constructor(options: OwnWritesOptions) {
    this.#options = options;
    this.#held = options.heldWrites;
  }

  get applied(): Lineage {
    return this.#options.state.current.machine.lineage.current;
  }

  /**
   * Like `all`, but fast: it may omit the end of a long backlog of unapplied entries. Peers repeat
   * an unanswered handshake at every tick, so each call continues where the previous one ended.
   */
  recent(): KnownStoredWrites {
    const { appliedIndex, lineage } = this.#options.state.current.machine;
    if (this.#recent?.source !== lineage || this.#recent.index <= appliedIndex)
      this.#recent = this.#fromStore();
    return this.#read(RECENT_BYTES_MAX, this.#recent);
  }

  /** All of this member's writes. Use it to decide whether the member's data may be discarded. */
  all(): KnownStoredWrites {
    return this.#read(Number.POSITIVE_INFINITY, this.#fromStore());
  }

  /**
   * From now on, reports every entry in the log as a committed write. After a fork, no leader will
   * tell this member which of its last entries were acknowledged to clients.
   */
  countWholeLog(): void {
    this.#countsWholeLog = true;
  }

  /** Reports `writes` as this member's writes from now on, because its store was lost. */
  hold(writes: Lineage): void {
    this.#held = writes;
  }

  #read(bytesMax: number, start: Progress): KnownStoredWrites {
    const { log } = this.#options;
    if (this.#held !== undefined) return { committed: this.#held, logged: this.#held };
    const last = log.lastIndex();
    const found = start.index < last ? log.slice(start.index + 1, last + 1, bytesMax) : [];
    // Unapplied entries are always in memory, so `slice` fails only if the store was lost and the
    // log starts after its applied index.
    const entries = typeof found === "string" ? [] : found;
    const committed = entries.filter(({ index }) => index <= log.committed);
    for (const entry of committed) start.recorder.record(entry.index, entry.term, requestOf(entry));
    start.index += committed.length;
    const commit = this.#countsWholeLog ? last : log.committed;
    return storedWritesOf(start.recorder, entries.slice(committed.length), commit);
  }

  #fromStore(): Progress {
    const { appliedIndex, lineage } = this.#options.state.current.machine;
    return { source: lineage, recorder: lineage.copy(), index: appliedIndex };
  }
}
