/**
 * Runs one call of the JSON gateway. It converts JSON requests to protobuf for the gRPC handler,
 * and converts the handler's responses back to JSON.
 *
 * Both conversions run in small steps and with flow control, so that large input or output does not
 * block the event loop or fill memory.
 */
import { Code } from "#errors";
import { type CallOrigin, LocalCall, type LocalReceiver, type MethodStats } from "#grpc";
import { type PeerInfo, UNREAD_DROPPED, type UnreadResponse } from "#io";
import type { ServedMethod } from "#rpc";
import type { Scheduler } from "#scheduler";
import { InvalidJson, JsonReader } from "./json-reader.ts";
import { jsonToProto } from "./json-to-proto.ts";
import type { ResponseOutput } from "./outputs.ts";
import { ProtoToJson } from "./proto-to-json.ts";
import type { MethodTypes } from "./schema.ts";

/** Bytes of a response that are transcoded in one event-loop iteration: about 2 ms. */
const SLICE_BYTES = 256 * 1024;
/** A unary response with more JSON text than this is sent as a chunked HTTP response. */
const UNARY_TEXT_MAX = 256 * 1024;
/**
 * A stream's messages up to this size are sent as one HTTP chunk each, because some clients parse
 * every chunk as a complete JSON value.
 */
const STREAM_TEXT_MAX = 16 * 1024 * 1024;
/** Requests of a stream that are decoded in one event-loop iteration. */
const REQUESTS_PER_SLICE = 64;

export interface Target {
  readonly path: string;
  readonly method: ServedMethod;
  readonly stats?: MethodStats;
  readonly types: MethodTypes;
  /** The request size limit, as for gRPC. Larger requests fail with ResourceExhausted. */
  readonly messageBytesMax: number;
}

export class JsonCall implements LocalReceiver, UnreadResponse {
  readonly call: LocalCall;
  /** Called whenever all requests received so far have been passed to the gRPC handler. */
  onInputTaken = (): void => {};
  /** Called with the status when the handler has ended the call. */
  onEnded: ((code: Code) => void) | undefined;
  readonly #target: Target;
  readonly #output: ResponseOutput;
  readonly #scheduler: Scheduler;
  readonly #unread: Set<UnreadResponse> | undefined;
  readonly #inputs: JsonReader[] = [];
  #hasRequest = false;
  #isFeeding = false;
  #encoder: ProtoToJson | undefined;
  #text = "";
  /** Queued work on the response, waiting for the next event-loop iteration or a slow client. */
  #backlog: (() => void)[] = [];
  /** The size of the chunks that the backlog has kept since it was last empty. */
  #backlogBytes = 0;
  #isOutputFull = false;
  #isPumping = false;

  constructor(
    target: Target,
    caller: CallOrigin,
    output: ResponseOutput,
    { scheduler, unread }: { scheduler: Scheduler; unread?: Set<UnreadResponse> },
  ) {
    this.#unread = unread;
    this.#target = target;
    this.#output = output;
    this.#scheduler = scheduler;
    this.call = new LocalCall(target, caller, this);
    this.call.onResume = () => this.#feedSoon();
    output.onDrain = () => {
      this.#isOutputFull = false;
      this.#pumpSoon();
    };
  }

  /** Cancels the call because the client has disconnected. */
  cancel(): void {
    this.call.cancel();
    this.#clearBacklog();
  }

  get peer(): PeerInfo {
    return this.call.peer;
  }

  get heldBytes(): number {
    return this.#backlogBytes + this.#text.length;
  }

  destroy(): void {
    this.cancel();
    this.#output.finish(Code.UNAVAILABLE, UNREAD_DROPPED);
  }

