/** Clients' reads of the local state. A quarantined or corrupt store yields the CORRUPT error. */
import type { ReadTxnOutcome, ResponseCheck } from "#apply";
import type { SlicedTask, Wait } from "#base";
import { isDamage } from "#integrity";
import { type EtcdError, errors } from "#errors";
import type { RangeCursor, RangeQuery } from "#mvcc";
import type { RangeRequest, RangeResponse, RequestOp, TxnRequest } from "#wire";
import type { WatchSink, WatchStream } from "#watch";
import type { MemberKv } from "../common/types.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { WatchPump } from "./watch-pump.ts";

export interface LocalReadsOptions {
  readonly state: CurrentState<
    "checkResponse" | "openRange" | "prepareRange" | "range" | "readTxn" | "select"
  >;
  readonly repair: { readonly isQuarantined: boolean };
  readonly stateRepair: { report(error: Error): void };
  readonly watch: Pick<WatchPump, "openStream">;
}

export class LocalReads implements MemberKv {
  /** Range requests served since startup. */
  ranges = 0;
  readonly #options: LocalReadsOptions;

  constructor(options: LocalReadsOptions) {
    this.#options = options;
  }

  prepareRange(request: RangeRequest): Wait {
    return this.#options.state.current.prepareRange(request);
  }

  range(request: RangeRequest): RangeResponse | EtcdError {
    if (this.#options.repair.isQuarantined) return errors.Corrupt;
    this.ranges += 1;
    try {
      return this.#options.state.current.range(request);
    } catch (error) {
      return this.#failed(error);
    }
  }

  openRange(query: RangeQuery): RangeCursor | EtcdError {
    if (this.#options.repair.isQuarantined) return errors.Corrupt;
    this.ranges += 1;
    try {
      return this.#options.state.current.openRange(query);
    } catch (error) {
      return this.#failed(error);
    }
  }

  select(
    request: RangeRequest,
    onHeld: (bytes: number) => void,
  ): ReadTxnOutcome | SlicedTask<ReadTxnOutcome> {
    if (this.#options.repair.isQuarantined) return errors.Corrupt;
    this.ranges += 1;
    try {
      return this.#options.state.current.select(request, onHeld);
    } catch (error) {
      return this.#failed(error);
    }
  }

  readTxn(request: TxnRequest): ReadTxnOutcome | SlicedTask<ReadTxnOutcome> {
    if (this.#options.repair.isQuarantined) return errors.Corrupt;
    try {
      return this.#options.state.current.readTxn(request);
    } catch (error) {
      return this.#failed(error);
    }
  }

  checkResponse(write: RequestOp): ResponseCheck | SlicedTask<ResponseCheck> {
    if (this.#options.repair.isQuarantined) return errors.Corrupt;
    try {
      return this.#options.state.current.checkResponse(write);
    } catch (error) {
      return this.#failed(error);
    }
  }

  openWatchStream(sink: WatchSink): WatchStream {
    return this.#options.watch.openStream(sink);
  }

  /** Turns corruption into an EtcdError, since a throw inside the Ready loop stops the member. */
  #failed(error: unknown): EtcdError {
    if (!isDamage(error)) throw error;
    this.#options.stateRepair.report(error);
    return errors.Corrupt;
  }
}
