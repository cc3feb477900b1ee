/**
 * etcd's JSON gateway: POST /v3/... over HTTP or WebSocket. Calls go to the same handlers as gRPC
 * calls, in process, so every service is served and checked the same way on both.
 */
import { assert } from "#base";
import { Code } from "#errors";
import { type MethodStats, parseTimeout } from "#grpc";
import {
  type Clock,
  type HttpChannel,
  type HttpRequest,
  type HttpResponse,
  identityOfPeer,
  type PeerInfo,
  type Timers,
  type UnreadResponse,
} from "#io";
import type { ServedMethods } from "#rpc";
import type { Scheduler } from "#scheduler";
import { JsonCall, type Target } from "./json-call.ts";
import { metadataOf } from "./metadata.ts";
import { ChannelOutput, HttpOutput, JSON_HEADERS, type ResponseOutput } from "./outputs.ts";
import { methodTypes } from "./schema.ts";
import { type ErrorFormat, errorJson, httpStatusOf } from "./status.ts";

/** The longest delay that a timer supports. A longer Grpc-Timeout is treated as no timeout. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;
const PREFIXES = ["/v3/", "/v3beta/", "/v3alpha/"];
const TEXT_HEADERS = { "content-type": "text/plain; charset=utf-8" };
const COMMON_NAME_IGNORED =
  "CommonName of client sending a request against gateway " +
  "will be ignored and not used as expected\n";

export interface JsonGatewayOptions {
  readonly methods: ServedMethods;
  /** Call statistics by gRPC path. As in etcd, the grpc_server_* metrics include gateway calls. */
  readonly stats: ReadonlyMap<string, MethodStats>;
  /** Called when a call has ended, so that the latency metrics include it too. */
  readonly onCallEnded?: (method: MethodStats, code: Code, tookMs: number) => void;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly scheduler: Scheduler;
  /** Gets the calls that hold a large response, for as long as they do. */
  readonly unread?: Set<UnreadResponse>;
  /** Largest request once it is encoded as protobuf. */
  readonly messageBytesMax: number;
  /** Minor version of etcd whose error format is used. */
  readonly minorVersion: number;
  /**
   * Whether client certificates authenticate gRPC users. If so, the gateway refuses requests whose
   * certificate has a common name.
   */
  readonly hasCertificateUsers: () => boolean;
}

export class JsonGateway {
  readonly #options: JsonGatewayOptions;
  readonly #isLegacy: boolean;
  /** gRPC paths by gateway path: "kv/put" -> "/etcdserverpb.KV/Put". */
  readonly #routes = new Map<string, string>();
  readonly #targets = new Map<string, Target>();