  #clearBacklog(): void {
    this.#backlog = [];
    this.#backlogBytes = 0;
    this.#unread?.delete(this);
  }

  // ---- requests ----

  /** Queues a request body or WebSocket message, which may contain any number of JSON objects. */
  addInput(bytes: Buffer): void {
    // Ignore the input if the call is over, or if it takes a single request and already has it.
    if (this.call.isOver || this.#hasRequest) return this.onInputTaken();
    this.#inputs.push(new JsonReader(bytes));
    if (!this.#isFeeding) this.#feed();
  }

  #feedSoon(): void {
    if (this.#isFeeding || this.#inputs.length === 0) return;
    this.#isFeeding = true;
    this.#scheduler.later(this.call, () => {
      this.#isFeeding = false;
      this.#feed();
    });
  }

  #feed(): void {
    const { call } = this;
    for (let count = 0; count < REQUESTS_PER_SLICE; count += 1) {
      const [reader] = this.#inputs;
      if (reader === undefined || call.isOver) return this.onInputTaken();
      if (call.isPaused) return;
      const message = this.#nextRequest(reader);
      if (message === undefined || this.#hasRequest) this.#inputs.shift();
      if (message !== undefined) call.request(message);
    }
    if (this.#inputs.length === 0) this.onInputTaken();
    else this.#feedSoon();
  }

  /** Encodes the next JSON request as protobuf. Undefined at the end of input, or on failure. */
  #nextRequest(reader: JsonReader): Buffer | undefined {
    const { method, types, messageBytesMax: max } = this.#target;
    this.#hasRequest = method.kind !== "stream";
    try {
      // An empty body is an empty request.
      const json = reader.next() ?? (this.#hasRequest ? {} : undefined);
      const message = json === undefined ? undefined : jsonToProto(types.request, json);
      if (message === undefined || message.length <= max) return message;
      const text = `grpc: received message larger than max (${message.length} vs. ${max})`;
      this.call.fail(Code.RESOURCE_EXHAUSTED, text);
    } catch (error) {
      if (!(error instanceof InvalidJson)) throw error;
      this.call.fail(Code.INVALID_ARGUMENT, error.message);
    }
    return undefined;
  }

  // ---- responses ----

  onMessageStart(lengthBytes: number): void {
    this.#inOrder(() => {
      this.#encoder = new ProtoToJson(this.#target.types.response, lengthBytes);
      this.#text = this.#target.method.kind === "unary" ? "" : '{"result":';
    });
  }

  onChunk(chunk: Buffer): boolean {
    if (this.#backlog.length === 0 && chunk.length <= SLICE_BYTES) {
      this.#transcode(chunk);
      return !this.#isOutputFull;
    }
    const copy = Buffer.from(chunk);
    this.#backlogBytes += copy.length;
    this.#unread?.add(this);
    for (let at = 0; at === 0 || at < copy.length; at += SLICE_BYTES) {
      this.#backlog.push(() => this.#transcode(copy.subarray(at, at + SLICE_BYTES)));
    }
    this.#pumpSoon();
    return false;
  }

  onStatus(code: Code, message: string): void {
    this.onEnded?.(code);
    this.#inOrder(() => this.#output.finish(code, message));
  }

  #inOrder(step: () => void): void {
    if (this.#backlog.length === 0) step();
    else this.#backlog.push(step);
  }

  #transcode(chunk: Buffer): void {
    const encoder = this.#encoder as ProtoToJson;
    const isUnary = this.#target.method.kind === "unary";
    this.#text += encoder.push(chunk);
    const { isComplete } = encoder;
    if (!isComplete && this.#text.length < (isUnary ? UNARY_TEXT_MAX : STREAM_TEXT_MAX)) return;
    const text = isComplete && !isUnary ? `${this.#text}}` : this.#text;
    this.#text = "";
    if (!this.#output.write(text, isComplete)) this.#isOutputFull = true;
  }

  #pumpSoon(): void {
    if (this.#isPumping || this.#isOutputFull) return;
    this.#isPumping = true;
    this.#scheduler.later(this.call, () => {
      this.#isPumping = false;
      this.#backlog.shift()?.();
      if (this.#backlog.length > 0) return this.#pumpSoon();
      this.#clearBacklog();
      if (!this.#isOutputFull) this.call.drained();
    });
  }
}
