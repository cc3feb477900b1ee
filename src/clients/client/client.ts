import { bytesFromLatin1, latin1FromText, type Key, Prng } from "#base";
import { ClientGroup } from "#grpc";
import type { Clock, Entropy, Timers } from "#io";
import { Balancer } from "./balancer.ts";
import { Cluster } from "./cluster.ts";
import { Core } from "./core.ts";
import { Election } from "./election.ts";
import { EndpointReader } from "./endpoints.ts";
import { closing } from "./error.ts";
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
import { Lock, type LockOptions } from "./lock.ts";
import { Maintenance, MemberClient } from "./maintenance.ts";
import type { StreamMethod, UnaryMethod } from "./method.ts";
import { METHODS } from "./methods.ts";
import { CLIENT, KEEPALIVE, TLS, WATCH } from "./option-rules.ts";
import type { RecipeClient } from "./recipe-client.ts";
import { type Hold, withLock, type WithLockOptions } from "./patterns/hold.ts";
import { LiveMap, type LiveMapOptions } from "./patterns/live-map.ts";
import { Releases } from "./releases.ts";
import { Session, type SessionOptions } from "./session.ts";
import { Sweepers } from "./sweeper.ts";
import type { Bytes, CallOptions, Duplex } from "./types.ts";
import { type FollowOptions, Subscription, type Watch, type WatchOptions } from "./watch.ts";
import { type WatchGroup, ClientWatchHub } from "./watch-hub.ts";

/** Options of {@link connect}. Only `endpoints` is required. */
export interface ClientOptions {
  /**
   * "http://host:port", "https://host:port", "unix:///path", "unixs:///path", or "host:port", which
   * is https when `tls` is given. At least one, in an array or separated by commas.
   */
  readonly endpoints: string | readonly string[];
  /** Trusted CAs and the client certificate. Also makes "host:port" mean https. */
  readonly tls?: TlsOptions | undefined;
  /** Logs in as this user before the first call, and again whenever the token is rejected. */
  readonly user?: { readonly name: string; readonly password: string } | undefined;
  /** An existing auth token, instead of `user`. It is not renewed. */
  readonly token?: string | undefined;
  /**
   * A prefix that is added to the keys of KV calls, watches, live maps, locks, elections and
   * guards, and removed from the keys in responses. Default: none.
   */
  readonly namespace?: string | undefined;
  /** Default timeout of unary calls, in milliseconds; Infinity = none. Default 10 000. */
  readonly timeoutMs?: number | undefined;
  /** Connection timeout in milliseconds, including TLS and HTTP/2 setup. Default 5 000. */
  readonly connectTimeoutMs?: number | undefined;
  /** Detects dead connections by pinging a server that is silent while a call is open. */
  readonly keepalive?: {
    /**
     * How long the server may be silent before a ping. Default 6 000. Servers disconnect a client
     * that pings more often than every 5 s.
     */
    readonly timeMs?: number | undefined;
    /** How long to wait for a reply before dropping the connection. Default 3 000. */
    readonly timeoutMs?: number | undefined;
    /** Also pings while no call is open. Default false. */
    readonly permitWithoutStream?: boolean | undefined;
  };
  /** Makes members that have no leader reject calls at once. Default false. */
  readonly requireLeader?: boolean | undefined;
  /**
   * Uses the nearest healthy endpoints if the others are much farther away. If false, calls go
   * round-robin to all endpoints, and latency is not measured. Default true.
   */
  readonly preferNearest?: boolean | undefined;
  /** Maximum request size in bytes. Default 2 MiB. */
  readonly sendBytesMax?: number | undefined;
  /** Maximum response size in bytes. Default 2 GiB. */
  readonly receiveBytesMax?: number | undefined;
  /** The `user-agent` header of requests. Default "holdfast-client". */
  readonly userAgent?: string | undefined;
  /** @internal For the CLI: time spent waiting for a rate quota is excluded from the timeout. */
  readonly waitsForQuota?: boolean | undefined;
  /**
   * @internal Reports errors as etcdctl does. The cause of a timeout appears only in `detail`, and
   * a malformed endpoint fails to connect instead of being rejected at once.
   */
  readonly likeEtcdctl?: boolean | undefined;
}

