/**
 * The etcdserverpb.KV service. Each handler decodes and validates its request, proposes a write or
 * reads the store, and encodes the response. A write allocates only one small object to await its
 * result. Range and RangeStream are in range.ts.
 */
import { type EtcdError, errors } from "#errors";
import {
  type ApplyResponse,
  isReadOnlyTxn,
  type ReadTxnOutcome,
  responseTooLarge,
  tooManyBytes,
} from "#apply";
import { denials, keysOf } from "#audit/call-fields";
import { RESPONSE_BYTES_MAX, SlicedTask } from "#base";
import type { ServerStream } from "#grpc";
import type { Waiter } from "#member";
import {
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  encodeCompactionResponse,
  encodeDeleteRangeResponse,
  encodePutResponse,
  encodeTxnResponse,
  sizeFramedPairs,
  sizeHeaderField,
  sizeTxnResponseBody,
  type TxnRequest,
  type TxnResponse,
} from "#wire";
import {
  afterReadIndex,
  answering,
  attempt,
  failThrown,
  headerOf,
  proposerOf,
  refuseCall,
  type RpcContext,
} from "./context.ts";
import { failCall } from "./status.ts";
import { meterTxn } from "./metering.ts";
import { emptyResponseTo, namesKey } from "./nested-txn.ts";
import { ROOT_ONLY, type Scope } from "./policy.ts";
import { proposeWrite } from "./propose-write.ts";
import { range, rangeStream } from "./range.ts";
import { confirmingRoot, type Service } from "./service.ts";
import { isSerializable, type Read, serveRead } from "./turns.ts";
import { checkDeleteRange, checkPut, checkTxn } from "./validate.ts";
import { finished, respondWhole } from "./whole-responses.ts";

const POLICY = {
  ...ROOT_ONLY,
  caller: "handler",
  scope: "write",
  isRateLimited: true,
  isScheduled: true,
} as const;
/** The field `deleted`: a tag and a varint. */
const COUNT_FIELD_BYTES_MAX = 11;
const RANGE_AUDIT = denials((bytes) => keysOf({ kind: "range", range: decodeRangeRequest(bytes) }));

export const KV: Service = {
  name: "etcdserverpb.KV",
  methods: {
    Range: {
      ...POLICY,
      isServedByLearner: (bytes) => decodeRangeRequest(bytes).serializable,
      scope: rangeScope,
      handle: range,
      audit: RANGE_AUDIT,
      gateway: ["kv/range"],
    },
    Put: {
      ...POLICY,
      handle: put,
      audit: denials((bytes) => keysOf({ kind: "put", put: decodePutRequest(bytes) })),
      gateway: ["kv/put"],
    },
    DeleteRange: {
      ...POLICY,
      handle: deleteRange,
      audit: denials((bytes) =>
        keysOf({ kind: "deleteRange", deleteRange: decodeDeleteRangeRequest(bytes) }),
      ),
      gateway: ["kv/deleterange"],
    },
    Txn: {
      ...POLICY,
      scope: txnScope,
      handle: txn,
      audit: denials((bytes) => keysOf({ kind: "txn", txn: decodeTxnRequest(bytes) })),
      gateway: ["kv/txn"],
    },
    Compact: {
      ...ROOT_ONLY,
      scope: "write",
      handle: confirmingRoot(compact),
      audit: denials((bytes) => ({ compactRevision: decodeCompactionRequest(bytes).revision })),
      gateway: ["kv/compaction"],
    },
    RangeStream: {
      ...POLICY,
      kind: "server_stream",
      scope: rangeScope,
      handle: rangeStream,
      audit: RANGE_AUDIT,
      gateway: [],
    },
  },
};

function rangeScope(bytes: Buffer): Scope {
  const { key, rangeEnd, serializable } = decodeRangeRequest(bytes);
  // `etcdctl endpoint health` and other probes read this key to check the member itself.
  if (key === "health" && rangeEnd === "") return "member";
  return serializable ? "store" : "read";
}

function txnScope(bytes: Buffer): Scope {
  const request = decodeTxnRequest(bytes);
  if (!isReadOnlyTxn(request)) return "write";
  return isSerializable(request) ? "store" : "read";
}

/** Sends the response to a write once its log entry has been applied. */
class WriteCall implements Waiter<ApplyResponse> {
  readonly #context: RpcContext;
  readonly #call: ServerStream;

  constructor(context: RpcContext, call: ServerStream) {
    this.#context = context;
    this.#call = call;
  }

