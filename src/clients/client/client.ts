import { bytesFromLatin1, latin1FromText, type Key, Prng } from "#base";
import { Code } from "#errors";
import { ClientGroup } from "#grpc";
import type { Clock, Entropy, Timers } from "#io";
import {
  borrowBytes,
  limitArguments,
  readBytes,
  reader,
  readFunction,
  readText,
} from "./arguments.ts";
import { Balancer } from "./balancer.ts";
import type { ClientOptions } from "./client-options.ts";
import { Cluster } from "./cluster.ts";
import { Core } from "./core.ts";
import { Election } from "./election.ts";
import { EndpointReader } from "./endpoints.ts";
import { ClientError, closing, deadlineExceeded } from "./error.ts";
import { Guard, type GuardOptions } from "./guard/guard.ts";
import { Kv } from "./kv.ts";
import { Lease } from "./lease.ts";
import {
  CONNECT_TIMEOUT_MS_DEFAULT,
  JITTER,
  KEEPALIVE_TIME_MS_DEFAULT,
  KEEPALIVE_TIMEOUT_MS_DEFAULT,
  RECEIVE_BYTES_MAX_DEFAULT,
  SEND_BYTES_MAX_DEFAULT,
  TIMEOUT_MS_DEFAULT,
} from "./limits.ts";
import type { LinkOptions, Opened } from "./link.ts";
import { Lock, type LockOptions, readLockOptions } from "./lock.ts";
import { Maintenance, MemberClient } from "./maintenance.ts";
import type { StreamMethod, UnaryMethod } from "./method.ts";
import { METHODS } from "./methods.ts";
import { readCallOptions, readWriteOptions } from "./option-rules.ts";
import type { RecipeClient } from "./recipe-client.ts";
import { type Hold, readWithLockOptions, withLock, type WithLockOptions } from "./patterns/hold.ts";
import { LiveMap, type LiveMapOptions, readLiveMapOptions } from "./patterns/live-map.ts";
import {
  readRegisterOptions,
  type RegisterOptions,
  Registration,
} from "./patterns/registration.ts";
import { Releases } from "./releases.ts";
import { readSession, Session, type SessionOptions } from "./session.ts";
import { Store } from "./store.ts";
import { Sweepers } from "./sweeper.ts";
import type { Bytes, CallOptions, Duplex, WriteOptions } from "./types.ts";
import {
  type FollowOptions,
  readWatchOptions,
  Subscription,
  type Watch,
  type WatchOptions,
} from "./watch.ts";
import { type WatchGroup, ClientWatchHub } from "./watch-hub.ts";

/** The clocks, timers, randomness and sockets that a client uses. `connect` supplies them. */
export interface ClientSeams {
  /** The clock for deadlines and retries. */
  readonly clock: Clock;
  /** The clock for `client.guard`, which must count time in system suspend. Default: `clock`. */
  readonly bootClock?: Clock;
  /** Timers for deadlines and retries. They should keep the process alive while pending. */
  readonly timers: Timers;
  /** Timers for periodic work on open connections. They need not keep the process alive. */
  readonly backgroundTimers: Timers;
  /** The source of random bytes. */
  readonly entropy: Entropy;
  /** Opens a connection to an endpoint, including its TLS handshake. */
  readonly open: (endpoint: string, timeoutMs: number, signal: AbortSignal) => Promise<Opened>;
}

const readMethod = reader<never>(
  "a method, such as one of METHODS or STREAMS",
  (given?: { path: unknown }) => typeof given?.path === "string",
);

/** A client of one cluster. Create it with `connect`; it connects on first use. */
export class Client {
  /** Reads, writes and transactions. */
  readonly kv: Kv;
  /** Grants, renews and revokes leases. */
  readonly lease: Lease;
  /** Lists and changes the cluster's members. */
  readonly cluster: Cluster;
  /** Alarms and downgrades. For the maintenance of one member, see {@link Client.at}. */
  readonly maintenance: Maintenance;
  readonly #core: Core;
  readonly #namespace: Key;
  readonly #hubs = new Map<string, ClientWatchHub>();
  readonly #guards = new Set<Guard>();
  readonly #bootClock: Clock;
  readonly #patterns: RecipeClient;

