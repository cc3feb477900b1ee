/**
 * Runs the work of gRPC calls, including all reads of keys, through the fair scheduler, in which
 * clients take turns.
 *
 * A long read is a generator that works in slices, and yields the reason for each pause. Before the
 * first slice, the read waits for a ReadIndex round (unless it is serializable) and is authorized.
 * Before each later slice, it is stopped if the call is over or the member is quarantined. However
 * it stops, its `finally` blocks run, and an exception fails only its call.
 */
import type { Wait } from "#base";
import { type EtcdError, errors } from "#errors";
import type { ServerCall, ServerStream } from "#grpc";
import type { Waiter } from "#member";
import type { Job } from "#scheduler";
import type { RangeRequest, RequestOp, TxnRequest } from "#wire";
import { failThrown, refuseCall, type RpcContext } from "./context.ts";
import { failCall, quarantineErrorOf } from "./status.ts";

/** The default estimate of the memory that one slice of a read allocates. */
export const READ_SLICE_BYTES = 256 * 1024;

/** The reason why a read pauses. After any pause, the read continues in its client's next turn. */
export type Pause =
  /** Undefined if the read has done a full slice of work, or a promise if it waits for the disk. */
  | Wait
  /** The client must first read what it was sent. */
  | "drain"
  /**
   * The read has done a full slice of work, and each slice adds `growthBytes` to a result that is
   * held in memory.
   */
  | { readonly growthBytes: number };

export type Read<T = void> = Generator<Pause, T, void>;

/** Answers a request at once, or returns a `Read` generator that answers it in slices. */
export type Reader<Request> = (
  context: RpcContext,
  call: ServerStream,
  request: Request,
) => Read | undefined;

/** Serves a validated request that only reads. */
export function serveRead<Request extends RangeRequest | TxnRequest>(
  context: RpcContext,
  call: ServerStream,
  request: Request,
  reader: Reader<Request>,
): void {
  const start = (): void => {
    if (call.isOver) return;
    call.trace?.enter("read");
    if ("compare" in request) context.access.requireTxn(call, request);
    else context.access.requireRange(call, request);
    const read = reader(context, call, request);
    if (read !== undefined) drive(context, call, read);
  };
  if (isSerializable(request)) start();
  else context.member.readIndex(new CallJob(context, call, start), call);
}

/** Only a range can ask for a stale read, so a transaction that only compares is linearizable. */
export function isSerializable(request: RangeRequest | TxnRequest): boolean {
  if (!("compare" in request)) return request.serializable;
  const { success, failure } = request;
  if (success.length + failure.length === 0) return false;
  return success.every(isSerializableRange) && failure.every(isSerializableRange);
}

function isSerializableRange(operation: RequestOp): boolean {
  return operation.kind === "range" && operation.range.serializable;
}

/** Runs the first slice of a read at once, and the others in its client's turns. */
export function drive(context: RpcContext, call: ServerStream, read: Read): void {
  const { memory, scheduler } = context.member;
  let pause: Pause;
  let isRunning = false;
  // A running generator cannot be stopped. If a slice ends its own call, `slice` stops the
  // generator afterwards.
  const stop = (): void => void (isRunning || read.return());
  const refuseIfShort = (): void => {
    if (typeof pause !== "object" || pause instanceof Promise) return;
    const refusal = memory?.refusalOf(pause.growthBytes);
    if (refusal !== undefined) throw refusal;
  };
  const later = (): void => {
    call.onDrain = undefined;
    if (call.isOver) return;
    memory?.allocates(READ_SLICE_BYTES);
    scheduler.later(call, () => runStep(context, call, slice));
  };
  const slice = (): void => {
    refuseIfShort();
    let next: IteratorResult<Pause>;
    isRunning = true;
    try {
      next = read.next();
    } finally {
      isRunning = false;
    }
    if (next.done === true || call.isOver) return stop();
    pause = next.value;
    // Check for low memory after the slice as well as before it. Otherwise, in a flood of reads,
    // each read would keep a slice of results in memory until its next turn.
    refuseIfShort();
    if (pause === "drain") call.onDrain = later;
    else if (pause instanceof Promise) void pause.then(later);
    else later();
  };
  call.atEnd(stop);
  slice();
}

/** Runs a call's `step` at once, or in the client's turn if the member is busy. */
export function runInTurn(
  context: RpcContext,
  call: ServerCall,
  requestBytes: number,
  step: () => void,
): void {
  new CallJob(context, call, step).submit(requestBytes);
}

/** One step of a call, queued in the fair scheduler. It may first wait for a ReadIndex round. */
class CallJob implements Job, Waiter<void> {
  readonly #context: RpcContext;
  readonly #call: ServerCall;
  readonly #step: () => void;

  constructor(context: RpcContext, call: ServerCall, step: () => void) {
    this.#context = context;
    this.#call = call;
    this.#step = step;
  }

  /**
   * Queues the step when its ReadIndex round completes. It is not run immediately, because one
   * round can confirm many reads at once.
   */
  done(): void {
    this.submit(0);
  }

  refused(error: EtcdError): void {
    refuseCall(this.#context, this.#call, error);
  }

  submit(requestBytes: number): void {
    this.#call.trace?.enter("queue");
    this.#context.member.scheduler.submit(this.#call, requestBytes, this);
  }

  run(): void {
    this.#call.trace?.leave();
    runStep(this.#context, this.#call, this.#step);
  }

  refuse(): void {
    failCall(this.#call, errors.TooManyRequests);
  }
}

/** Runs a step that has waited, unless the call has ended or the member was quarantined since. */
function runStep(context: RpcContext, call: ServerCall, step: () => void): void {
  if (call.isOver) return;
  try {
    const quarantine = quarantineErrorOf(context.member);
    if (quarantine === undefined) step();
    else if (!context.failover.takesBack(call)) {
      failCall(call, quarantine);
    }
  } catch (error) {
    failThrown(context, call, error);
  }
}
