/** Records when each stage of a traced call starts and ends. Spans are built from these times. */
import type { CallStage, CallTrace, Clock } from "#io";
import type { LogTimes } from "./log-times.ts";

/** The most stages recorded for one call. Later stages are omitted. */
export const STAGES_MAX = 16;

/** One stage of a traced call. Its times are in milliseconds on the monotonic clock. */
export interface Stage {
  readonly name: CallStage | "disk" | "apply_wait" | "apply";
  readonly startMs: number;
  endMs: number;
  attributes?: Readonly<Record<string, number | boolean>>;
  child?: Stage;
}

export interface RecordedCall {
  /** The gRPC status. */
  readonly code: number;
  readonly startMs: number;
  readonly endMs: number;
  readonly stages: readonly Stage[];
}

export function spanCountOf({ stages }: RecordedCall): number {
  return 1 + stages.length + stages.filter(({ child }) => child !== undefined).length;
}

export interface RecorderOptions {
  readonly clock: Clock;
  readonly logTimes: LogTimes;
  readonly startMs: number;
  /** Whether to record stages. False for a stream, because its requests overlap. */
  readonly hasStages: boolean;
  readonly onEnded: (call: RecordedCall) => void;
}

export class CallRecorder implements CallTrace {
  readonly #options: RecorderOptions;
  readonly #stages: Stage[] = [];
  #current: Stage | undefined = undefined;
  #isEnded = false;

  constructor(options: RecorderOptions) {
    this.#options = options;
  }

  enter(name: CallStage): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#close(nowMs);
    const last = this.#stages.at(-1);
    // Merge consecutive stages of the same name. For example, a write queues for the main thread
    // and then for a Raft batch, and the trace shows this as one wait.
    if (last?.name === name && !this.#isEnded) this.#current = last;
    // Start the first wait at the call's arrival, to include the time spent behind other requests
    // from the same socket read.
    else if (last === undefined && name === "queue") this.#open(name, this.#options.startMs);
    else this.#open(name, nowMs);
  }

  leave(): void {
    this.#close(this.#options.clock.monotonicMs());
  }

  applying(index: number): void {
    const raft = this.#current;
    if (raft?.name !== "raft") return;
    const { clock, logTimes } = this.#options;
    const nowMs = clock.monotonicMs();
    const committedMs = logTimes.committedAtMs(index) ?? nowMs;
    raft.attributes = { "raft.index": index };
    const write = logTimes.writeOf(index);
    if (write !== undefined) {
      const { first, last, startMs, endMs } = write;
      // A majority can commit an entry before this member's own write of it has finished.
      const attributes = { "wal.entries": last - first + 1, "wal.synced": endMs !== undefined };
      raft.child = { name: "disk", startMs, endMs: endMs ?? nowMs, attributes };
    }
    this.#close(committedMs);
    this.#open("apply_wait", committedMs);
    this.#close(nowMs);
    this.#open("apply", nowMs);
  }

  ended(code: number): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    const { clock, startMs, onEnded } = this.#options;
    const endMs = clock.monotonicMs();
    this.#close(endMs);
    onEnded({ code, startMs, endMs, stages: this.#stages });
  }

  #open(name: Stage["name"], startMs: number): void {
    if (this.#isEnded || !this.#options.hasStages || this.#stages.length >= STAGES_MAX) return;
    this.#current = { name, startMs, endMs: startMs };
    this.#stages.push(this.#current);
  }

  #close(endMs: number): void {
    if (this.#current !== undefined) this.#current.endMs = endMs;
    this.#current = undefined;
  }
}
