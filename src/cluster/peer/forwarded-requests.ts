/** Client side of the peer RPCs other than Raft messages (PE-06 to PE-12). */
import { assert, Deque } from "#base";
import { errors, type EtcdError } from "#errors";
import { formatId } from "#datadir";
import { type Connection, readAll, statusText } from "#io";
import {
  type LeaseAnswer,
  type LostMember,
  type PeerHash,
  type PeerMember,
  type PeerVersions,
  RUNS_ELSEWHERE,
} from "#peer-api";
import {
  decodeLeaseKeepAliveResponse,
  decodeMessage,
  encodeLeaseKeepAliveRequest,
  encodeMessage,
  LeaseInternalRequestSchema,
  LeaseInternalResponseSchema,
  marshal,
} from "#wire";
import { type Context, reasonOf, requestHeaders } from "./context.ts";
import { decodeVersions } from "./fetch.ts";
import { LeaseTimeBatches } from "./lease-time-batches.ts";
import {
  ANSWER_BYTES_MAX,
  FORWARDED_CONCURRENCY,
  FORWARDED_CONCURRENCY_MAX,
  HASH_MS,
  LEASE_ANSWER_BYTES_MAX,
} from "./limits.ts";
import { decodeMembers, encodeMembers } from "./members-json.ts";
import type { TransportMetrics } from "./metrics.ts";
import type { UrlPicker } from "./url-picker.ts";
import { HEADER } from "./versions.ts";

interface PeerRequest {
  readonly method: "GET" | "POST";
  readonly target: string;
  readonly contentType?: string;
  /** The auth token of the client on whose behalf the request is made. */
  readonly token?: string | undefined;
  readonly body?: Buffer;
  readonly timeoutMs?: number;
  readonly answerBytesMax?: number;
}

/** Callbacks of a request that waits for a concurrency slot. */
interface Waiter {
  begin(): void;
  fail(error: unknown): void;
}

interface Answer {
  readonly status: number;
  readonly body: Buffer;
}

/** An empty response, such as a proxy's, would otherwise read as a lease that has expired. */
const NOT_THE_LEASE = "the response is not about this lease; check the leader's peer URL";
const PROTOBUF = "application/protobuf";
/** Routes that only Holdfast has. */
export const CALLS_TARGET = "/holdfast/calls";
export const LEASE_TIMES_TARGET = "/holdfast/lease-times";
export const TIMELINE_TARGET = "/holdfast/history";
export const REPLACE_TARGET = "/holdfast/members/replace";
export const PREPARE_REMOVAL_TARGET = "/holdfast/members/prepare-removal";
export const REMOVAL_BLOCKERS_TARGET = "/holdfast/members/removal-blockers";

