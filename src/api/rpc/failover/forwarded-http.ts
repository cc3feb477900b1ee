/**
 * Forwards HTTP requests of the v2 API to another member. Each request is wrapped in a call of a
 * gRPC method that only members can reach.
 *
 * The first response message has the HTTP status, the headers and the body. If the body is
 * streamed, it follows in further messages instead.
 */
import { toError } from "#base";
import { Code, EtcdError, errors } from "#errors";
import { LocalCall, type Method, type ServerStream, wholeMessages } from "#grpc";
import { type HttpChannel, type HttpRequest, type HttpResponse, identityOfPeer } from "#io";
import { count, object, parseAs, record, string } from "#schema";
import type { RpcOptions } from "../options.ts";
import { ROOT_ONLY, type Scope } from "../policy.ts";
import { failCall } from "../status.ts";
import type { Failover } from "./failover.ts";
import { originOf } from "./protocol.ts";

export const HTTP_PATH = "/holdfastpb.Forwarding/Http";

/** A forwarded request starts with this line of JSON, followed by the body. */
const REQUEST_HEAD = object({ method: string, target: string, path: string, contentType: string });
/** The first message of a response. If `body` is absent, the body follows in further messages. */
const RESPONSE_HEAD = object({ status: count, headers: record(string), body: string.optional() });

/**
 * Encodes text as a gRPC response message. The forwarding member normally rewrites the protobuf
 * header at the start of a response. The leading zero byte shows that this message has none.
 */
const encodeText = (text: string): Buffer => Buffer.from(`\0${text}`);

type Outcome = HttpResponse | EtcdError | undefined;

/** Forwards an HTTP request to a peer. Resolves to undefined if it should be served locally. */
export function forwardHttp(
  failover: Failover,
  request: HttpRequest,
  scope: Scope,
): Promise<Outcome> {
  const { promise, resolve } = Promise.withResolvers<Outcome>();
  const { method, target, path, headers, peer, hasLeft } = request;
  const duration = scope === "write" ? "short" : "long";
  const policy = {
    ...ROOT_ONLY,
    scope,
    duration,
    audit: { when: "composite" },
    gateway: [],
  } as const;
  const local = { policy, serve: (call: ServerStream) => call.fail(Code.UNIMPLEMENTED, "") };
  const handle = (call: ServerStream, bytes: Buffer): void => failover.enter(call, local, bytes);
  const value = headers["authorization"];
  const metadata = value === undefined ? [] : [{ name: "authorization", value }];
  let body: StreamedBody | undefined;
  const onMessage = (message: Buffer): boolean => {
    const text = message.toString("utf8", 1);
    if (body !== undefined) return body.write(text);
    const head = parseAs(RESPONSE_HEAD, text) ?? { status: 502, headers: {}, body: "" };
    if (head.body === undefined) body = new StreamedBody(call);
    resolve({ ...head, body: head.body ?? "", ...(body && { stream: body.open }) });
    return true;
  };
  const onStatus = (code: Code, text: string): void => {
    body?.end(code === Code.OK);
    // UNIMPLEMENTED means "serve it locally". A peer without the v2 API also returns it.
    /**
     * A v2 request could not be forwarded to another member. Sent as v2 error 300, with the message
     * of the underlying failure.
     */
    resolve(code === Code.UNIMPLEMENTED ? undefined : new EtcdError("NotForwarded", code, text));
  };
  const call: LocalCall = new LocalCall(
    { path: HTTP_PATH, method: { kind: "server_stream", handle } },
    { peer, metadata, hasLeft, deadlineMs: Number.POSITIVE_INFINITY },
    wholeMessages(onMessage, onStatus),
  );
  call.identity = identityOfPeer(peer);
  const head = JSON.stringify({ method, target, path, contentType: headers["content-type"] ?? "" });
  call.request(Buffer.concat([Buffer.from(`${head}\n`), request.body]));
  return promise;
}

/** Buffers the chunks of a forwarded response until the client's response stream is open. */
class StreamedBody {
  readonly #call: LocalCall;
  readonly #early: (() => void)[] = [];
  #channel: HttpChannel | undefined;

  constructor(call: LocalCall) {
    this.#call = call;
  }

  readonly open = (channel: HttpChannel): void => {
    this.#channel = channel;
    channel.onDrain = () => this.#call.drained();
    channel.onClose = () => this.#call.cancel();
    for (const step of this.#early.splice(0)) step();
    this.#call.drained();
  };

  write(text: string): boolean {
    if (this.#channel !== undefined) return this.#channel.write(text);
    this.#early.push(() => this.write(text));
    return false;
  }

  end(isComplete: boolean): void {
    if (this.#channel === undefined) this.#early.push(() => this.end(isComplete));
    else if (isComplete) this.#channel.end();
    else this.#channel.abort();
  }
}

/** The gRPC method with which the serving member handles a forwarded HTTP request. */
export function httpMethod({ member, serveHttp }: RpcOptions): Method {
  const handle = (call: ServerStream, bytes: Buffer): void => {
    if (member.serving.state !== "serving") return failCall(call, errors.NoConnection);
    const request = requestOf(call, bytes);
    const response = request && serveHttp?.(request);
    if (response === undefined) return call.fail(Code.UNIMPLEMENTED, "");
    response
      .then((ready) => respond(call, ready))
      .catch((error: unknown) => call.fail(Code.INTERNAL, toError(error).message));
  };
  return { kind: "server_stream", handle };
}

function requestOf(call: ServerStream, bytes: Buffer): HttpRequest | undefined {
  const end = bytes.indexOf("\n");
  const head = parseAs(REQUEST_HEAD, bytes.toString("utf8", 0, end));
  if (head === undefined) return undefined;
  const { method, target, path, contentType } = head;
  const { address, isTls } = call.peer;
  const authorization = call.metadata("authorization");
  return {
    ...{ method, target, path, query: new URLSearchParams(target.replace(/^[^?]*/, "")) },
    headers: { "content-type": contentType, ...(authorization !== undefined && { authorization }) },
    body: bytes.subarray(end + 1),
    peer: originOf(call)?.trustsCertificate === true ? call.peer : { address, isTls },
    isWebSocket: false,
    hasLeft: () => call.isOver,
    onGone: (run) => call.atEnd(run),
  };
}

function respond(call: ServerStream, { status, headers, body, stream }: HttpResponse): void {
  const whole = stream === undefined ? body.toString() : undefined;
  call.send(encodeText(JSON.stringify({ status, headers, body: whole })));
  if (stream === undefined) return call.end();
  const channel: HttpChannel = {
    onDrain: undefined,
    onClose: undefined,
    onMessage: undefined,
    write: (text) => call.send(encodeText(text)),
    pause: () => call.pauseMessages(),
    resume: () => call.resumeMessages(),
    end: () => call.end(),
    abort: () => call.fail(Code.ABORTED, "the response was aborted"),
  };
  call.onDrain = () => channel.onDrain?.();
  stream(channel);
  call.atEnd(() => channel.onClose?.());
}
