import { bytesFromLatin1, type Key } from "#base";
import { errors } from "#errors";
import type { Clock } from "#io";
import {
  limitArguments,
  optionsReader,
  readFlag,
  readFunction,
  readId,
  readPositive,
} from "./arguments.ts";
import type { Core } from "./core.ts";
import { ClientError } from "./error.ts";
import { KeepAliveHub, type KeepAliveOptions, type LeaseKeeper, RENEW_ONCE } from "./keep-alive.ts";
import { METHODS } from "./methods.ts";
import { CALL, readCallOptions, readWriteOptions, WRITE } from "./option-rules.ts";
import { Releases } from "./releases.ts";
import type {
  CallOptions,
  HeaderResponse,
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseTimeToLiveResponse,
  WriteOptions,
} from "./types.ts";
import type { UnaryOptions } from "./unary-call.ts";

/** Options of {@link Lease.grant}. */
export interface GrantOptions extends WriteOptions {
  /** The lease ID. If 0n or omitted, the server chooses one. */
  readonly id?: bigint | undefined;
}

/** Options of {@link Lease.timeToLive}. */
export interface TimeToLiveOptions extends CallOptions {
  /** Asks for the attached keys too. */
  readonly keys?: boolean | undefined;
}

const readGrant = optionsReader<GrantOptions>({ id: readId, ...WRITE });
const readTimeToLive = optionsReader<TimeToLiveOptions>({ keys: readFlag, ...CALL });
const readKeepAlive = optionsReader<KeepAliveOptions>({
  ttlSeconds: readPositive,
  onRenewed: readFunction,
});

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
  async grant(ttlSeconds: number, options?: GrantOptions): Promise<LeaseGrantResponse> {
    return await this.#grant(ttlSeconds, readGrant(options, "lease.grant"));
  }

  #grant(ttlSeconds: number, options: GrantOptions & UnaryOptions): Promise<LeaseGrantResponse> {
    const request = { ttlSeconds: readPositive(ttlSeconds, "ttlSeconds"), id: options.id ?? 0n };
    this.#releases.cancel(String(options.id));
    return this.#core.unary(METHODS.leaseGrant, request, options);
  }

  /** Grants a lease and renews it from then on, as `keepAlive` does. */
  async grantKept(ttlSeconds: number, options?: GrantOptions): Promise<LeaseKeeper> {
    let fromMs: number | undefined;
    const granted = await this.#grant(ttlSeconds, {
      ...readGrant(options, "lease.grantKept"),
      onSent: () => (fromMs = this.#clock.monotonicMs()),
    });
    return this.#hub.keep(granted.id, { ttlSeconds: granted.ttlSeconds }, fromMs);
  }

  /**
   * Revokes the lease and deletes its keys. If this rejects because of an outage, the client
   * revokes the lease once the cluster is back.
   */
  async revoke(id: bigint, options?: WriteOptions): Promise<HeaderResponse> {
    const request = { id: readId(id, "the lease") };
    const attempt = (call: WriteOptions) => this.#core.unary(METHODS.leaseRevoke, request, call);
    return await this.#releases.run(String(id), attempt, readWriteOptions(options, "lease.revoke"));
  }

  /** Returns the remaining TTL. With a namespace, only keys inside it are listed. */
  async timeToLive(id: bigint, options?: TimeToLiveOptions): Promise<LeaseTimeToLiveResponse> {
    const call = readTimeToLive(options, "lease.timeToLive");
    const request = { id: readId(id, "the lease"), keys: call.keys ?? false };
    const response = await this.#core.unary(METHODS.leaseTimeToLive, request, call);
    const strip = this.#namespace.length;
    if (strip === 0) return response;
    const keys = response.keys.filter((key) => key.subarray(0, strip).equals(this.#namespace));
    return { ...response, keys: keys.map((key) => key.subarray(strip)) };
  }

  /** Lists the IDs of the cluster's leases. */
  async leases(options?: CallOptions): Promise<LeaseLeasesResponse> {
    return await this.#core.unary(
      METHODS.leaseLeases,
      {},
      readCallOptions(options, "lease.leases"),
    );
  }

  /**
   * Renews the lease every third of its TTL, until `stop` or until it is lost. If the server denies
   * the renewals, the lease is lost when its TTL ends; other leases are not affected.
   */
  keepAlive(id: bigint, options?: KeepAliveOptions): LeaseKeeper {
    const read = readKeepAlive(options, "lease.keepAlive");
    this.#releases.cancel(String(readId(id, "the lease")));
    return this.#hub.keep(id, read);
  }

  /** Renews the lease once. Rejects with LeaseNotFound when the server does not know it. */
  async keepAliveOnce(id: bigint, options?: CallOptions): Promise<LeaseKeepAliveResponse> {
    const call = readCallOptions(options, "lease.keepAliveOnce");
    this.#releases.cancel(String(readId(id, "the lease")));
    const response = await this.#core.unary(RENEW_ONCE, { id }, call);
    if (response.ttlSeconds > 0) return response;
    throw new ClientError(errors.LeaseNotFound.code, errors.LeaseNotFound.message);
  }
}

limitArguments("lease", Lease.prototype);