export class ForwardedRequests {
  readonly #context: Context;
  readonly #picker: UrlPicker;
  readonly #metrics: TransportMetrics;
  #inFlight = 0;
  /** How many responses the peer has sent. A response is counted as soon as it begins to arrive. */
  #responses = 0;
  readonly #waiting = new Deque<Waiter>();
  readonly #leaseTimeBatches = new LeaseTimeBatches({
    one: (leaseId) => this.#timesOfOne(leaseId, false),
    many: async (body) => {
      const answer = await this.#request({ method: "POST", target: LEASE_TIMES_TARGET, body });
      return answer.status === 404 ? undefined : expectedOfLease(answer);
    },
  });

  constructor(context: Context, picker: UrlPicker, metrics: TransportMetrics) {
    this.#context = context;
    this.#picker = picker;
    this.#metrics = metrics;
  }

  async versions(): Promise<PeerVersions> {
    const { dialTimeoutMs: timeoutMs } = this.#context;
    const answer = await this.#request({ method: "GET", target: "/version", timeoutMs });
    return decodeVersions(expected(answer).toString("utf8"));
  }

  async keepAlive(leaseId: bigint): Promise<number> {
    const body = marshal(encodeLeaseKeepAliveRequest, { id: leaseId });
    const request = { method: "POST", target: "/leases", contentType: PROTOBUF, body } as const;
    const answer = await this.#request(request);
    const { id, ttlSeconds } = decodeLeaseKeepAliveResponse(expectedOfLease(answer));
    if (id !== leaseId) throw new Error(NOT_THE_LEASE);
    return ttlSeconds;
  }

  leaseTimes(leaseId: bigint, withKeys: boolean): Promise<LeaseAnswer> {
    return withKeys ? this.#timesOfOne(leaseId, true) : this.#leaseTimeBatches.ask(leaseId);
  }

  async #timesOfOne(leaseId: bigint, withKeys: boolean): Promise<LeaseAnswer> {
    const body = encodeMessage(LeaseInternalRequestSchema, {
      LeaseTimeToLiveRequest: { ID: leaseId, keys: withKeys },
    });
    const answer = await this.#request({
      method: "POST",
      target: "/leases/internal",
      contentType: PROTOBUF,
      body,
      answerBytesMax: LEASE_ANSWER_BYTES_MAX,
    });
    const decoded = decodeMessage(LeaseInternalResponseSchema, expectedOfLease(answer));
    const times = decoded.LeaseTimeToLiveResponse;
    if (times?.ID !== leaseId) throw new Error(NOT_THE_LEASE);
    return {
      ttlSeconds: Number(times.TTL),
      grantedTtlSeconds: Number(times.grantedTTL),
      keys: times.keys.map((key) => Buffer.from(key).toString("latin1")),
    };
  }

  async promote(learnerId: bigint, token?: string): Promise<readonly PeerMember[]> {
    const target = `/members/promote/${learnerId}`;
    const answer = await this.#request({ method: "POST", target, token });
    const text = answer.body.toString("utf8");
    if (answer.status === 200) return decodeMembers(text);
    if (answer.status === 404) throw errors.MemberNotFound;
    if (answer.status === 408) throw errors.Timeout;
    if (answer.status === 412 && text.includes("in sync")) throw errors.MemberLearnerNotReady;
    if (answer.status === 412 && text.includes("learner")) throw errors.MemberNotLearner;
    throw known(text) ?? unexpected(answer);
  }

  async hashKv(revision: number): Promise<PeerHash> {
    const answer = await this.#request({
      method: "GET",
      target: "/members/hashkv",
      contentType: "application/json",
      body: Buffer.from(JSON.stringify({ revision })),
      timeoutMs: HASH_MS,
    });
    const text = answer.body.toString("utf8");
    if (answer.status === 412) throw errors.ClusterIDMismatch;
    if (answer.status !== 200) throw known(text) ?? unexpected(answer);
    const parsed = JSON.parse(text) as Record<string, unknown>;
    const header = (parsed["header"] ?? {}) as Record<string, unknown>;
    return {
      hash: numberOf(parsed["hash"]),
      revision: numberOf(header["revision"]),
      compactRevision: numberOf(parsed["compact_revision"]),
      hashRevision: numberOf(parsed["hash_revision"]),
    };
  }

  async timeline(): Promise<string | undefined> {
    const { dialTimeoutMs: timeoutMs } = this.#context;
    const answer = await this.#request({ method: "GET", target: TIMELINE_TARGET, timeoutMs });
    return answer.status === 404 ? undefined : expected(answer).toString("utf8");
  }

  /** Asks the peer to replace a member that has lost data. etcd does not have this route. */
  async replace(lost: LostMember): Promise<readonly PeerMember[]> {
    const row = { ...lost, name: "", clientUrls: [] };
    const request = {
      method: "POST",
      target: REPLACE_TARGET,
      contentType: "application/json",
    } as const;
    const answer = await this.#request({ ...request, body: Buffer.from(encodeMembers([row])) });
    const text = answer.body.toString("utf8");
    if (answer.status === 200) return decodeMembers(text);
    if (answer.status === 404 && text.includes("member")) throw errors.MemberNotFound;
    throw known(text, REPLACE_REFUSALS) ?? unexpected(answer);
  }

  async prepareRemoval(): Promise<void> {
    const answer = await this.#request({ method: "POST", target: PREPARE_REMOVAL_TARGET });
    // Accept a 404. Members that run etcd lack this route, and are removed without first finishing
    // their writes.
    if (answer.status !== 200 && answer.status !== 404) throw unexpected(answer);
  }

  async removalBlockers(member: PeerMember): Promise<readonly PeerMember[]> {
    const answer = await this.#request({
      method: "POST",
      target: REMOVAL_BLOCKERS_TARGET,
      contentType: "application/json",
      body: Buffer.from(encodeMembers([member])),
    });
    const text = answer.body.toString("utf8");
    if (answer.status === 200) return decodeMembers(text);
    // etcd lacks this route, so assume that nothing blocks the removal.
    if (answer.status === 404) return [];
    throw known(text) ?? unexpected(answer);
  }

  /**
   * Opens a connection over which client calls are forwarded to the peer. Resolves to false if the
   * peer lacks the route. This request bypasses the limit on concurrent requests, because stalled
   * requests may hold every slot.
   */
  async connectForCalls(id: bigint, onUpgrade: (connection: Connection) => void): Promise<boolean> {
    const { dialTimeoutMs, http } = this.#context;
    const url = this.#picker.pick();
    if (url === undefined) throw new Error("the member has no peer URL");
    const { status, body } = await http.request({
      method: "GET",
      url,
      target: CALLS_TARGET,
      headers: { ...requestHeaders(this.#context), [HEADER.raftTo]: formatId(id) },
      connectTimeoutMs: dialTimeoutMs,
      answerTimeoutMs: dialTimeoutMs,
      isAlone: true,
      onUpgrade,
    });
    if (status === 101) return true;
    const answer = { status, body: await readAll(body, ANSWER_BYTES_MAX, dialTimeoutMs) };
    if (status === 404) return false;
    throw unexpected(answer);
  }

  /**
   * Sends a request once a concurrency slot is free. If the request fails and the peer has sent no
   * other response meanwhile, the queued requests fail too, so that their callers can try a new
   * leader.
   */
  async #request(request: PeerRequest): Promise<Answer> {
    if (this.#isFull()) {
      await new Promise<void>((begin, fail) => this.#waiting.push({ begin, fail }));
    } else {
      this.#inFlight += 1;
    }
    const responses = this.#responses;
    try {
      return await this.#requestNow(request);
    } catch (error) {
      const isUnreachable = this.#responses === responses;
      while (isUnreachable && this.#waiting.first !== undefined) this.#waiting.shift()?.fail(error);
      throw error;
    } finally {
      // Defer the next request: the connection is reusable only once this response is handled.
      this.#context.timers.soon(() => this.#next());
    }
  }

  #isFull(): boolean {
    if (this.#inFlight < FORWARDED_CONCURRENCY) return false;
    const roundTripMs = Math.floor(this.#metrics.baseRoundTripMs ?? 0);
    return this.#inFlight >= Math.min(roundTripMs, FORWARDED_CONCURRENCY_MAX);
  }

  #next(): void {
    assert(this.#inFlight > 0, "a request must free its slot once");
    const next = this.#waiting.shift();
    if (next === undefined) this.#inFlight -= 1;
    else next.begin();
  }

  /** Tries each URL, the preferred one first, until one responds. */
  async #requestNow(request: PeerRequest): Promise<Answer> {
    const { dialTimeoutMs, http, forwardTimeoutMs } = this.#context;
    const { body, contentType, method, target, timeoutMs = forwardTimeoutMs } = request;
    const { answerBytesMax = ANSWER_BYTES_MAX } = request;
    const first = this.#picker.pick();
    const urls = this.#picker.all();
    const failures: string[] = [];
    for (const url of [...urls].sort((a, b) => Number(b === first) - Number(a === first))) {
      try {
        const headers = requestHeaders(this.#context);
        if (request.token !== undefined) headers["authorization"] = request.token;
        if (contentType !== undefined) headers["content-type"] = contentType;
        const answer = await http.request({
          method,
          url,
          target,
          headers,
          ...(body && { body }),
          connectTimeoutMs: dialTimeoutMs,
          answerTimeoutMs: timeoutMs,
        });
        this.#responses += 1;
        const bytes = await readAll(answer.body, answerBytesMax, timeoutMs);
        return { status: answer.status, body: bytes };
      } catch (error) {
        failures.push(`${url}: ${reasonOf(error)}`);
      }
    }
    throw new Error(`cannot reach the member: ${failures.join("; ") || "it has no peer URL"}`);
  }
}

function expected(answer: Answer): Buffer {
  if (answer.status !== 200) throw unexpected(answer);
  return answer.body;
}

function expectedOfLease(answer: Answer): Buffer {
  if (answer.status === 404) throw errors.LeaseNotFound;
  if (answer.status === 408) throw errors.Timeout;
  if (answer.status !== 200) throw known(answer.body.toString("utf8")) ?? unexpected(answer);
  return answer.body;
}

function unexpected({ status, body }: Answer): Error {
  return new Error(statusText(status, body));
}

/**
 * The errors that are recognized in the body of a peer's response. They are matched by their text,
 * with or without the "etcdserver: " prefix.
 */
const REFUSALS: readonly EtcdError[] = [
  errors.Compacted,
  errors.FutureRev,
  errors.NotPrimaryLessor,
  errors.NoLeader,
  errors.NotLeader,
  errors.Timeout,
  errors.Stopped,
];

const REPLACE_REFUSALS = [
  ...REFUSALS,
  errors.MemberNotLearner,
  errors.TooManyRequests,
  RUNS_ELSEWHERE,
];

function known(text: string, refusals = REFUSALS): EtcdError | undefined {
  return refusals.find((error) => text.includes(error.message.replace(/^etcdserver: /, "")));
}

function numberOf(value: unknown): number {
  return typeof value === "number" ? value : 0;
}
