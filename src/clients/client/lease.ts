import { bytesFromLatin1, type Key } from "#base";
import { errors } from "#errors";
import type { Clock } from "#io";
import type { Core } from "./core.ts";
import { ClientError } from "./error.ts";
import { KeepAliveHub, type KeepAliveOptions, type LeaseKeeper, RENEW_ONCE } from "./keep-alive.ts";
import { shown } from "./kv-messages.ts";
import { METHODS } from "./methods.ts";
import { GRANT, KEEP_ALIVE, TIME_TO_LIVE } from "./option-rules.ts";
import { Releases } from "./releases.ts";
import type {
  CallOptions,
  HeaderResponse,
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseTimeToLiveResponse,
} from "./types.ts";
import type { UnaryOptions } from "./unary-call.ts";

/** Options of {@link Lease.grant}. */
export interface GrantOptions extends CallOptions {
  /** The lease ID. If 0n or omitted, the server chooses one. */
  readonly id?: bigint | undefined;
}

/** Options of {@link Lease.timeToLive}. */
export interface TimeToLiveOptions extends CallOptions {
  /** Asks for the attached keys too. */
  readonly keys?: boolean | undefined;
}

/** The lease API. A lease expires unless it is renewed, and its keys are then deleted. */
export class Lease {
  readonly #core: Core;
  readonly #namespace: Buffer;
  readonly #clock: Clock;
  readonly #hub: KeepAliveHub;
  /** By lease ID. A revocation is dropped if the program grants or keeps that ID again. */
  readonly #releases: Releases;

  /** @internal Use `Client.lease`. */
  constructor(core: Core, namespace: Key, clock = core.clock) {
    this.#clock = clock;
    this.#core = core;
    this.#namespace = bytesFromLatin1(namespace);
    this.#hub = new KeepAliveHub(core, clock);
    this.#releases = new Releases(core);
    core.onClose(() => this.#hub.close());
  }

  /** Creates a lease, without renewing it. The server raises a TTL that is below its minimum. */
  grant(ttlSeconds: number, options: GrantOptions = {}): Promise<LeaseGrantResponse> {
    // The server would treat a missing TTL as 0, and grant its minimum.
    if (Number.isNaN(Number(ttlSeconds ?? Number.NaN))) {
      return Promise.reject(
        new TypeError(`a lease needs a TTL in seconds, not ${shown(ttlSeconds)}`),
      );
    }
    this.#releases.cancel(String(options.id));
    return this.#core.unary(
      METHODS.leaseGrant,
      { ttlSeconds, id: options.id ?? 0n },
      options,
      GRANT,
    );
  }

  /** Grants a lease and renews it from then on, as `keepAlive` does. */
  async grantKept(ttlSeconds: number, options: GrantOptions = {}): Promise<LeaseKeeper> {
    let fromMs: number | undefined;
    const timed: GrantOptions & UnaryOptions = {
      ...options,
      onSent: () => (fromMs = this.#clock.monotonicMs()),
    };
    const granted = await this.grant(ttlSeconds, timed);
    return this.#hub.keep(granted.id, { ttlSeconds: granted.ttlSeconds }, fromMs);
  }

  /**
   * Revokes the lease and deletes its keys. If this rejects because of an outage, the client
   * revokes the lease once the cluster is back.
   */
  revoke(id: bigint, options: CallOptions = {}): Promise<HeaderResponse> {
    const attempt = (call: CallOptions) => this.#core.unary(METHODS.leaseRevoke, { id }, call);
    return this.#releases.run(String(id), attempt, options);
  }

  /** Returns the remaining TTL. With a namespace, only keys inside it are listed. */
  async timeToLive(id: bigint, options: TimeToLiveOptions = {}): Promise<LeaseTimeToLiveResponse> {
    const request = { id, keys: options.keys ?? false };
    const response = await this.#core.unary(
      METHODS.leaseTimeToLive,
      request,
      options,
      TIME_TO_LIVE,
    );
    const strip = this.#namespace.length;
    const keys = response.keys.filter((key) => key.subarray(0, strip).equals(this.#namespace));
    return { ...response, keys: keys.map((key) => key.subarray(strip)) };
  }

  /** Lists the IDs of the cluster's leases. */
  leases(options: CallOptions = {}): Promise<LeaseLeasesResponse> {
    return this.#core.unary(METHODS.leaseLeases, {}, options);
  }

  /**
   * Renews the lease every third of its TTL, until `stop` or until it is lost. If the server denies
   * the renewals, the lease is lost when its TTL ends; other leases are not affected.
   */
  keepAlive(id: bigint, options: KeepAliveOptions = {}): LeaseKeeper {
    KEEP_ALIVE.check(options);
    this.#releases.cancel(String(id));
    return this.#hub.keep(id, options);
  }

  /** Renews the lease once. Rejects with LeaseNotFound when the server does not know it. */
  async keepAliveOnce(id: bigint, options: CallOptions = {}): Promise<LeaseKeepAliveResponse> {
    this.#releases.cancel(String(id));
    const response = await this.#core.unary(RENEW_ONCE, { id }, options);
    if (response.ttlSeconds > 0) return response;
    throw new ClientError(errors.LeaseNotFound.code, errors.LeaseNotFound.message);
  }
}
