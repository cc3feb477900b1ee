/** A scripted run for the tests of the checkers. Each recorded step advances time by 100 ms. */
import type {
  HistoryEvent,
  Operation,
  Outcome,
  Pair,
  Problem,
  Request,
  Result,
  RunRecord,
  WatchRecord,
  WatchRequest,
} from "./history.ts";
import { kv, range, Recorder } from "./history.ts";
import { Replay } from "./replay.ts";
import { deletedPair } from "./specification.ts";
import type { StoreContent } from "./store-checks.ts";
import { checkRun } from "./checker.ts";

export interface Open {
  /** Responds at this revision, with the given results or else the correct ones. */
  done(revision: number, results?: readonly Result[], isSuccess?: boolean): void;
  refused(error: string): void;
}

export class HandWrittenRun {
  #nowMs = 0;
  readonly recorder = new Recorder(() => (this.#nowMs += 100));
  readonly chronicle = new Map<number, HistoryEvent[]>();
  readonly replay = new Replay();
  leasesLeft: string[] = [];
  stores: StoreContent[] = [];

  /** Records what the members applied at the next revision. */
  happens(...events: HistoryEvent[]): number {
    const revision = this.replay.revision + 1;
    this.chronicle.set(revision, events);
    this.replay.append(revision, events);
    return revision;
  }

  put(key: string, value: string, lease = "0"): number {
    const { events } = this.replay.execute(kv([{ kind: "put", key, value, lease }]));
    return this.happens(...events);
  }

  delete(...keys: string[]): number {
    const revision = this.replay.revision + 1;
    return this.happens(
      ...keys.map((key): HistoryEvent => ({ type: "delete", pair: deletedPair(key, revision) })),
    );
  }

  call(request: Request, client = "c"): Open {
    const call = this.recorder.call(client, "m1", request);
    const answer = (outcome: Outcome): void => this.recorder.returned(call, outcome);
    return {
      done: (revision, results, isSuccess) => {
        const isKv = request.kind === "kv";
        const isWrite = isKv && request.success.some(({ kind }) => kind !== "range");
        const base = isWrite ? revision - 1 : revision;
        const due = isKv ? this.replay.execute(request, base) : { isSuccess: true, results: [] };
        const response = {
          revision,
          isSuccess: isSuccess ?? due.isSuccess,
          results: results ?? due.results,
          ttlSeconds: request.kind === "grant" ? request.ttlSeconds : 0,
        };
        answer({ kind: "ok", response });
      },
      refused: (error) => answer({ kind: "refused", error }),
    };
  }

  /** A put that is called, applied and acknowledged at once. */
  putNow(key: string, value: string, lease = "0"): number {
    const open = this.call(putOf(key, value, lease));
    const revision = this.put(key, value, lease);
    open.done(revision);
    return revision;
  }

  readNow(key: string, revision = this.replay.revision): void {
    this.call(kv([range(key)])).done(revision);
  }

  pause(ms: number): void {
    this.#nowMs += ms;
  }

  watch(request: Partial<WatchRequest> = {}, createdRevision = 1): WatchRecord {
    const watch = this.recorder.watch("w", "m1", { ...EVERYTHING, ...request });
    watch.createdRevision = createdRevision;
    return watch;
  }

  /** One response with everything that happened at these revisions. */
  show(watch: WatchRecord, ...revisions: number[]): void {
    const events = revisions.flatMap((revision) => this.chronicle.get(revision) ?? []);
    this.showEvents(watch, events);
  }

  showEvents(watch: WatchRecord, events: readonly HistoryEvent[], isFragment = false): void {
    const revision = this.replay.revision;
    this.recorder.responded(watch, { ...RESPONSE, revision, events, isFragment });
  }

  progress(watch: WatchRecord, revision: number): void {
    this.recorder.responded(watch, { ...RESPONSE, revision, isProgress: true });
  }

  cancel(watch: WatchRecord, compactRevision: number): void {
    const { revision } = this.replay;
    this.recorder.responded(watch, { ...RESPONSE, revision, isCanceled: true, compactRevision });
  }

  get record(): RunRecord {
    const { calls, watches } = this.recorder;
    return { calls, watches, chronicle: this.chronicle, endRevision: this.replay.revision };
  }

  problems(): Problem[] {
    const { leasesLeft, stores } = this;
    const ending = { leasesLeft, leaseToleranceMs: 0, compactedRevision: 0, stores };
    return checkRun(this.record, ending);
  }

  /** The names of the checks that failed. */
  get found(): string[] {
    return [...new Set(this.problems().map(({ check }) => check))];
  }
}

const EVERYTHING: WatchRequest = {
  key: "a",
  rangeEnd: "z",
  startRevision: 1,
  wantsPrevious: false,
  wantsProgress: false,
  filter: "none",
};

const RESPONSE = {
  events: [],
  isProgress: false,
  isFragment: false,
  isCanceled: false,
  compactRevision: 0,
};

export function putOf(key: string, value: string, lease = "0"): Request {
  return kv([{ kind: "put", key, value, lease } satisfies Operation]);
}

export function deleteOf(key: string): Request {
  return kv([{ kind: "delete", key, rangeEnd: "" }]);
}

export function withPrevious(event: HistoryEvent, previous: Pair | undefined): HistoryEvent {
  return { ...event, previous };
}
