import { AlarmAction } from "#wire";
import {
  limitArguments,
  oneOf,
  optionsReader,
  readCount,
  readFlag,
  readId,
  readText,
} from "./arguments.ts";
import type { Core } from "./core.ts";
import { ALARM_NUMBERS, METHODS, STREAMS } from "./methods.ts";
import { readCallOptions, readWriteOptions, WAIT } from "./option-rules.ts";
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
  WriteOptions,
} from "./types.ts";

const DOWNGRADE_ACTIONS = { validate: 0, enable: 1, cancel: 2 } as const;

/** Options of a call to one member, which leaves no choice of endpoint. */
export type MemberCallOptions = Omit<CallOptions, "endpoint" | "preferNearest">;
/** Options of a call that changes one member. */
export type MemberWriteOptions = Omit<WriteOptions, "endpoint" | "preferNearest">;

const MEMBER_CALL = { ...WAIT, requireLeader: readFlag, failFast: readFlag };
const readMemberCall = optionsReader<MemberCallOptions>(MEMBER_CALL);
const readMemberWrite = optionsReader<MemberWriteOptions>({
  ...MEMBER_CALL,
  isRepeatable: readFlag,
});
const readAlarm = oneOf("none", "nospace", "corrupt", "time_travel");
const readAction = oneOf("validate", "enable", "cancel");

/**
 * Removes the default timeout, for calls that may take long. Such a call fails if it cannot
 * connect, since it would otherwise wait forever for a member that is down.
 */
function unlimited(options: WriteOptions): WriteOptions {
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
  async alarms(kind: AlarmKind = "none", options?: CallOptions): Promise<AlarmResponse> {
    return await this.#alarm(AlarmAction.GET, 0n, kind, options);
  }

  /** Raises an alarm for a member. An alarm can make the whole cluster refuse writes. */
  async activateAlarm(memberId: bigint, kind: AlarmKind, options?: CallOptions) {
    return await this.#alarm(AlarmAction.ACTIVATE, memberId, kind, options);
  }

  /** Clears one member's alarm. The response lists it, or is empty if it was not active. */
  async deactivateAlarm(memberId: bigint, kind: AlarmKind, options?: CallOptions) {
    return await this.#alarm(AlarmAction.DEACTIVATE, memberId, kind, options);
  }

  async #alarm(
    action: number,
    memberId: bigint,
    kind: AlarmKind,
    options: CallOptions | undefined,
  ): Promise<AlarmResponse> {
    const alarm = ALARM_NUMBERS[readAlarm(kind, "the alarm")];
    const request = { action, memberId: readId(memberId, "the member"), alarm };
    return await this.#core.unary(
      METHODS.alarm,
      request,
      readCallOptions(options, "an alarm call"),
    );
  }

  /** Validates, enables or cancels a downgrade to `version`, given as "X.Y". */
  async downgrade(
    action: "validate" | "enable" | "cancel",
    version: string,
    options?: WriteOptions,
  ): Promise<DowngradeResponse> {
    const request = {
      action: DOWNGRADE_ACTIONS[readAction(action, "the action")],
      version: readText(version, "the version"),
    };
    const call = readWriteOptions(options, "maintenance.downgrade");
    return await this.#core.unary(METHODS.downgrade, request, call);
  }
}

limitArguments("maintenance", Maintenance.prototype, { counts: { alarms: 2 } });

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

  #pinned(options: MemberWriteOptions): WriteOptions {
    return { ...options, endpoint: this.endpoint };
  }

  /** Returns the member's version, database size, leader and log position. */
  async status(options?: MemberCallOptions): Promise<StatusResponse> {
    const call = readMemberCall(options, "status");
    return await this.#core.unary(METHODS.status, {}, this.#pinned(call));
  }

  /** Hashes the key-value history up to `revision`; 0 = the current revision. */
  async hashKv(revision = 0, options?: MemberCallOptions): Promise<HashKvResponse> {
    const call = readMemberCall(options, "hashKv");
    return await this.#core.unary(
      METHODS.hashKv,
      { revision: readCount(revision, "the revision") },
      this.#pinned(call),
    );
  }

  /** Hashes the member's whole store. */
  async hash(options?: MemberCallOptions): Promise<HashResponse> {
    const call = readMemberCall(options, "hash");
    return await this.#core.unary(METHODS.hash, {}, this.#pinned(call));
  }

  /**
   * Releases the free space in the member's database file. Without `timeoutMs` there is no timeout,
   * and the call fails fast if the member cannot be reached.
   */
  async defragment(options?: MemberWriteOptions): Promise<MaybeHeaderResponse> {
    const call = readMemberWrite(options, "defragment");
    return await this.#core.unary(METHODS.defragment, {}, this.#pinned(unlimited(call)));
  }

  /** Transfers leadership to `targetId`. This member must be the leader. */
  async moveLeader(targetId: bigint, options?: MemberWriteOptions): Promise<MaybeHeaderResponse> {
    const call = readMemberWrite(options, "moveLeader");
    return await this.#core.unary(
      METHODS.moveLeader,
      { targetId: readId(targetId, "the member") },
      this.#pinned(call),
    );
  }

  /** Calls the standard gRPC health check. */
  async health(service = "", options?: MemberCallOptions): Promise<HealthStatus> {
    const call = readMemberCall(options, "health");
    return await this.#core.unary(
      METHODS.health,
      { service: readText(service, "the service") },
      this.#pinned(call),
    );
  }

  /**
   * Streams a snapshot of the member's store in chunks; the last chunk is its SHA-256 digest.
   * Timeouts work as for `defragment`.
   */
  async snapshot(
    options?: MemberCallOptions,
  ): Promise<Duplex<Record<never, never>, SnapshotChunk>> {
    const call = readMemberCall(options, "snapshot");
    return await this.#core.ask(STREAMS.snapshot, {}, this.#pinned(call));
  }
}

limitArguments("member", MemberClient.prototype, { counts: { hashKv: 2, health: 2 } });
