/** Routes requests on the peer URLs, and maps errors to HTTP responses. */
import { errors, EtcdError } from "#errors";
import {
  type HttpHeaders,
  type HttpStreamHandler,
  type HttpStreamRequest,
  type HttpStreamResponse,
  readAll,
} from "#io";
import type { PeerMember } from "#peer-api";
import {
  decodeLeaseKeepAliveRequest,
  decodeMessage,
  decodeRaftMessage,
  encodeMessage,
  LeaseInternalRequestSchema,
  LeaseInternalResponseSchema,
  LeaseKeepAliveResponseSchema,
  type Message,
} from "#wire";
import { answerHeaders, type Context, reasonOf } from "./context.ts";
import {
  CALLS_TARGET,
  LEASE_TIMES_TARGET,
  TIMELINE_TARGET,
  PREPARE_REMOVAL_TARGET,
  REMOVAL_BLOCKERS_TARGET,
  REPLACE_TARGET,
} from "./forwarded-requests.ts";
import { answerLeaseTimes } from "./lease-time-batches.ts";
import type { StreamKind } from "./frame-encoder.ts";
import { FORWARDED_BYTES_MAX, FRAME_BYTES_MAX } from "./limits.ts";
import { decodeMembers, encodeMembers } from "./members-json.ts";
import type { Peer } from "./peer.ts";
import type { ProcessVerdict } from "./process-check.ts";
import { skewError } from "./release.ts";
import { callerOf, reportHeaders } from "./report.ts";
import type { SnapshotReceiver } from "./snapshot-receiver.ts";
import { areCompatible, HEADER, parseId } from "./versions.ts";

export interface RouterOptions {
  readonly context: Context;
  readonly snapshots: SnapshotReceiver;
  readonly peerOf: (id: bigint) => Peer | undefined;
  /** Records the peer URLs advertised by a sender that is not in the local membership. */
  readonly addRemote: (id: bigint, urls: readonly string[]) => void;
}

type Route = (request: HttpStreamRequest, response: HttpStreamResponse) => void | Promise<void>;

/** Thrown to reject a request with an HTTP status and message. */
class Refused extends Error {
  readonly status: number;
  readonly headers: HttpHeaders;

  constructor(status: number, message: string, headers: HttpHeaders = {}) {
    super(message);
    this.status = status;
    this.headers = headers;
  }
}

const TEXT = { "content-type": "text/plain; charset=utf-8" };
const JSON_TYPE = { "content-type": "application/json" };
const PROTOBUF = { "content-type": "application/protobuf" };
const NOT_CAUGHT_UP = "waiting for node to catch up its applied index has timed out";
const STREAM_PREFIX = "/raft/stream/";
const PROMOTE_PREFIX = "/members/promote/";

export class Router {
  readonly #options: RouterOptions;
  readonly #context: Context;
  readonly #routes: ReadonlyMap<string, Route>;

