/**
 * Serves the calls that other members forward. Each goes to the usual gRPC handler under the
 * identity of the original client, so permissions, quotas and the audit log apply as usual.
 */
import { GRPC_OVERHEAD_BYTES } from "#base";
import { Code, errors } from "#errors";
import { GRPC_LIMITS_DEFAULT, GrpcServer, type Method, type ServerStream } from "#grpc";
import type { Connection, PeerInfo } from "#io";
import type { CallingPeer } from "#member";
import type { ServedMethods } from "../policy.ts";
import type { RpcOptions } from "../options.ts";
import { failCall } from "../status.ts";
import { HTTP_PATH, httpMethod } from "./forwarded-http.ts";
import {
  CERTIFICATE_REFUSED,
  CHAIN_FIELD,
  decodeField,
  ForwardedCall,
  type ForwardedPeer,
  ORIGIN,
  ORIGIN_FIELD,
  type PeerStatus,
  STATUS_PATH,
} from "./protocol.ts";

/**
 * A forwarded call that took more than this many election timeouts to arrive is refused, since its
 * client may have given up.
 */
const DELAY_ELECTION_TIMEOUTS_MAX = 2;
/** A member that answers no ping within this many election timeouts loses its connection. */
const KEEPALIVE_ELECTION_TIMEOUTS = 5;
/**
 * Once in this many calls of `check`, streams whose responses are not being read are reset. They
 * would otherwise block the other clients that share the forwarding peer's connection. The
 * certificates of the open calls are checked again at the same time.
 */
const UNREAD_CHECKS = 5;

interface Forwarding extends CallingPeer {
  readonly connection: Connection;
  /** The calls that are open on the connection, each with its client's certificates. */
  readonly calls: Map<ServerStream, string | undefined>;
  /**
   * Before this member accepts the peer's calls, it must confirm that it can serve linearizable
   * reads and has all of the peer's writes. This is the state of that check: "given" means passed.
   */
  proof: "due" | "pending" | "given";
}

export class PeerServer {
  readonly #options: RpcOptions;
  readonly #methods: ServedMethods;
  /** The forwarding peer of each connection. */
  readonly #peers = new WeakMap<PeerInfo, Forwarding>();
  /** The connections that have open calls. */
  readonly #active = new Set<Forwarding>();
  readonly #statusCalls = new Set<ServerStream>();
  /** Created when the first peer connects. */
  #server: GrpcServer | undefined;
  #checks = 0;

  constructor(options: RpcOptions, methods: ServedMethods) {
    this.#options = options;
    this.#methods = methods;
    options.member.peerCalls.onConnection = (connection, peer) => {
      this.#peers.set(connection.peer, { ...peer, connection, calls: new Map(), proof: "due" });
      this.#server ??= this.#openServer();
      this.#server.serve(connection);
    };
  }

