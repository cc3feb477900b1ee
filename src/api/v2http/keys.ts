/** Serves /v2/keys: reads and writes of v2 keys, and `?wait=true` requests that watch them. */
import type { Caller } from "#auth";
import { latin1FromText, SlicedTask } from "#base";
import { EtcdError, errors, TOO_MANY_OPEN } from "#errors";
import {
  type CallMeter,
  type HttpChannel,
  type HttpRequest,
  type HttpResponse,
  type Timer,
} from "#io";
import { Meter } from "#load";
import { type Requester, requesterOf } from "#scheduler";
import { actionOf, V2Code, type V2Event, V2Failure, V2Permissions, type V2Reader } from "#v2store";
import type { V2Request } from "#wire";
import { isDenial, type V2Access } from "./access.ts";
import { KEYS_PATH, type KeyRequest, parseKeyRequest } from "./key-request.ts";
import { meteredKeyOf, meteredResponse } from "./metered.ts";
import {
  CHUNK_LENGTH,
  eventJson,
  failureResponse,
  listingJson,
  methodNotAllowed,
} from "./render.ts";
import type { StoreStats } from "./stats.ts";
import type { Forward, V2Options } from "./types.ts";
import { type Watcher, V2WatchHub } from "./watch-hub.ts";
import { WaitResponse } from "./wait-response.ts";
import type { V2Writer } from "./writer.ts";

const METHODS = ["HEAD", "GET", "PUT", "POST", "DELETE"];
/** How often open `?wait=true` requests are checked for skipped events and changed users. */
const CHECK_PERIOD_MS = 500;
const ATTEMPTS_MAX = 3;

/** Estimated memory of a waiting request, excluding the copies of its key. */
const WAIT_BYTES = 6_144;

type Result = HttpResponse | V2Failure | EtcdError;
/** Queues `run` in the fair scheduler, which calls it in the client's next turn. */
type Later = (run: () => void) => void;

export class KeysApi {
  readonly #options: V2Options;
  readonly #writer: V2Writer;
  readonly #stats: StoreStats;
  readonly #access: V2Access;
  readonly #unsubscribe: () => void;
  readonly #clusterId: string;
  readonly #timer: Timer;
  #store: V2Reader;
  #hub: V2WatchHub;
  #authRevision: number;
  /** The highest v2 index in a forwarded response. Later reads must not return an older state. */
  #forwardedIndex = 0;
  #wasForwarding = false;
  #isClosed = false;

  constructor(options: V2Options, writer: V2Writer, stats: StoreStats, access: V2Access) {
    this.#access = access;
    // End all `?wait=true` requests when auth changes. Clients retry, and are authorized again.
    this.#unsubscribe = options.member.auth.onChange(() => this.#hub.end());
    this.#options = options;
    this.#writer = writer;
    this.#stats = stats;
    this.#clusterId = options.member.clusterId.toString(16);
    this.#authRevision = options.member.auth.store.revision;
    this.#store = options.member.v2;
    this.#hub = this.#subscribe();
    this.#timer = options.timers.every(CHECK_PERIOD_MS, () => this.#followStore());
  }

  get watcherCount(): number {
    return this.#hub.watcherCount;
  }