  constructor(options: RouterOptions) {
    this.#options = options;
    this.#context = options.context;
    const { snapshots } = options;
    this.#routes = new Map<string, Route>([
      ["/raft", (request, response) => this.#message(request, response)],
      ["/raft/probing", (request, response) => this.#probing(request, response)],
      ["/raft/snapshot", (request, response) => this.#snapshot(request, response)],
      ["/raft/snapshot/offset", (request, response) => snapshots.offset(request, response)],
      ["/members", (request, response) => this.#members(request, response)],
      [CALLS_TARGET, (request, response) => this.#calls(request, response)],
      [TIMELINE_TARGET, (request, response) => this.#timeline(request, response)],
      [REPLACE_TARGET, (request, response) => this.#replace(request, response)],
      [REMOVAL_BLOCKERS_TARGET, (request, response) => this.#removalBlockers(request, response)],
      [PREPARE_REMOVAL_TARGET, (request, response) => this.#prepareRemoval(request, response)],
      ["/members/hashkv", (request, response) => this.#hashKv(request, response)],
      ["/leases", (request, response) => this.#keepAlive(request, response)],
      ["/leases/internal", (request, response) => this.#leaseTimes(request, response)],
      [LEASE_TIMES_TARGET, (request, response) => this.#timesOfLeases(request, response)],
      ["/downgrade/enabled", (request, response) => this.#downgrade(request, response)],
      ["/version", (request, response) => this.#version(request, response)],
    ]);
  }

  readonly handle: HttpStreamHandler = async (request, response) => {
    try {
      this.#checkIncarnation(request);
      const verdict = this.#verifyProcess(request);
      if (verdict !== undefined) checkVerdict(await verdict);
      await this.#routeOf(request.path)(request, response);
    } catch (error) {
      const refused = error instanceof Refused ? error : refusalOf(error);
      const { headers, message, status } = refused;
      response.send(status, { ...this.#headers(TEXT), ...headers }, `${message}\n`);
    }
  };

  #routeOf(path: string): Route {
    const route = this.#routes.get(path);
    if (route !== undefined) return route;
    if (path.startsWith(STREAM_PREFIX))
      return (request, response) => this.#stream(request, response);
    if (path.startsWith(PROMOTE_PREFIX)) {
      return (request, response) => this.#promote(request, response);
    }
    throw new Refused(404, "404 page not found");
  }

  #headers(more: HttpHeaders): HttpHeaders {
    return { ...answerHeaders(this.#context), ...more };
  }

  /** Rejects a sender with an incompatible version or a different cluster ID (PE-22). */
  #checkSender({ headers }: HttpStreamRequest): void {
    if (!areCompatible(headers, this.#context.serverVersion)) {
      throw new Refused(412, "incompatible version");
    }
    const skew = skewError(this.#context.holdfastVersion, headers);
    if (skew !== undefined) throw new Refused(412, skew);
    this.#checkCluster(headers[HEADER.clusterId] ?? "");
  }

  /**
   * Rejects a sender from another incarnation of the cluster, or from another timeline of a fork.
   * This runs before the route's handler, which might otherwise tell the sender that it was
   * removed.
   */
  #checkIncarnation({ headers }: HttpStreamRequest): void {
    const { handler } = this.#context;
    const caller = callerOf(headers);
    if (caller === undefined || handler.admits(caller)) return;
    const [local, remote] = [handler, caller].map(
      ({ incarnation, origin }) => incarnation ?? `none yet (${origin} cluster)`,
    );
    if (local === remote) {
      throw new Refused(
        412,
        "forked timeline: this member lacks your writes; see `holdfast health`",
      );
    }
    const text = `incarnation mismatch: local ${local}, remote ${remote}`;
    throw new Refused(412, text);
  }

  #verifyProcess({ headers }: HttpStreamRequest): Promise<ProcessVerdict> | undefined {
    if (parseId(headers[HEADER.clusterId]) !== this.#context.handler.clusterId) return undefined;
    return this.#options.peerOf(parseId(headers[HEADER.from]))?.processes.verify(headers);
  }

  #checkCluster(given: string): void {
    if (parseId(given) !== this.#context.handler.clusterId) {
      throw new Refused(412, "cluster ID mismatch");
    }
  }

  #recordRemote({ headers }: HttpStreamRequest): void {
    const from = parseId(headers[HEADER.from]);
    const urls = (headers[HEADER.peerUrls] ?? "").split(",").filter((url) => url !== "");
    if (from !== 0n && urls.length > 0) this.#options.addRemote(from, urls);
  }

  /**
   * Serves a Raft stream that a peer dialed (PE-01, PE-02, PE-38). Rejects the request if the
   * sender was removed, the sender is unknown, or the recipient is not this member.
   */
  #stream(request: HttpStreamRequest, response: HttpStreamResponse): void {
    allow(request, "GET");
    this.#checkSender(request);
    const { handler } = this.#context;
    const [kind, idText, ...rest] = request.path.slice(STREAM_PREFIX.length).split("/");
    if ((kind !== "msgapp" && kind !== "message") || rest.length > 0) {
      throw new Refused(404, "invalid path");
    }
    const from = parseId(idText);
    if (from === 0n) throw new Refused(404, "invalid from");
    if (handler.isRemoved(from)) throw new Refused(410, "the member was removed");
    const peer = this.#options.peerOf(from);
    if (peer === undefined) {
      this.#recordRemote(request);
      throw new Refused(404, "error sender not found");
    }
    if (parseId(request.headers[HEADER.raftTo]) !== handler.id) {
      throw new Refused(412, "to field mismatch");
    }
    peer.know(request.headers);
    response.writeHead(200, this.#headers({}));
    peer.attach(kind satisfies StreamKind, response);
  }

  /** Receives one Raft message sent by POST (PE-03). */
  async #message(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    allow(request, "POST");
    this.#checkSender(request);
    this.#recordRemote(request);
    const { handler, readTimeoutMs } = this.#context;
    const body = await readAll(request.body, FRAME_BYTES_MAX, readTimeoutMs);
    let message: Message;
    try {
      message = decodeRaftMessage(body);
    } catch (error) {
      throw new Refused(400, `error reading the raft message: ${reasonOf(error)}`);
    }
    const { from } = message;
    this.#options.peerOf(from)?.metrics.receivedBytes.add(body.length);
    const receipt = handler.isRemoved(from) ? "senderRemoved" : handler.receive(message);
    if (receipt === "senderRemoved") throw new Refused(403, "the sender was removed");
    // Not 403, which makes an etcd sender exit as removed, whatever the text says.
    if (receipt === "notForMe") throw new Refused(412, "the message is for another member");
    response.send(204, this.#headers({}));
  }

  async #snapshot(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    allow(request, "POST");
    this.#checkSender(request);
    this.#recordRemote(request);
    await this.#options.snapshots.receive(request, response);
  }

  /**
   * Accepts a connection for forwarded client calls. Only members may open one, because a forwarded
   * call, like a proposal, states its user without proof.
   */
  #calls(request: HttpStreamRequest, response: HttpStreamResponse): void {
    allow(request, "GET");
    this.#checkSender(request);
    const { handler } = this.#context;
    const caller = callerOf(request.headers);
    if (caller === undefined || this.#options.peerOf(caller.id) === undefined) {
      throw new Refused(403, "the sender is not a member");
    }
    if (parseId(request.headers[HEADER.raftTo]) !== handler.id) {
      throw new Refused(412, "to field mismatch");
    }
    if (response.upgrade === undefined) throw new Refused(400, "the request must be an upgrade");
    response.upgrade((connection) => handler.acceptCalls(caller, connection));
  }

  #probing(request: HttpStreamRequest, response: HttpStreamResponse): void {
    allow(request, "GET");
    const now = new Date(this.#context.clock.wallMs()).toISOString();
    response.send(200, this.#headers(JSON_TYPE), `${JSON.stringify({ OK: true, Now: now })}\n`);
  }

  #members(request: HttpStreamRequest, response: HttpStreamResponse): void {
    allow(request, "GET");
    const report = this.#context.handler.report();
    const headers = this.#headers({ ...JSON_TYPE, ...reportHeaders(report) });
    response.send(200, headers, `${encodeMembers(report.members)}\n`);
  }

  #timeline(request: HttpStreamRequest, response: HttpStreamResponse): void {
    allow(request, "GET");
    this.#checkSender(request);
    response.send(200, this.#headers(JSON_TYPE), this.#context.handler.timeline?.());
  }

  async #promote(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    allow(request, "POST");
    const text = request.path.slice(PROMOTE_PREFIX.length);
    const id = /^\d{1,20}$/.test(text) ? BigInt(text) : 0n;
    if (id === 0n || id >= 1n << 64n) throw new Refused(404, `member ${text} not found in cluster`);
    const members = await this.#context.handler.promoteForPeer(id);
    response.send(200, this.#headers(JSON_TYPE), `${encodeMembers(members)}\n`);
  }

  async #memberIn(request: HttpStreamRequest): Promise<PeerMember> {
    this.#checkSender(request);
    const body = await this.#readPostBody(request);
    const [member] = listed(body.toString("utf8"));
    if (member === undefined) throw new Refused(400, "the request lists no member");
    return member;
  }

  async #removalBlockers(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    const { id } = await this.#memberIn(request);
    const members = await this.#context.handler.blockersForPeer(id);
    response.send(200, this.#headers(JSON_TYPE), `${encodeMembers(members)}\n`);
  }

  async #prepareRemoval(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    this.#checkSender(request);
    await this.#readPostBody(request);
    const { handler } = this.#context;
    const from = parseId(request.headers[HEADER.from]);
    if (!handler.members().some(({ id }) => id === from)) {
      throw new Refused(403, "the sender is not a member");
    }
    await handler.prepareRemoval();
    response.send(200, this.#headers(TEXT), "");
  }

  async #replace(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    const lost = await this.#memberIn(request);
    const from = parseId(request.headers[HEADER.from]);
    const members = await this.#context.handler.replaceForPeer(lost, from);
    response.send(200, this.#headers(JSON_TYPE), `${encodeMembers(members)}\n`);
  }

  async #hashKv(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    allow(request, "GET");
    const given = request.headers[HEADER.clusterId];
    // etcd before 3.5 sends no cluster ID with this request.
    if (given !== undefined) this.#checkCluster(given);
    const { handler, readTimeoutMs } = this.#context;
    const body = await readAll(request.body, FORWARDED_BYTES_MAX, readTimeoutMs);
    const answer = await handler.hashKvForPeer(parseRevision(body.toString("utf8")));
    const ids = `"cluster_id":${handler.clusterId},"member_id":${handler.id}`;
    const text =
      `{"header":{${ids},"revision":${answer.revision}},"hash":${answer.hash},` +
      `"compact_revision":${answer.compactRevision},"hash_revision":${answer.hashRevision}}\n`;
    response.send(200, this.#headers(JSON_TYPE), text);
  }

  async #keepAlive(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    const body = await this.#readPostBody(request);
    const { id } = decodeLeaseKeepAliveRequest(body);
    const ttlSeconds = await this.#context.handler.renewForPeer(id);
    const answer = encodeMessage(LeaseKeepAliveResponseSchema, {
      ID: id,
      TTL: BigInt(ttlSeconds),
    });
    response.send(200, this.#headers(PROTOBUF), answer);
  }

  async #leaseTimes(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    const body = await this.#readPostBody(request);
    const asked = decodeMessage(LeaseInternalRequestSchema, body).LeaseTimeToLiveRequest;
    const id = asked?.ID ?? 0n;
    const { handler } = this.#context;
    const times = await handler.leaseTimesForPeer(id, asked?.keys ?? false);
    if (times.ttlSeconds < 0) throw errors.LeaseNotFound;
    const answer = encodeMessage(LeaseInternalResponseSchema, {
      LeaseTimeToLiveResponse: {
        header: {},
        ID: id,
        TTL: BigInt(times.ttlSeconds),
        grantedTTL: BigInt(times.grantedTtlSeconds),
        keys: times.keys.map((key) => Buffer.from(key, "latin1")),
      },
    });
    response.send(200, this.#headers(PROTOBUF), answer);
  }

  async #timesOfLeases(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    const { handler } = this.#context;
    const body = await this.#readPostBody(request);
    const answer = await answerLeaseTimes(body, (id) => handler.leaseTimesForPeer(id, false));
    response.send(200, this.#headers({}), answer);
  }

  async #readPostBody(request: HttpStreamRequest): Promise<Buffer> {
    allow(request, "POST");
    try {
      return await readAll(request.body, FORWARDED_BYTES_MAX, this.#context.readTimeoutMs);
    } catch (error) {
      throw new Refused(400, `error reading body: ${reasonOf(error)}`);
    }
  }

  #downgrade(request: HttpStreamRequest, response: HttpStreamResponse): void {
    allow(request, "GET");
    response.send(200, this.#headers(TEXT), "false");
  }

  #version(request: HttpStreamRequest, response: HttpStreamResponse): void {
    allow(request, "GET");
    const { handler, holdfastVersion } = this.#context;
    const { cluster, server } = handler.versions();
    const versions = { etcdserver: server, etcdcluster: cluster, holdfast: holdfastVersion };
    response.send(200, this.#headers(JSON_TYPE), JSON.stringify(versions));
  }
}

function checkVerdict(verdict: ProcessVerdict): void {
  if (verdict === "unsure") throw new Refused(503, "the member's peer URL does not respond");
  if (verdict !== "duplicate") return;
  const text = "another process runs as this member, at its peer URL";
  throw new Refused(409, text, { [HEADER.duplicate]: "true" });
}

function allow({ method }: HttpStreamRequest, allowed: string): void {
  if (method === allowed || (allowed === "GET" && method === "HEAD")) return;
  throw new Refused(405, "Method Not Allowed", { allow: allowed });
}

function listed(text: string): PeerMember[] {
  try {
    return decodeMembers(text);
  } catch (error) {
    throw new Refused(400, `error reading the request: ${reasonOf(error)}`);
  }
}

function parseRevision(text: string): number {
  let revision: unknown;
  try {
    revision = (JSON.parse(text) as { revision?: unknown } | null)?.revision ?? 0;
  } catch {
    throw new Refused(400, "error reading the request");
  }
  if (typeof revision === "number" && Number.isSafeInteger(revision)) return revision;
  throw new Refused(400, "the revision is not a number");
}

/** Maps an error to the HTTP status and text that etcd peers expect. */
function refusalOf(error: unknown): Refused {
  switch (error) {
    case errors.LeaseNotFound:
      return new Refused(404, "lease not found");
    case errors.MemberNotFound:
      return new Refused(404, errors.MemberNotFound.message);
    case errors.MemberLearnerNotReady:
    case errors.MemberNotLearner:
      return new Refused(412, (error as EtcdError).message);
    case errors.Timeout:
    case errors.TimeoutDueToLeaderFail:
    case errors.TimeoutDueToConnectionLost:
    case errors.TimeoutWaitAppliedIndex:
      return new Refused(408, NOT_CAUGHT_UP);
    default:
      if (error instanceof EtcdError) return new Refused(400, error.message);
      return new Refused(500, reasonOf(error));
  }
}