  /** @internal Use {@link connect}, which checks the options. */
  constructor(options: ClientOptions, io: ClientSeams) {
    if (io === undefined) throw new TypeError("create a client with connect(options)");
    const core = coreOf(options, io);
    this.#core = core;
    this.#bootClock = io.bootClock ?? io.clock;
    this.#namespace = latin1FromText(options.namespace ?? "");
    this.lease = new Lease(core, this.#namespace, this.#bootClock);
    const context = {
      core,
      namespace: this.#namespace,
      entropy: io.entropy,
      store: new Store(core, this.#namespace),
      lease: this.lease,
      watch: (key: Buffer, watch: FollowOptions = {}) => this.#watch(key, watch),
    };
    this.kv = new Kv(context);
    const sweepers = new Sweepers(context);
    this.#patterns = { ...context, releases: new Releases(core), sweepers };
    this.cluster = new Cluster(core);
    this.maintenance = new Maintenance(core);
  }

  /** The endpoint URLs, with their schemes, in the order given. */
  get endpoints(): readonly string[] {
    return this.#core.balancer.endpoints;
  }

  /** Replaces the endpoints; connections to those that stay are kept. */
  setEndpoints(endpoints: string | readonly string[]): void {
    this.#core.balancer.setEndpoints(this.#core.options.endpoints.list(endpoints));
  }

  /**
   * Replaces the endpoints with the client URLs of all started voting members. Rejects if the
   * client can use none of them.
   */
  async syncEndpoints(options?: CallOptions): Promise<void> {
    const call = readCallOptions(options, "client.syncEndpoints");
    const { members } = await this.cluster.memberList(call);
    const urls = members.filter((member) => !member.isLearner).flatMap((m) => m.clientUrls);
    const { endpoints } = this.#core.options;
    const usable = urls.filter((url) => endpoints.problemOf(url) === undefined);
    if (usable.length > 0) return this.setEndpoints(usable);
    const problems = urls.map((url) => endpoints.problemOf(url));
    const text = ["no member advertises a URL that this client can use", ...problems].join("; ");
    throw new ClientError(Code.FAILED_PRECONDITION, text);
  }

  /**
   * Returns the cluster's incarnation ID: sixteen hex digits that change when the cluster is wiped
   * or restored. Undefined for etcd, and just after a cluster is created.
   */
  async incarnation(options?: CallOptions): Promise<string | undefined> {
    const call = readCallOptions(options, "client.incarnation");
    const request = { linearizable: true };
    const response = await this.#core.unaryWithIncarnation(METHODS.memberList, request, call);
    return response.incarnation;
  }

  /**
   * Returns the client's password or token as HTTP headers for a request to a member at `url`.
   * Returns no headers for an http:// URL, unless the client itself has an http:// endpoint.
   */
  credentialHeaders(url: string): Record<string, string> {
    const { credentials, token } = this.#core.options;
    const isPlain = (target: string): boolean => target.startsWith("http:");
    if (isPlain(readText(url, "the URL")) && !this.endpoints.some(isPlain)) return {};
    if (credentials === undefined) return token === undefined ? {} : { authorization: token };
    const pair = Buffer.from(`${credentials.name}:${credentials.password}`);
    return { authorization: `Basic ${pair.toString("base64")}` };
  }

  /** Returns an API for calls to one member. It need not be one of the client's endpoints. */
  at(endpoint: string): MemberClient {
    return new MemberClient(this.#core, readText(endpoint, "the endpoint"));
  }

  /** Watches keys for changes from now, or from `startRevision`. The watch starts at once. */
  watch(key: Bytes, options?: WatchOptions): Watch {
    const read = readWatchOptions(options, "client.watch");
    const watch = this.#watch(borrowBytes(key, "the key"), read);
    if (read.timeoutMs !== undefined) {
      const expire = (): void => watch.abort(deadlineExceeded("the watch to be created"));
      const timer = this.#core.timers.after(read.timeoutMs, expire);
      void Promise.allSettled([watch.created]).then(() => timer.cancel());
    }
    return watch;
  }

  /**
   * Lists the keys under `prefix`, and resolves with a map that follows their changes until it is
   * closed. It lists again by itself after a compaction, a restore or an error.
   */
  async liveMap(prefix: Bytes, options?: LiveMapOptions): Promise<LiveMap> {
    const read = readLiveMapOptions(options, "client.liveMap");
    return await LiveMap.open(this.#patterns, readBytes(prefix, "the prefix"), read);
  }

  /**
   * Writes a key that exists while this process lives, and resolves once it is written. The client
   * writes it again after an outage, a lost lease, a deletion or a restore. A later registration of
   * the same key takes it over, and this one then waits until that one ends.
   *
   * A registration recognizes only the one that held the key when it began. If the key is deleted
   * or expires, and any other writes it first, that one keeps it. The displaced registration
   * reports that to `onError`, and its `isRegistered` is false.
   */
  async register(key: Bytes, value: Bytes, options?: RegisterOptions): Promise<Registration> {
    return await Registration.open(
      this.#patterns,
      readBytes(key, "the key"),
      readBytes(value, "the value"),
      readRegisterOptions(options, "client.register"),
    );
  }

  #watch(key: Buffer, options: FollowOptions, namespace = this.#namespace): Subscription {
    const hub = this.#hubOf({
      requireLeader: options.requireLeader ?? true,
      endpoint: options.endpoint,
    });
    const watch = new Subscription(hub, key, options, namespace);
    if (options.signal?.aborted === true) watch.handleEvent();
    else hub.add(watch);
    return watch;
  }

  /**
   * Requests a "progress" batch on all watches that set `progressNotify`. The server sends it only
   * if the watches have caught up (etcd 3.4.23 may send it earlier), so retry if none comes.
   */
  requestProgress(): void {
    for (const hub of this.#hubs.values()) hub.requestProgress();
  }

  #hubOf(group: WatchGroup): ClientWatchHub {
    const name = `${group.requireLeader} ${group.endpoint ?? ""}`;
    let hub = this.#hubs.get(name);
    if (hub === undefined) {
      const made = new ClientWatchHub(this.#core, group);
      this.#core.onClose(() => made.close());
      this.#hubs.set(name, made);
      hub = made;
    }
    return hub;
  }

  /** Grants a lease and keeps it alive. */
  async session(options?: SessionOptions): Promise<Session> {
    return await Session.open(this.lease, options);
  }

  /**
   * Acquires the lock `name`, waiting if needed. It is held until `unlock` or the session's end.
   * Tasks that share a session also exclude each other.
   *
   * A wait that fails or is aborted leaves the lock's queue, which delays its rejection by up to
   * 500 ms; during an outage the client retries that removal until the session ends. If a request
   * that timed out creates the key later, the session deletes it. A waiter whose key or lease is
   * deleted rejects with "mutex: session is expired".
   */
  async lock(name: Bytes, session: Session, options?: LockOptions): Promise<Lock> {
    return await Lock.acquire(
      this.#patterns,
      readSession(session, "the session"),
      readBytes(name, "the name"),
      readLockOptions(options, "client.lock"),
    );
  }

  /**
   * Waits for the lock `name`, runs `work`, releases the lock, and returns the result of `work`.
   * The lock is not reentrant.
   *
   * Rejects if `work` throws, or if the wait exceeds `timeoutMs`. Without that option, it rejects
   * if the cluster is unreachable for the client's `timeoutMs`. Rejects with {@link LockLostError}
   * if the lock was lost before `work` returned. To be sure, it reads the lock's key once more. If
   * that read fails or takes over 2 seconds, it relies on the unexpired lease, and so can miss that
   * someone deleted the key or revoked the lease.
   */
  async withLock<T>(
    name: Bytes,
    work: (hold: Hold) => T | Promise<T>,
    options?: WithLockOptions,
  ): Promise<T> {
    return await withLock<T>(
      this.#patterns,
      readBytes(name, "the name"),
      readFunction(work, "the work"),
      readWithLockOptions(options, "client.withLock"),
    );
  }

  /** Returns a handle for the election `name`, without sending a request. */
  election(name: Bytes): Election {
    return new Election(this.#patterns, readBytes(name, "the name"));
  }

  /**
   * Starts a guard, which tells the program when it must stop working. Resolves once the guard has
   * read its keys, its conditions hold and its lock, if any, is held. Rejects with GuardError if a
   * condition is false, or if no read succeeds within `maxStaleMs`.
   */
  async guard(options: GuardOptions): Promise<Guard> {
    if (this.#core.isClosed) throw closing();
    // Give the guard full keys and a client that does not add the namespace. The switchovers of
    // `holdfast guard` find guards by key, and are unaware of namespaces.
    const core = this.#core;
    const client = {
      get endpoints() {
        return core.balancer.endpoints;
      },
      kv: new Kv({ ...this.#patterns, namespace: "", store: new Store(core, "") }),
      lease: this.lease,
      watch: (key: string, watch: WatchOptions) => this.#watch(Buffer.from(key), watch, ""),
    };
    const runtime = { client, clock: this.#bootClock, timers: core.timers };
    return await Guard.open(
      runtime,
      options,
      this.#guards,
      bytesFromLatin1(this.#namespace).toString(),
    );
  }

  /**
   * Makes any unary call, such as one of METHODS. The request is sent as it is, without the
   * namespace. `isRepeatable` is only for a method that writes. Rejects with ClientError.
   */
  async unary<Q, R>(method: UnaryMethod<Q, R>, request: Q, options?: WriteOptions): Promise<R> {
    readMethod(method, "the method");
    const read = method.repeat === "write" ? readWriteOptions : readCallOptions;
    return await this.#core.unary(method, request, read(options, method.path));
  }

  /** Opens any stream, such as one of STREAMS. Resolves once an endpoint is connected. */
  async stream<Q, R>(method: StreamMethod<Q, R>, options?: CallOptions): Promise<Duplex<Q, R>> {
    readMethod(method, "the method");
    return await this.#core.stream(method, readCallOptions(options, method.path));
  }

  /**
   * Ends all calls, watches and lease renewals, and closes all connections. Leases are not revoked,
   * so locks and registrations remain until their TTL runs out.
   */
  close(): void {
    this.#core.close();
    // Close the guards after the connections, so that the guards cannot revoke their leases: the
    // guarded work may still be running.
    for (const guard of this.#guards) void guard.close();
  }

  /** Closes the client at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.close();
  }
}

limitArguments("client", Client.prototype);

function coreOf(options: ClientOptions, io: ClientSeams): Core {
  const { clock, timers } = io;
  const { keepalive, user } = options;
  let prng: Prng | undefined;
  /**
   * Returns a random integer below `count`. The generator is seeded lazily, so that a short command
   * with one endpoint need not load OpenSSL.
   */
  const below = (count: number): number => {
    if (count === 1) return 0;
    prng ??= new Prng(io.entropy.bytes(4).readUInt32LE());
    return prng.below(count);
  };
  const likeEtcdctl = options.likeEtcdctl ?? false;
  const endpoints = new EndpointReader(options.tls !== undefined, likeEtcdctl);
  const jitter = (ms: number): number => {
    return ms * (1 - JITTER + (2 * JITTER * below(1024)) / 1024);
  };
  const linkOptions: LinkOptions = {
    group: new ClientGroup({ clock, timers: io.backgroundTimers }),
    clock,
    timers,
    open: io.open,
    jitter,
    connectTimeoutMs: options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS_DEFAULT,
    receiveBytesMax: options.receiveBytesMax ?? RECEIVE_BYTES_MAX_DEFAULT,
    keepalive: {
      timeMs: keepalive?.timeMs ?? KEEPALIVE_TIME_MS_DEFAULT,
      timeoutMs: keepalive?.timeoutMs ?? KEEPALIVE_TIMEOUT_MS_DEFAULT,
      permitWithoutStream: keepalive?.permitWithoutStream ?? false,
    },
    userAgent: options.userAgent ?? "holdfast-client",
  };
  const urls = endpoints.list(options.endpoints);
  return new Core({
    clock,
    timers,
    balancer: new Balancer(urls, linkOptions, below(urls.length), options.preferNearest ?? true),
    jitter,
    timeoutMs: options.timeoutMs ?? TIMEOUT_MS_DEFAULT,
    sendBytesMax: options.sendBytesMax ?? SEND_BYTES_MAX_DEFAULT,
    credentials: user ? { name: user.name, password: user.password } : undefined,
    token: options.token,
    requireLeader: options.requireLeader ?? false,
    waitsForQuota: options.waitsForQuota ?? false,
    likeEtcdctl,
    endpoints,
  });
}
