/** Clients' reads of the local state. A quarantined or corrupt store yields the CORRUPT error. */
import type { ReadTxnOutcome } from "#apply";
import type { SlicedTask, Wait } from "#base";
import { isDamage } from "#integrity";
import { type EtcdError, errors } from "#errors";
import type { RangeCursor, RangeQuery } from "#mvcc";
import type { RangeRequest, RangeResponse, TxnRequest } from "#wire";
import { RECENT_READ_MS } from "../common/limits.ts";
import type { WatchSink, WatchStream } from "#watch";
import type { MemberKv } from "../common/types.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { WatchPump } from "./watch-pump.ts";

export interface LocalReadsOptions {
  readonly state: CurrentState<"openRange" | "prepareRange" | "range" | "readTxn">;
  readonly repair: { readonly isQuarantined: boolean };
  readonly stateRepair: { report(error: Error): void };
  readonly watch: Pick<WatchPump, "openStream">;
}

export class LocalReads implements MemberKv {
  /** Range requests served since startup. */
  ranges = 0;
  /** A client has read within the last `RECENT_READ_MS`. */
  isRecent = false;
  readonly #options: LocalReadsOptions;
  #nowMs = 0;
  #lastAtMs = 0;

  constructor(options: LocalReadsOptions) {
    this.#options = options;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (nowMs - this.#lastAtMs > RECENT_READ_MS) this.isRecent = false;
  }

  prepareRange(request: RangeRequest): Wait {
    return this.#options.state.current.prepareRange(request);
  }

  range(request: RangeRequest): RangeResponse | EtcdError {
    if (!this.#admits()) return errors.Corrupt;
    this.ranges += 1;
    try {
      return this.#options.state.current.range(request);
    } catch (error) {
      return this.#failed(error);
    }
  }

  openRange(query: RangeQuery): RangeCursor | EtcdError {
    if (!this.#admits()) return errors.Corrupt;
    this.ranges += 1;
    try {
      return this.#options.state.current.openRange(query);
    } catch (error) {
      return this.#failed(error);
    }
  }

  readTxn(request: TxnRequest): ReadTxnOutcome | SlicedTask<ReadTxnOutcome> {
    if (!this.#admits()) return errors.Corrupt;
    try {
      return this.#options.state.current.readTxn(request);
    } catch (error) {
      return this.#failed(error);
    }
  }

  openWatchStream(sink: WatchSink): WatchStream {
    return this.#options.watch.openStream(sink);
  }

  #admits(): boolean {
    this.isRecent = true;
    this.#lastAtMs = this.#nowMs;
    return !this.#options.repair.isQuarantined;
  }

  /** Turns corruption into an EtcdError, since a throw inside the Ready loop stops the member. */
  #failed(error: unknown): EtcdError {
    if (!isDamage(error)) throw error;
    this.#options.stateRepair.report(error);
    return errors.Corrupt;
  }
}
