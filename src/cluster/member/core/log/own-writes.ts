/** Which writes a running member holds, including those that it has not applied yet. */
import { storedWritesOf, type KnownStoredWrites } from "#datadir";
import type { Lineage } from "#lineage";
import type { RawNode } from "#raft";
import type { CurrentState } from "../store/state-ref.ts";

/** A report or a handshake looks at no more unapplied entries than this. */
const RECENT_BYTES_MAX = 1024 * 1024;

export interface OwnWritesOptions {
  readonly state: CurrentState<"machine">;
  /**
   * Not its storage, which still has the entries that an append or a snapshot has just replaced.
   */
  readonly log: Pick<RawNode["raft"]["log"], "committed" | "lastIndex" | "slice">;
  /** The writes of a store that was moved aside with its corrupt WAL. They still count. */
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

  /** Takes little time, but may leave out the end of a long backlog. */
  recent(): KnownStoredWrites {
    return this.#read(RECENT_BYTES_MAX);
  }

  /** For the gate. */
  all(): KnownStoredWrites {
    return this.#read(Number.POSITIVE_INFINITY);
  }

  /** After a fork, no leader will say which of the last entries were acknowledged. */
  countWholeLog(): void {
    this.#countsWholeLog = true;
  }

  /** From now on these count, in place of a store that was lost. */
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
    // Unapplied entries are in memory, unless they do not follow the store, which was lost.
    return storedWritesOf(lineage, typeof found === "string" ? [] : found, commit);
  }
}
