import { AlarmAction } from "#wire";
import type { Core } from "./core.ts";
import { shown } from "./kv-messages.ts";
import { ALARM_NUMBERS, METHODS, STREAMS } from "./methods.ts";
import type {
  AlarmKind,
  AlarmResponse,
  CallOptions,
  DowngradeResponse,
  Duplex,
  HashKvResponse,
  HashResponse,
  HealthStatus,
  MaybeHeaderResponse,
  SnapshotChunk,
  StatusResponse,
} from "./types.ts";

const DOWNGRADE_ACTIONS = { validate: 0, enable: 1, cancel: 2 } as const;

/** Throws for an unknown name, which would be sent as 0 and so mean something else. */
function numberOf<N extends string>(numbers: Record<N, number>, name: N, what: string): number {
  if (Object.hasOwn(numbers, name)) return numbers[name];
  const names = Object.keys(numbers).join('", "');
  throw new TypeError(`${what} must be one of "${names}", not ${shown(name)}`);
}

/**
 * Removes the default timeout, for calls that may take long. Such a call fails if it cannot
 * connect, since it would otherwise wait forever for a member that is down.
 */
function unlimited(options: CallOptions): CallOptions {
  if (options.timeoutMs !== undefined) return options;
  return { failFast: true, ...options, timeoutMs: Number.POSITIVE_INFINITY };
}

/** Cluster-wide maintenance calls, which any member can serve. */
export class Maintenance {
  readonly #core: Core;

  /** @internal Use `Client.maintenance`. */
  constructor(core: Core) {
    this.#core = core;
  }

  /** Lists the active alarms: all of them, or those of one kind. */
  alarms(kind: AlarmKind = "none", options: CallOptions = {}): Promise<AlarmResponse> {
    return this.#alarm(AlarmAction.GET, 0n, kind, options);
  }

  /** Raises an alarm for a member. An alarm can make the whole cluster refuse writes. */
  activateAlarm(memberId: bigint, kind: AlarmKind, options: CallOptions = {}) {
    return this.#alarm(AlarmAction.ACTIVATE, memberId, kind, options);
  }

  /** Clears one member's alarm. The response lists it, or is empty if it was not active. */
  deactivateAlarm(memberId: bigint, kind: AlarmKind, options: CallOptions = {}) {
    return this.#alarm(AlarmAction.DEACTIVATE, memberId, kind, options);
  }

  async #alarm(
    action: number,
    memberId: bigint,
    kind: AlarmKind,
    options: CallOptions,
  ): Promise<AlarmResponse> {
    const request = { action, memberId, alarm: numberOf(ALARM_NUMBERS, kind, "the alarm") };
    return await this.#core.unary(METHODS.alarm, request, options);
  }

  /** Validates, enables or cancels a downgrade to `version`, given as "X.Y". */
  async downgrade(
    action: "validate" | "enable" | "cancel",
    version: string,
    options: CallOptions = {},
  ): Promise<DowngradeResponse> {
    const request = { action: numberOf(DOWNGRADE_ACTIONS, action, "the action"), version };
    return await this.#core.unary(METHODS.downgrade, request, options);
  }
}

/** Calls to one member. Get it from {@link Client.at}. */
export class MemberClient {
  /** The member's URL, with its scheme. */
  readonly endpoint: string;
  readonly #core: Core;

  /** @internal Use `Client.at`. */
  constructor(core: Core, endpoint: string) {
    this.#core = core;
    this.endpoint = core.options.endpoints.urlOf(endpoint);
  }

  #pinned<T extends CallOptions>(options: T): T {
    return { ...options, endpoint: this.endpoint };
  }

  /** Returns the member's version, database size, leader and log position. */
  status(options: CallOptions = {}): Promise<StatusResponse> {
    return this.#core.unary(METHODS.status, {}, this.#pinned(options));
  }

  /** Hashes the key-value history up to `revision`; 0 = the current revision. */
  hashKv(revision = 0, options: CallOptions = {}): Promise<HashKvResponse> {
    return this.#core.unary(METHODS.hashKv, { revision }, this.#pinned(options));
  }

  /** Hashes the member's whole store. */
  hash(options: CallOptions = {}): Promise<HashResponse> {
    return this.#core.unary(METHODS.hash, {}, this.#pinned(options));
  }

  /**
   * Releases the free space in the member's database file. Without `timeoutMs` there is no timeout,
   * and the call fails fast if the member cannot be reached.
   */
  defragment(options: CallOptions = {}): Promise<MaybeHeaderResponse> {
    return this.#core.unary(METHODS.defragment, {}, this.#pinned(unlimited(options)));
  }

  /** Transfers leadership to `targetId`. This member must be the leader. */
  moveLeader(targetId: bigint, options: CallOptions = {}): Promise<MaybeHeaderResponse> {
    return this.#core.unary(METHODS.moveLeader, { targetId }, this.#pinned(options));
  }

  /** Calls the standard gRPC health check. */
  health(service = "", options: CallOptions = {}): Promise<HealthStatus> {
    return this.#core.unary(METHODS.health, { service }, this.#pinned(options));
  }

  /**
   * Streams a snapshot of the member's store in chunks; the last chunk is its SHA-256 digest.
   * Timeouts work as for `defragment`.
   */
  snapshot(options: CallOptions = {}): Promise<Duplex<Record<never, never>, SnapshotChunk>> {
    return this.#core.ask(STREAMS.snapshot, {}, this.#pinned(options));
  }
}
