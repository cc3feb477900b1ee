/**
 * Makes Raft's state durable in order: entries and votes go to the WAL, a snapshot to the store.
 * Responses that depend on a write are delivered once it and all earlier writes are durable
 * (Ongaro's thesis, 10.2.1).
 */
import { assert } from "#base";
import { type StorageMessage, withoutCoveredAcks } from "#raft";
import type { Entry, HardState, Message, Snapshot } from "#wire";

/** The WAL operations that the storage queue needs. */
export interface DurableLog {
  /** Bytes that are queued and not yet being written. */
  readonly waitingBytes: number;
  append(entries: readonly Entry[], hardState?: HardState): Promise<void>;
  setCommit(hardState: HardState): void;
}

export interface StorageQueueOptions {
  readonly log: DurableLog;
  readonly hardState: HardState;
  /** Called with the entries of each WAL write when the write starts. */
  readonly onEntries: (entries: readonly Entry[]) => void;
  /** Makes the received snapshot the member's state. A rejection is fatal. */
  readonly install: (snapshot: Snapshot) => Promise<void>;
  readonly deliver: (responses: readonly Message[]) => void;
  /** A fatal error: nothing more may be written. */
  readonly onBroken: (error: unknown) => void;
}

interface Write {
  readonly responses: readonly Message[];
  /** The commit index that this write makes durable; 0 if it writes none. */
  commit: number;
  isDone: boolean;
  readonly onDone?: () => void;
}

export class StorageQueue {
  readonly #options: StorageQueueOptions;
  #hardState: HardState;
  #durableCommit: number;
  /** The highest commit index that is being written or is durable. */
  #writtenCommit: number;
  #writes: Write[] = [];
  /** Storage messages that wait for a snapshot install to finish, since it resets the log. */
  #blocked: StorageMessage[] | undefined;
  #isBroken = false;

  constructor(options: StorageQueueOptions) {
    this.#options = options;
    this.#hardState = options.hardState;
    this.#durableCommit = options.hardState.commit;
    this.#writtenCommit = options.hardState.commit;
  }

  /** The commit index that survives a crash. */
  get durableCommit(): number {
    return this.#durableCommit;
  }

  /** Whether no write is in progress. */
  get isIdle(): boolean {
    return this.#writes.length === 0 && this.#blocked === undefined;
  }

  push(message: StorageMessage): void {
    if (this.#isBroken) return;
    if (this.#blocked !== undefined) {
      this.#blocked.push(message);
      return;
    }
    const { snapshot } = message;
    const write: Write = { responses: message.responses, commit: 0, isDone: false };
    this.#writes.push(write);
    if (snapshot !== undefined) this.#install(message, snapshot, write);
    else this.#append(message, write);
  }

  /**
   * Writes the commit index now, instead of with the next entries, and calls `deliver` once it is
   * durable. Does nothing during a snapshot install, because the write that follows the install
   * includes the commit index.
   */
  syncCommit(): void {
    const isUnderWay = this.#writtenCommit >= this.#hardState.commit;
    if (this.#isBroken || this.#blocked !== undefined || isUnderWay) return;
    const write: Write = { responses: [], commit: 0, isDone: false };
    this.#writes.push(write);
    this.#write([], write);
  }

  /** Tests the disk with a write, and calls `onDone` once that is durable. False if it cannot. */
  probe(onDone: () => void): boolean {
    if (this.#isBroken || this.#blocked !== undefined) return false;
    const write: Write = { responses: [], commit: 0, isDone: false, onDone };
    this.#writes.push(write);
    this.#write([], write);
    return true;
  }

  #append(message: StorageMessage, write: Write): void {
    const state = this.#stateOf(message);
    const before = this.#hardState;
    if (state !== undefined) {
      assert(state.term >= before.term, "the persisted term must not decrease");
      assert(state.commit >= before.commit, "the persisted commit index must not decrease");
      this.#hardState = state;
    }
    const isSynced =
      message.entries.length > 0 ||
      (state !== undefined && (state.term !== before.term || state.vote !== before.vote));
    if (isSynced) {
      if (message.entries.length > 0) this.#options.onEntries(message.entries);
      this.#write(message.entries, write);
      return;
    }
    // If only the commit index changed, defer writing it until the next entries (RA-04).
    if (state !== undefined) this.#options.log.setCommit(state);
    this.#done(write);
  }

  #write(entries: readonly Entry[], write: Write): void {
    this.#options.log
      .append(entries, this.#withCommit(write))
      .then(() => this.#done(write))
      .catch(this.#broken);
  }

  /** Records the current commit index in `write`, and returns the hard state to write. */
  #withCommit(write: Write): HardState {
    write.commit = this.#hardState.commit;
    this.#writtenCommit = write.commit;
    return this.#hardState;
  }

  #stateOf(message: StorageMessage): HardState | undefined {
    if (message.term === 0) return undefined;
    return { term: message.term, vote: message.vote, commit: message.commit };
  }

  #install(message: StorageMessage, snapshot: Snapshot, write: Write): void {
    assert(this.#blocked === undefined, "a snapshot is already being installed");
    const blocked: StorageMessage[] = [];
    this.#blocked = blocked;
    const state = this.#stateOf(message) ?? this.#hardState;
    const { install, onEntries, log } = this.#options;
    const installed = async (): Promise<void> => {
      await install(snapshot);
      this.#blocked = undefined;
      if (this.#isBroken) return;
      this.#hardState = state;
      if (message.entries.length > 0) onEntries(message.entries);
      const written = log.append(message.entries, this.#withCommit(write));
      for (const next of blocked) this.push(next);
      await written;
      this.#done(write);
    };
    installed().catch(this.#broken);
  }

  #done(write: Write): void {
    assert(!write.isDone, "a write completed twice");
    write.isDone = true;
    if (!this.#isBroken) write.onDone?.();
    if (this.#writes[0] !== write || this.#isBroken) return;
    const responses: Message[] = [];
    let count = 0;
    while (this.#writes[count]?.isDone === true) {
      const done = this.#writes[count] as Write;
      for (const response of done.responses) responses.push(response);
      if (done.commit > this.#durableCommit) this.#durableCommit = done.commit;
      count += 1;
    }
    this.#writes = this.#writes.slice(count);
    this.#options.deliver(withoutCoveredAcks(responses));
  }

  readonly #broken = (error: unknown): void => {
    if (this.#isBroken) return;
    this.#isBroken = true;
    this.#writes = [];
    this.#options.onBroken(error);
  };
}
