/** Which writes a running member holds, including those that it has not applied yet. */
import { storedWritesOf, type KnownStoredWrites } from "#datadir";
import type { Lineage } from "#lineage";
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

export class OwnWrites {
  readonly #options: OwnWritesOptions;
  #countsWholeLog = false;
  #held: Lineage | undefined;

  constructor(options: OwnWritesOptions) {
    this.#options = options;
    this.#held = options.heldWrites;
  }

  get applied(): Lineage {
    return this.#options.state.current.machine.lineage.current;
  }

  /** Like `all`, but fast: it may omit the end of a long backlog of unapplied entries. */
  recent(): KnownStoredWrites {
    return this.#read(RECENT_BYTES_MAX);
  }

  /** All of this member's writes. Use it to decide whether the member's data may be discarded. */
  all(): KnownStoredWrites {
    return this.#read(Number.POSITIVE_INFINITY);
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

  #read(bytesMax: number): KnownStoredWrites {
    const { state, log } = this.#options;
    if (this.#held !== undefined) return { committed: this.#held, logged: this.#held };
    const { appliedIndex, lineage } = state.current.machine;
    const last = log.lastIndex();
    const found = appliedIndex < last ? log.slice(appliedIndex + 1, last + 1, bytesMax) : [];
    const commit = this.#countsWholeLog ? last : log.committed;
    // Unapplied entries are always in memory, so `slice` fails only if the store was lost and the
    // log starts after its applied index.
    return storedWritesOf(lineage, typeof found === "string" ? [] : found, commit);
  }
}