/** How the client verifies servers, and the certificate that it presents to them. */
export interface TlsOptions {
  /** CA certificates in PEM. Default: the CAs that Node.js trusts. */
  readonly ca?: string | Buffer | undefined;
  /** Client certificate in PEM, used with `key` for mutual TLS. */
  readonly cert?: string | Buffer | undefined;
  /** The private key of `cert`, in PEM. */
  readonly key?: string | Buffer | undefined;
  /** Accepts any server certificate, which allows man-in-the-middle attacks. */
  readonly insecureSkipVerify?: boolean | undefined;
  /** The name to verify the server certificate against. Default: the endpoint's host. */
  readonly serverName?: string | undefined;
  /**
   * Called before each new connection, for certificates that change. Its result replaces `ca`,
   * `cert` and `key`. Return the same object while they are unchanged, so they are parsed once.
   */
  readonly credentials?: (() => Promise<Pick<TlsOptions, "ca" | "cert" | "key">>) | undefined;
}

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
  /** Reports a configuration mistake that does not make any call fail. */
  readonly warn?: (text: string) => void;
}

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

  /** Creates a client with custom clocks and sockets. Most programs use {@link connect}. */
  constructor(options: ClientOptions, io: ClientSeams) {
    const core = coreOf(options, io);
    this.#core = core;
    this.#bootClock = io.bootClock ?? io.clock;
    this.#namespace = latin1FromText(options.namespace ?? "");
    this.lease = new Lease(core, this.#namespace, this.#bootClock);
    const context = {
      core,
      namespace: this.#namespace,
      entropy: io.entropy,
      lease: this.lease,
      watch: (key: Bytes, watch: FollowOptions = {}) => this.#watch(key, watch),
    };
    this.kv = new Kv(context);
    const sweepers = new Sweepers(context, this.kv);
    this.#patterns = { ...context, kv: this.kv, releases: new Releases(core), sweepers };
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

  /** Replaces the endpoints with the client URLs of all started voting members. */
  async syncEndpoints(options: CallOptions = {}): Promise<void> {
    const { members } = await this.cluster.memberList(options);
    const urls = members.filter((member) => !member.isLearner).flatMap((m) => m.clientUrls);
    const usable = urls.filter((url) => this.#core.options.endpoints.problemOf(url) === undefined);
    if (usable.length > 0) this.setEndpoints(usable);
  }

  /**
   * Returns the cluster's incarnation ID: sixteen hex digits that change when the cluster is wiped
   * or restored. Undefined for etcd, and just after a cluster is created.
   */
  async incarnation(options: CallOptions = {}): Promise<string | undefined> {
    const request = { linearizable: true };
    const response = await this.#core.unaryWithIncarnation(METHODS.memberList, request, options);
    return response.incarnation;
  }

  /**
   * Returns the client's password or token as HTTP headers for a request to a member at `url`.
   * Returns no headers for an http:// URL, unless the client itself has an http:// endpoint.
   */
  credentialHeaders(url: string): Record<string, string> {
    const { credentials, token } = this.#core.options;
    const isPlain = (target: string): boolean => target.startsWith("http:");
    if (isPlain(url) && !this.endpoints.some(isPlain)) return {};
    if (credentials === undefined) return token === undefined ? {} : { authorization: token };
    const pair = Buffer.from(`${credentials.name}:${credentials.password}`);
    return { authorization: `Basic ${pair.toString("base64")}` };
  }

  /** Returns an API for calls to one member. It need not be one of the client's endpoints. */
  at(endpoint: string): MemberClient {
    return new MemberClient(this.#core, endpoint);
  }

  /** Watches keys for changes from now, or from `startRevision`. The watch starts at once. */
  watch(key: Bytes, options: WatchOptions = {}): Watch {
    return this.#watch(key, options);
  }

  /**
   * Lists the keys under `prefix`, and resolves with a map that follows their changes until it is
   * closed. It lists again by itself after a compaction, a restore or an error.
   */
  liveMap(prefix: Bytes, options: LiveMapOptions = {}): Promise<LiveMap> {
    return LiveMap.open(this.#patterns, prefix, options);
  }

  #watch(key: Bytes, options: FollowOptions, namespace = this.#namespace): Subscription {
    WATCH.check(options);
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
  session(options: SessionOptions = {}): Promise<Session> {
    return Session.open(this.lease, options);
  }

  /**
   * Acquires the lock `name`, waiting if needed. It is held until `unlock` or the session's end.
   * Tasks that share a session also exclude each other.
   *
   * A wait that fails or is aborted leaves the lock's queue; during an outage the client retries
   * that removal until the session ends. If a request that timed out creates the key later, the
   * session deletes it. A waiter whose key or lease is deleted rejects with "mutex: session is
   * expired".
   */
  lock(name: Bytes, session: Session, options: LockOptions = {}): Promise<Lock> {
    return Lock.acquire(this.#patterns, session, name, options);
  }

  /**
   * Waits for the lock `name`, runs `work`, releases the lock, and returns the result of `work`.
   * The lock is not reentrant.
   *
   * Rejects if `work` throws, or if the cluster is unreachable for the client's `timeoutMs`.
   * Rejects with {@link LockLostError} if the lock was lost before `work` returned.
   */
  withLock<T>(
    name: Bytes,
    work: (hold: Hold) => T | Promise<T>,
    options: WithLockOptions = {},
  ): Promise<T> {
    return withLock(this.#patterns, name, work, options);
  }

  /** Returns a handle for the election `name`, without sending a request. */
  election(name: Bytes): Election {
    return new Election(this.#patterns, name);
  }

  /**
   * Starts a guard, which tells the program when it must stop working. Resolves once the guard has
   * read its keys, its conditions hold and its lock, if any, is held. Rejects with GuardError if a
   * condition is false, or if no read succeeds within `maxStaleMs`.
   */
  guard(options: GuardOptions): Promise<Guard> {
    if (this.#core.isClosed) return Promise.reject(closing());
    // Give the guard full keys and a client that does not add the namespace. The switchovers of
    // `holdfast guard` find guards by key, and are unaware of namespaces.
    const core = this.#core;
    const client = {
      get endpoints() {
        return core.balancer.endpoints;
      },
      kv: new Kv({ ...this.#patterns, namespace: "" }),
      lease: this.lease,
      watch: (key: string, watch: WatchOptions) => this.#watch(key, watch, ""),
    };
    const runtime = { client, clock: this.#bootClock, timers: core.timers };
    return Guard.open(runtime, options, this.#guards, bytesFromLatin1(this.#namespace).toString());
  }

  /** Makes any unary call, such as one of METHODS. Rejects with ClientError. */
  unary<Q, R>(method: UnaryMethod<Q, R>, request: Q, options: CallOptions = {}): Promise<R> {
    return this.#core.unary(method, request, options);
  }

  /** Opens any stream, such as one of STREAMS. Resolves once an endpoint is connected. */
  stream<Q, R>(method: StreamMethod<Q, R>, options: CallOptions = {}): Promise<Duplex<Q, R>> {
    return this.#core.stream(method, options);
  }

  /**
   * Ends all calls, watches and lease renewals, and closes all connections. Leases are not revoked,
   * so locks remain until their TTL runs out.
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

function coreOf(options: ClientOptions, io: ClientSeams): Core {
  const { clock, timers } = io;
  const { keepalive, user } = options;
  CLIENT.check(options);
  KEEPALIVE.check(keepalive ?? {});
  TLS.check(options.tls ?? {});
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
    warn: likeEtcdctl ? undefined : io.warn,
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
