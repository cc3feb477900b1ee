/** The stages of a traced call. Each stage becomes a span of the same name. */
export type CallStage = "queue" | "read_index" | "read" | "raft";

/** Records where a sampled call spends its time. A stage lasts until the next one begins. */
export interface CallTrace {
  enter(stage: CallStage): void;
  /** Ends the current stage without beginning another. */
  leave(): void;
  /** Records that the member is starting to apply the call's log entry. Ends the `raft` stage. */
  applying(index: number): void;
  /** Ends the trace with gRPC status `code` (0 for success). Later method calls are ignored. */
  ended(code: number): void;
}

/**
 * Is told how far the Raft log has been written, synced and committed, so that a call's trace can
 * show when its log entry reached each stage.
 */
export interface LogProgress {
  /**
   * Called when entries `first` to `last` are handed to the WAL. They replace any previously
   * written entries from `first` on.
   */
  writing(first: number, last: number): void;
  /** The log is durable up to `index` on this member. */
  durable(index: number): void;
  /** The entries up to `index` are committed, and were queued to be applied. */
  committed(index: number): void;
}