  /**
   * Sends the response. An exception fails only this call, as with `answering`, which is not used
   * here because it would allocate a closure for each write.
   */
  done(response: ApplyResponse): void {
    try {
      this.#respond(response);
    } catch (error) {
      failThrown(this.#context, this.#call, error);
    }
  }

  #respond(response: ApplyResponse): void {
    const { member, writer } = this.#context;
    const call = this.#call;
    switch (response.kind) {
      case "put":
        writer.reset();
        encodePutResponse(writer, headerOf(member, response.put.revision), response.put);
        return call.respond(writer.view());
      case "deleteRange": {
        const { deleteRange } = response;
        const header = headerOf(member, deleteRange.revision);
        const bytes =
          sizeHeaderField(header) + COUNT_FIELD_BYTES_MAX + sizeFramedPairs(deleteRange.prevKvs);
        if (bytes > RESPONSE_BYTES_MAX) return failAfterWrite(call, bytes);
        return respondWhole(this.#context, call, bytes, (into, later) =>
          encodeDeleteRangeResponse(into, header, deleteRange, later),
        );
      }
      case "txn":
        return respondTxn(this.#context, call, response.txn, true);
      case "responseTooLarge":
        return failCall(call, response.error);
      default:
        return failCall(call, errors.Stopped);
    }
  }

  refused(error: EtcdError): void {
    refuseCall(this.#context, this.#call, error);
  }
}

/** For a response whose records fit into a message, but not together with its other fields. */
function failAfterWrite(call: ServerStream, bytes: number): void {
  failCall(call, responseTooLarge(tooManyBytes(bytes, RESPONSE_BYTES_MAX), "done"));
}

function put(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const request = decodePutRequest(bytes);
  call.meter?.keys(request.key, "");
  const refusal = checkPut(request);
  if (refusal !== undefined) return failCall(call, refusal);
  proposeWrite(context, call, { kind: "put", put: request }, new WriteCall(context, call));
}

function deleteRange(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const request = decodeDeleteRangeRequest(bytes);
  call.meter?.keys(request.key, request.rangeEnd);
  const refusal = checkDeleteRange(request);
  if (refusal !== undefined) return failCall(call, refusal);
  const waiter = new WriteCall(context, call);
  proposeWrite(context, call, { kind: "deleteRange", deleteRange: request }, waiter);
}

function txn(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const request = decodeTxnRequest(bytes);
  meterTxn(call, request);
  const refusal = checkTxn(request, context.txnOpsMax);
  if (refusal !== undefined) return failCall(call, refusal);
  clearNegativeRevisions(request);
  if (isReadOnlyTxn(request)) serveRead(context, call, request, readTxn);
  else writeTxn(context, call, request);
}

/**
 * A negative revision means the current one. In a committed transaction, etcd takes it for a
 * compacted revision, so it is replaced before the request is proposed.
 */
function clearNegativeRevisions({ success, failure }: TxnRequest): void {
  for (const branch of [success, failure]) {
    for (const op of branch) {
      if (op.kind === "txn") clearNegativeRevisions(op.txn);
      else if (op.kind === "range" && op.range.revision < 0) op.range.revision = 0;
    }
  }
}

function writeTxn(context: RpcContext, call: ServerStream, request: TxnRequest): void {
  const { access, member } = context;
  if (access.isAnonymous(call) && !namesKey(request)) {
    // As in etcd, nested empty transactions need no permission. Answer without proposing them.
    const respond = (): void =>
      respondTxn(context, call, { ...emptyResponseTo(request), revision: member.currentRevision });
    return afterReadIndex(context, call, respond);
  }
  proposeWrite(context, call, { kind: "txn", txn: request }, new WriteCall(context, call));
}

function readTxn(context: RpcContext, call: ServerStream, request: TxnRequest): Read | undefined {
  const started = context.member.kv.readTxn(request);
  if (started instanceof SlicedTask) return finishTxn(context, call, started);
  return void answerTxn(context, call, started);
}

function* finishTxn(
  context: RpcContext,
  call: ServerStream,
  task: SlicedTask<ReadTxnOutcome>,
): Read {
  answerTxn(context, call, yield* finished(task));
}

function answerTxn(context: RpcContext, call: ServerStream, outcome: ReadTxnOutcome): void {
  if ("code" in outcome) refuseCall(context, call, outcome);
  else respondTxn(context, call, outcome);
}

function respondTxn(
  context: RpcContext,
  call: ServerStream,
  response: TxnResponse,
  hasWritten = false,
): void {
  const header = headerOf(context.member, response.revision);
  const bytes = sizeHeaderField(header) + sizeTxnResponseBody(response);
  if (hasWritten && bytes > RESPONSE_BYTES_MAX) return failAfterWrite(call, bytes);
  respondWhole(context, call, bytes, (writer, later) =>
    encodeTxnResponse(writer, header, response, later),
  );
}

function compact(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const request = decodeCompactionRequest(bytes);
  const { member, writer } = context;
  const answer = (revision: number) => {
    writer.reset();
    encodeCompactionResponse(writer, headerOf(member, revision));
    call.respond(writer.view());
  };
  const stopped = () => failCall(call, errors.Stopped);
  const whenFinished = (step: () => void): void => {
    member.maintenance.compactionFinished().then(() => attempt(context, call, step), stopped);
  };
  const waiter = answering<ApplyResponse>(context, call, (response) => {
    if (response.kind !== "compaction") return stopped();
    if (!request.physical) return answer(response.revision);
    whenFinished(() => answer(member.currentRevision));
  });
  // As in etcd, a client that repeats the request after a timeout waits for its first attempt.
  const refused = (error: EtcdError): void => {
    if (request.physical && error === errors.Compacted) whenFinished(() => waiter.refused(error));
    else waiter.refused(error);
  };
  const proposal = { kind: "compaction", compaction: request } as const;
  member.propose(proposal, { ...waiter, refused }, proposerOf(context, call));
}