  /** Ends all `?wait=true` requests, so that their clients retry on another member. */
  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
    this.#unsubscribe();
    this.#hub.end();
  }

  async handle(http: HttpRequest, forward?: Forward): Promise<HttpResponse> {
    if (!METHODS.includes(http.method)) return methodNotAllowed(METHODS);
    const call = { path: `${http.method} ${KEYS_PATH}`, ...requesterOf(http.peer) };
    const meter = new Meter(this.#options.load, call, true);
    meter.received(http.target.length + http.body.length);
    const request = parseKeyRequest(http, this.#options.clock.wallMs());
    let result: Result | undefined;
    if (request instanceof V2Failure) result = request;
    else {
      const isServing = this.#options.member.serving.state === "serving";
      if (forward !== undefined && !isServing) result = await this.#forward(http, request, forward);
      result ??= await this.#serve(http, request, call, meter);
    }
    const isOverLimit =
      result instanceof EtcdError &&
      (result.id === "RateQuotaExceeded" || result === TOO_MANY_OPEN);
    if (result instanceof EtcdError) {
      if (!isDenial(result)) this.#options.audit?.v2Failed(http, result);
      result = isDenial(result)
        ? new V2Failure(V2Code.UNAUTHORIZED, "Insufficient credentials")
        : new V2Failure(V2Code.RAFT_INTERNAL, latin1FromText(result.message));
    }
    const response =
      result instanceof V2Failure ? failureResponse(result, this.#clusterId) : result;
    return meteredResponse(
      isOverLimit ? { ...response, status: 429 } : response,
      meter,
      this.#options.member.memory,
    );
  }

  async #forward(http: HttpRequest, { quorum }: KeyRequest, forward: Forward): ReturnType<Forward> {
    const isRead = http.method === "GET" || http.method === "HEAD";
    const result = await forward(http, isRead ? (quorum ? "read" : "store") : "write");
    const index = result instanceof EtcdError ? 0 : Number(result?.headers["X-Etcd-Index"] ?? 0);
    this.#forwardedIndex = Math.max(this.#forwardedIndex, index);
    return result;
  }

  async #serve(
    http: HttpRequest,
    request: KeyRequest,
    call: { identity: string },
    meter: CallMeter,
  ): Promise<Result> {
    const { method } = http;
    if (this.#options.member.servingReport.onlyForwards) return errors.NoConnection;
    for (let attempt = 1; ; attempt += 1) {
      // The error `outdated` means that the auth settings changed meanwhile and nothing was
      // applied, so retry.
      const { isEnabled } = this.#options.member.auth.store;
      const outdated = isEnabled ? errors.AuthOldRevision : errors.UserEmpty;
      const caller = await this.#access.callerOf(http);
      if (caller instanceof EtcdError) return caller;
      const requester = {
        ...requesterOf(http.peer, caller.username),
        meter,
        hasLeft: http.hasLeft,
      };
      call.identity = requester.identity;
      meter.keys(meteredKeyOf(request), "");
      const refusal = attempt === 1 ? this.#limitRate(http, request, caller) : undefined;
      if (refusal !== undefined) return refusal;
      const serve = (): Promise<Result> =>
        method === "PUT" || method === "POST" || method === "DELETE"
          ? this.#write(
              { ...request, method, timeMs: 0 },
              this.#options.audit?.attribute(caller, http.peer) ?? caller,
              requester,
            )
          : this.#read(request, caller, method === "HEAD", requester);
      const result = await new Promise<Result>((resolve) =>
        this.#options.member.scheduler.submit(requester, http.body.length, {
          run: () => resolve(serve()),
          refuse: () => resolve(errors.TooManyRequests),
        }),
      );
      if (result !== outdated || attempt === ATTEMPTS_MAX) return result;
    }
  }

  /** Applies the user's request rate quota. As in v3, watches and TTL refreshes are exempt. */
  #limitRate(http: HttpRequest, request: KeyRequest, caller: Caller): EtcdError | undefined {
    const { quotas, auth } = this.#options.member;
    const isExempt = request.wait || (http.method === "PUT" && request.refresh);
    if (!quotas.limitsUsers || isExempt) return undefined;
    const user = auth.store.isEnabled ? caller.username : http.peer.certificateCommonName;
    return quotas.admit(user ?? "");
  }

  #permissions(): V2Permissions {
    const { member } = this.#options;
    return new V2Permissions(member.v2, member.auth.authorizer);
  }

  #catchUp(requester: Requester): Promise<EtcdError | void> {
    const { member } = this.#options;
    return new Promise((resolve) =>
      member.readIndex({ done: resolve, refused: resolve }, requester),
    );
  }

  async #read(
    request: KeyRequest,
    caller: Caller,
    isHead: boolean,
    requester: Requester & { readonly meter: CallMeter },
  ): Promise<Result> {
    const { member, clock } = this.#options;
    const later: Later = (run) => member.scheduler.later(requester, run);
    if (request.quorum || member.v2.index < this.#forwardedIndex) {
      const refusal = await this.#catchUp(requester);
      if (refusal !== undefined) return refusal;
    }
    if (member.isQuarantined) return errors.MemberQuarantined;
    if (request.wait) return this.#wait(request, caller, requester);
    const denial = this.#permissions().checkRead(caller, request.key);
    if (denial !== undefined) return denial;
    const { index } = member.v2;
    const started = member.v2.get(request.key, request);
    const nodes = started instanceof SlicedTask ? await finish(started, later) : started;
    this.#stats.count("get", !(nodes instanceof V2Failure));
    if (nodes instanceof V2Failure) return nodes;
    const headers = this.#headers(index);
    const chunks = listingJson(nodes, clock.wallMs());
    const first = chunks.next();
    const { length } = first.value;
    const shortage = length < CHUNK_LENGTH ? undefined : member.memory?.refusalOf(length);
    if (shortage !== undefined) return shortage;
    if (first.done === true) return { status: 200, headers, body: first.value };
    const stream = (channel: HttpChannel): void =>
      isHead ? channel.end() : sendChunks(channel, first.value, chunks, later);
    return { status: 200, headers, body: "", stream };
  }

  async #write(
    request: KeyRequest & V2Request,
    caller: Caller,
    requester: Requester,
  ): Promise<Result> {
    // Check permissions before proposing, to keep unauthorized requests out of the log. They are
    // checked again when the entry is applied.
    const check = (): EtcdError | undefined => this.#permissions().checkWrite(caller, request);
    if (this.#options.member.auth.store.isEnabled && check() !== undefined) {
      const denial = (await this.#catchUp(requester)) ?? check();
      if (denial !== undefined) return denial;
    }
    const outcome = (await this.#writer.write(request, caller, requester)) ?? errors.Stopped;
    if (outcome instanceof EtcdError) return outcome;
    this.#stats.count(actionOf(request), !(outcome instanceof V2Failure));
    if (outcome instanceof V2Failure) return outcome;
    const { action, node, prevNode, index } = outcome;
    const body =
      request.noValueOnSuccess && node !== undefined
        ? `{"action":"${action}"}\n`
        : eventJson(outcome, this.#options.clock.wallMs());
    return { status: prevNode === undefined ? 201 : 200, headers: this.#headers(index), body };
  }

  #wait(
    { key, recursive, waitIndex, stream }: KeyRequest,
    caller: Caller,
    requester: Requester & { readonly meter: CallMeter },
  ): Result {
    const { meter } = requester;
    if (this.#isClosed) return errors.Stopped;
    const permissions = this.#permissions();
    const denial = permissions.check(caller, "read", key, recursive ? "directory" : "file");
    if (denial !== undefined) return denial;
    // A watcher that may read only a directory must not see a file that replaces it.
    const hidesFile = permissions.check(caller, "read", key, "file") !== undefined;
    const isHidden = ({ key: changed, node, prevNode }: V2Event): boolean =>
      hidesFile && changed === key && (node?.value ?? prevNode?.value) !== undefined;
    const { clientMemory } = this.#options;
    const holding = clientMemory?.open(requester, WAIT_BYTES + 3 * key.length);
    if (clientMemory !== undefined && holding === undefined) return TOO_MANY_OPEN;
    this.#followStore();
    const hub = this.#hub;
    const { index } = this.#store;
    this.#stats.watchRequests += 1;
    const later: Later = (run) => this.#options.member.scheduler.later(requester, run);
    const response = new WaitResponse(stream, later, () => {
      hub.remove(watcher);
      holding?.close();
    });
    const watcher: Watcher = {
      key,
      recursive,
      nextIndex: waitIndex === 0 ? index + 1 : waitIndex,
      deliver: (timed) => {
        if (isHidden(timed.event)) return true;
        meter.events(0, 1);
        return response.deliver(timed);
      },
      end: () => response.end(),
    };
    meter.watchOpened(0, meteredKeyOf({ key, recursive }), "");
    const open = (channel: HttpChannel): void => response.open(channel);
    const failure = hub.add(watcher);
    if (failure !== undefined) holding?.close();
    return failure ?? { status: 200, headers: this.#headers(index), body: "", stream: open };
  }

  /**
   * Ends all `?wait=true` requests if a snapshot skipped events, if the member is quarantined, or
   * if users changed (a password may no longer be valid). Also ends them when forwarding begins, so
   * that the clients' retries are forwarded.
   */
  #followStore(): void {
    const { member } = this.#options;
    const { isEnabled, revision } = member.auth.store;
    const haveUsersChanged = isEnabled && revision !== this.#authRevision;
    this.#authRevision = revision;
    if (member.v2 !== this.#store || member.isQuarantined || haveUsersChanged) this.#hub.end();
    const isForwarding = member.peerCalls.forwardsTo !== undefined;
    if (isForwarding && !this.#wasForwarding) this.#hub.end();
    this.#wasForwarding = isForwarding;
    if (member.v2 === this.#store) return;
    this.#store = member.v2;
    this.#hub = this.#subscribe();
  }

  #subscribe(): V2WatchHub {
    const { clock, member } = this.#options;
    const hub = new V2WatchHub(this.#store.index, member.memory?.budgets.cache);
    this.#store.onEvent = (event, descendants) => {
      if (event.action === "expire") {
        this.#stats.expired += 1;
        this.#options.audit?.v2Expired(event.key, event.index);
      }
      if (member.isQuarantined) hub.end();
      hub.notify({ event, atMs: clock.wallMs() }, descendants);
    };
    return hub;
  }

  #headers(index: number): Record<string, string> {
    const { raftIndex, raftTerm } = this.#options.member.status();
    return {
      "Content-Type": "application/json",
      "X-Etcd-Cluster-Id": this.#clusterId,
      "X-Etcd-Index": String(index),
      "X-Raft-Index": String(raftIndex),
      "X-Raft-Term": String(raftTerm),
    };
  }
}

/** Runs `task` to its end. Each step is queued with `later`, so other clients run in between. */
async function finish<T extends object>(task: SlicedTask<T>, later: Later): Promise<T> {
  // Run the step inside the scheduler's turn, so that it is timed. An exception rejects the
  // promise.
  const step = (): Promise<T | undefined> => new Promise((resolve) => resolve(task.step()));
  for (;;) {
    const result = await new Promise<T | undefined>((resolve) => later(() => resolve(step())));
    if (result !== undefined) return result;
  }
}

/**
 * Streams a response body only as fast as the client reads it. Each chunk after the first is queued
 * with `later`, so other clients run in between.
 */
function sendChunks(
  channel: HttpChannel,
  first: string,
  rest: Generator<string, string>,
  later: Later,
): void {
  let isOver = false;
  const next = (): void => {
    if (isOver) return;
    const { done, value } = rest.next();
    const hasCapacity = channel.write(value);
    isOver = done === true;
    if (isOver) channel.end();
    else if (hasCapacity) later(next);
  };
  channel.onClose = () => void (isOver = true);
  channel.onDrain = () => later(next);
  if (channel.write(first)) later(next);
}