  constructor(options: JsonGatewayOptions) {
    this.#options = options;
    this.#isLegacy = options.minorVersion < 6;
    for (const [path, { policy }] of options.methods) {
      for (const route of policy.gateway) {
        assert(!this.#routes.has(route), `the gateway path ${route} is declared twice`);
        this.#routes.set(route, path);
      }
    }
  }

  /**
   * Serves a gateway request. Returns undefined if the path does not start with a gateway prefix.
   */
  handle(request: HttpRequest): Promise<HttpResponse> | undefined {
    const prefix = PREFIXES.find((it) => request.path.startsWith(it));
    if (prefix === undefined) return undefined;
    return new Promise((respond) => {
      if (request.peer.certificateCommonName && this.#options.hasCertificateUsers()) {
        return respond({ status: 400, headers: TEXT_HEADERS, body: COMMON_NAME_IGNORED });
      }
      const target = this.#targetOf(request.path.slice(prefix.length));
      if (target === undefined) return respond(this.#unrouted(404, Code.NOT_FOUND, "Not Found"));
      if (request.method !== "POST" && !request.isWebSocket) {
        return respond(this.#unrouted(405, Code.UNIMPLEMENTED, "Method Not Allowed"));
      }
      const timeout = request.headers["grpc-timeout"];
      const timeoutMs = timeout === undefined ? Number.POSITIVE_INFINITY : parseTimeout(timeout);
      if (Number.isNaN(timeoutMs)) {
        return respond(this.#error(Code.INVALID_ARGUMENT, `invalid grpc-timeout: ${timeout}`));
      }
      const format = { isStream: target.method.kind !== "unary", isLegacy: this.#isLegacy };
      const start = (output: ResponseOutput): JsonCall =>
        this.#start(target, request, output, timeoutMs);
      if (request.isWebSocket) {
        const stream = (channel: HttpChannel): void => serveWebSocket(channel, format, start);
        return respond({ status: 101, headers: {}, body: "", stream });
      }
      const output = new HttpOutput(respond, format);
      const json = start(output);
      output.onClose = () => json.cancel();
      // A call without a time limit could run forever, so cancel it when the client disconnects.
      if (format.isStream || target.method.policy.duration !== "short")
        request.onGone(output.onClose);
      json.onInputTaken = () => json.call.halfClose();
      json.addInput(request.body);
    });
  }

  #start(
    target: Target,
    request: HttpRequest,
    output: ResponseOutput,
    timeoutMs: number,
  ): JsonCall {
    const { clock, timers, onCallEnded } = this.#options;
    const startMs = clock.monotonicMs();
    // A timeout of 0 means none.
    const deadlineMs = timeoutMs > 0 ? startMs + timeoutMs : Number.POSITIVE_INFINITY;
    // As in etcd, a client certificate does not authenticate a gateway call: a browser would send
    // the certificate on behalf of any web page.
    const peer = withoutCertificate(request.peer);
    const caller = { peer, metadata: metadataOf(request), deadlineMs, hasLeft: request.hasLeft };
    const json = new JsonCall(target, caller, output, this.#options);
    const { call } = json;
    // The certificate's common name still identifies the client for scheduling and statistics,
    // because those grant no access.
    call.identity = identityOfPeer(request.peer);
    if (timeoutMs > 0 && timeoutMs <= TIMEOUT_MS_MAX) {
      const expire = (): void => call.fail(Code.DEADLINE_EXCEEDED, "context deadline exceeded");
      const timer = timers.after(timeoutMs, expire);
      call.atEnd(() => timer.cancel());
    }
    const { stats } = target;
    if (stats) json.onEnded = (code) => onCallEnded?.(stats, code, clock.monotonicMs() - startMs);
    call.start();
    return json;
  }

  #targetOf(route: string): Target | undefined {
    const known = this.#targets.get(route);
    if (known !== undefined) return known;
    const { methods, messageBytesMax } = this.#options;
    const path = this.#routes.get(route) ?? "";
    const method = methods.get(path);
    if (method === undefined) return undefined;
    const stats = this.#options.stats.get(path);
    const types = methodTypes(path);
    const target = { path, method, types, messageBytesMax, ...(stats && { stats }) };
    this.#targets.set(route, target);
    return target;
  }

  #unrouted(status: number, code: Code, text: string): HttpResponse {
    if (!this.#isLegacy) return this.#error(code, text);
    return { status, headers: TEXT_HEADERS, body: `${text}\n` };
  }

  #error(code: Code, message: string): HttpResponse {
    const body = errorJson(code, message, { isStream: false, isLegacy: this.#isLegacy });
    return { status: httpStatusOf(code), headers: JSON_HEADERS, body };
  }
}

const anonymousPeers = new WeakMap<PeerInfo, PeerInfo>();

/** The same object for all calls of a connection, which is how others tell connections apart. */
function withoutCertificate(peer: PeerInfo): PeerInfo {
  return anonymousPeers.getOrInsertComputed(peer, ({ certificateCommonName: _, ...rest }) => rest);
}

function serveWebSocket(
  channel: HttpChannel,
  format: ErrorFormat,
  start: (output: ResponseOutput) => JsonCall,
): void {
  const json = start(new ChannelOutput(channel, format, ""));
  channel.onClose = () => json.cancel();
  json.onInputTaken = () => channel.resume();
  channel.onMessage = (message) => {
    channel.pause();
    json.addInput(message);
  };
}