  /** Must be called each time the member checks its serving state. */
  check(): void {
    if (this.#server === undefined) return;
    this.#checks += 1;
    for (const { id, connection } of [...this.#active])
      if (this.#options.member.isRemovedMember(id)) connection.destroy();
    if (this.#checks % UNREAD_CHECKS !== 0) return;
    this.#server.resetUnread();
    for (const { calls } of [...this.#active])
      for (const [call, chain] of [...calls]) this.#refuses(call, chain);
  }

  /** Fails the call and returns true if the client port would refuse the client's certificates. */
  #refuses(call: ServerStream, chain: string | undefined): boolean {
    const { certificates, logger } = this.#options;
    const error = chain === undefined ? undefined : certificates?.refusalOf(chain);
    if (error === undefined) return false;
    logger.debug("rejected a forwarded call", { path: call.path, error });
    failCall(call, CERTIFICATE_REFUSED);
    return true;
  }

  /** Keeps an open call, to end it if its member is removed or its certificate is revoked. */
  #track(call: ServerStream, chain?: string): void {
    const peer = this.#peers.get(call.peer);
    if (peer === undefined) return;
    peer.calls.set(call, chain);
    this.#active.add(peer);
    call.atEnd(() => {
      peer.calls.delete(call);
      if (peer.calls.size === 0) this.#active.delete(peer);
    });
  }

  /** Accepts no more calls, and calls `onIdle` when the open ones have ended. */
  drain(onIdle: () => void): void {
    this.#options.member.peerCalls.onConnection = undefined;
    for (const call of [...this.#statusCalls]) failCall(call, errors.Stopped);
    if (this.#server === undefined) onIdle();
    else this.#server.drain(onIdle);
  }

  close(): void {
    this.#server?.close();
  }

  #openServer(): GrpcServer {
    const { clock, timers, logger, electionTimeoutMs, requestBytesMax } = this.#options;
    const forwarded = [...this.#methods].filter(([, { policy }]) => policy.scope !== "member");
    const methods = new Map<string, Method>();
    for (const [path, method] of [...forwarded, [HTTP_PATH, httpMethod(this.#options)] as const]) {
      const handle = (outer: ServerStream, request?: Buffer): void =>
        this.#serve(method, outer, request);
      methods.set(path, { kind: method.kind, handle });
    }
    methods.set(STATUS_PATH, { kind: "stream", handle: (call) => this.#openStatus(call) });
    const given = this.#options.grpcLimits ?? GRPC_LIMITS_DEFAULT;
    // One connection carries the calls of many clients, so relax the per-connection limits. The
    // forwarding member has already applied them to each client.
    const http2 = {
      ...given.http2,
      concurrentStreamsMax: GRPC_LIMITS_DEFAULT.http2.concurrentStreamsMax,
      queuedBytesRefuse: given.http2.queuedBytesMax,
      rapidResetsMax: Number.POSITIVE_INFINITY,
      overheadFramesMax: Number.POSITIVE_INFINITY,
    };
    // Double the limit, because the request of a resumed watch is encoded in base64.
    const receiveMessageBytesMax = 2 * (requestBytesMax + GRPC_OVERHEAD_BYTES);
    const limits = { ...given, http2, receiveMessageBytesMax };
    const timeMs = KEEPALIVE_ELECTION_TIMEOUTS * electionTimeoutMs;
    const keepalive = { timeMs, timeoutMs: timeMs };
    return new GrpcServer({ methods, clock, timers, logger, limits, keepalive });
  }

  #openStatus(call: ServerStream): void {
    this.#track(call);
    this.#statusCalls.add(call);
    call.atEnd(() => this.#statusCalls.delete(call));
    call.onMessage = ({ length }) => {
      this.#sendStatus(call, length);
      this.#prove(call);
    };
  }

  /**
   * Runs a ReadIndex round before accepting a peer's calls. This member may have lost the leader at
   * the same moment as its peer, and not know it yet.
   */
  #prove(call: ServerStream): void {
    const peer = this.#peers.get(call.peer);
    if (peer?.proof !== "due") return;
    peer.proof = "pending";
    this.#options.member.readIndex({
      done: () => {
        if (call.isOver) return;
        if (peer.isForked()) {
          return call.fail(Code.FAILED_PRECONDITION, "this member lacks the caller's writes");
        }
        peer.proof = "given";
        this.#sendStatus(call);
      },
      refused: () => void (peer.proof = "due"),
    });
  }

  #accepts(call: ServerStream): boolean {
    const peer = this.#peers.get(call.peer);
    return peer?.proof === "given" && !this.#options.member.isRemovedMember(peer.id);
  }

  #sendStatus(call: ServerStream, length = 0): void {
    const { member, clock } = this.#options;
    if (call.queuedBytes > 0) return;
    const status: PeerStatus = {
      isServing: this.#accepts(call) && member.serving.state === "serving" && !member.isLearner,
      compactRevision: member.compactRevision,
      sentMs: Math.floor(clock.monotonicMs()),
    };
    call.send(Buffer.from(JSON.stringify(status).padEnd(length)));
  }

  #serve(method: Method, outer: ServerStream, request: Buffer | undefined): void {
    const { member, clock, electionTimeoutMs } = this.#options;
    const origin = decodeField(ORIGIN, outer.metadata(ORIGIN_FIELD));
    if (origin === undefined) {
      return outer.fail(Code.INVALID_ARGUMENT, "holdfast: a forwarded call must name its client");
    }
    const { address, isTls, commonName, session, statusMs } = origin;
    if (clock.monotonicMs() - statusMs > DELAY_ELECTION_TIMEOUTS_MAX * electionTimeoutMs) {
      return failCall(outer, errors.NoConnection);
    }
    if (!this.#accepts(outer)) return failCall(outer, errors.NoConnection);
    const chain = outer.metadata(CHAIN_FIELD);
    if (this.#refuses(outer, chain)) return;
    this.#track(outer, chain);
    if (session !== undefined) member.auth.adopt(session.token, session.owner);
    const certificate = commonName !== undefined && { certificateCommonName: commonName };
    const peer: ForwardedPeer = { address, isTls, ...certificate, origin };
    const call = new ForwardedCall(
      { path: outer.path, method },
      { peer, metadata: outer.metadataAll(), deadlineMs: outer.deadlineMs },
      {
        hasCapacity: () => outer.hasCapacity(),
        onHeader: (name, value) => outer.addHeader(name, value),
        onMessageStart: (lengthBytes) => void outer.beginMessage(lengthBytes),
        onChunk: (chunk) => outer.sendChunk(chunk),
        onStatus: (code, message) => (code === Code.OK ? outer.end() : outer.fail(code, message)),
      },
    );
    call.identity = origin.identity;
    // Do not cancel on OK: the last chunk of a unary response ends the outer call before the inner
    // call has ended.
    outer.onStatus = (code) => void (code === Code.OK || call.cancel());
    outer.onDrain = () => call.drained();
    call.start();
    if (request !== undefined) return call.request(request);
    call.onPause = () => outer.pauseMessages();
    call.onResume = () => outer.resumeMessages();
    outer.onMessage = (message) => call.request(message);
    outer.onHalfClose = () => call.halfClose();
    if (call.isPaused) outer.pauseMessages();
  }
}
