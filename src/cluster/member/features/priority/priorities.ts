/**
 * Reads and changes the priority record on a running member.
 *
 * The whole record is replicated in a field of the member attributes entry, which etcd skips. Any
 * member may write it. The state machine accepts a record only if its revision is higher than the
 * stored one, so the loser of two concurrent changes retries on top of the winner.
 */
import { errorText } from "#base";
import { formatId } from "#datadir";
import { Code, EtcdError, errors } from "#errors";
import type { Logger } from "#io";
import type { Presence } from "#scheduler";
import { revisionOfRecord } from "#wire";
import type { Negotiation } from "../../core/cluster/negotiation.ts";
import type { Proposer } from "../../core/replication/proposer.ts";
import type { MemberSettings } from "../../core/common/settings.ts";
import type { CurrentState } from "../../core/store/state-ref.ts";
import type { ClusterMember } from "../../core/common/types.ts";
import { promised } from "../../core/common/waiter.ts";
import {
  decodeRecord,
  EMPTY_RECORD,
  type Named,
  PRIORITY_MAX,
  type PriorityRecord,
  rowOf,
  withFlag,
  withOverride,
} from "./record.ts";
import type { RaftStatus } from "../../core/replication/raft-status.ts";

/** How often a member compares the priority record with its --leader-priority. */
const CHECK_PERIOD_MS = 500;
/**
 * Limit on attempts of a change that keeps conflicting with concurrent changes. After that, it
 * fails with `too many requests`.
 */
const ATTEMPTS_MAX = 10;

/** The leader priority is outside the range of 0 to 1000. */
const OUT_OF_RANGE = new EtcdError(
  "InvalidPriority",
  Code.INVALID_ARGUMENT,
  `holdfast: a leader priority must be 0 to ${PRIORITY_MAX}`,
);

export interface MemberPriority {
  readonly id: bigint;
  readonly name: string;
  /** The priority in force. */
  readonly priority: number;
  /** The member's --leader-priority. */
  readonly flag: number;
  /** Whether `priority` was set at run time, overriding the flag. */
  readonly isOverridden: boolean;
}

/** Leader priorities. Promises reject with an EtcdError. */
export interface MemberPriorities {
  /** The priority of member `id`, according to this member's applied state. */
  of(id: bigint): number;
  list(): MemberPriority[];
  /**
   * Overrides a member's --leader-priority, or removes the override if `priority` is undefined.
   * Also has the effect of calling `release`.
   */
  set(id: bigint, priority: number | undefined, call?: Presence): Promise<void>;
  /** Whether an operator chose the current leader, so that priorities do not move leadership. */
  readonly isHeld: boolean;
  /**
   * Keeps priorities from moving leadership for the rest of this term. Runs in the background, and
   * logs a failure.
   */
  hold(): void;
  /** Undoes `hold`, and resets the backoff of members that failed as leaders. */
  release(call?: Presence): Promise<void>;
}

export interface PrioritiesOptions {
  readonly id: bigint;
  readonly settings: Pick<MemberSettings, "leaderPriority">;
  readonly state: CurrentState<"machine">;
  readonly raft: Pick<RaftStatus, "leader" | "term">;
  readonly proposer: Pick<Proposer, "propose">;
  readonly negotiation: Pick<Negotiation, "releaseOf">;
  readonly logger: Logger;
}

export class Priorities implements MemberPriorities {
  readonly #options: PrioritiesOptions;
  /** The stored text that `#decoded` was decoded from. */
  #text: string | undefined;
  #decoded = EMPTY_RECORD;
  /**
   * The value of `#releasesNow()` when this member last made sure that the priority record was up
   * to date on all members.
   */
  #releases: string | undefined;
  #checkAtMs = 0;

  constructor(options: PrioritiesOptions) {
    this.#options = options;
  }

  /** The current record. Every write yields a new object, even if the content is unchanged. */
  get record(): PriorityRecord {
    const text = this.#options.state.current.machine.stored.priorities.text;
    if (text === this.#text) return this.#decoded;
    const decoded = text === undefined ? EMPTY_RECORD : decodeRecord(text);
    if (decoded === undefined) this.#options.logger.warn("ignoring an invalid priority record");
    this.#text = text;
    this.#decoded = decoded ?? EMPTY_RECORD;
    return this.#decoded;
  }

  get #members(): readonly ClusterMember[] {
    return this.#options.state.current.machine.members();
  }

  get #memberIds(): string[] {
    return this.#members.map(({ id }) => formatId(id));
  }

  of(id: bigint): number {
    const { flag, override } = rowOf(this.record, formatId(id));
    return override ?? flag;
  }

  list(): MemberPriority[] {
    return this.#members.map(({ id, name }) => {
      const { flag, override } = rowOf(this.record, formatId(id));
      return { id, name, priority: this.of(id), flag, isOverridden: override !== undefined };
    });
  }

  /** Whether all members have the same priority, so that priorities decide nothing. */
  get areEqual(): boolean {
    if (this.record.rows.length === 0) return true;
    return new Set(this.#members.map(({ id }) => this.of(id))).size <= 1;
  }

  get isHeld(): boolean {
    return this.record.heldTerm === this.#options.raft.term;
  }

  async set(id: bigint, priority: number | undefined, call?: Presence): Promise<void> {
    if (priority !== undefined && priority > PRIORITY_MAX) throw OUT_OF_RANGE;
    const member = this.#member(id);
    if (priority !== undefined) this.#requireSupport(member);
    else if (this.record === EMPTY_RECORD) return;
    await this.#update(
      (record) => withOverride(record, named(member), priority, this.#memberIds),
      call,
    );
    const fields = { "member-id": formatId(id), priority: this.of(id) };
    this.#options.logger.info("changed a member's leader priority", fields);
  }

  #member(id: bigint): ClusterMember {
    const member = this.#members.find((row) => row.id === id);
    if (member === undefined) throw errors.MemberNotFound;
    return member;
  }

  #requireSupport({ id, name }: ClusterMember): void {
    if (this.#options.negotiation.releaseOf(id)?.version !== "") return;
    /** A leader priority cannot be set for a member that runs etcd. */
    throw new EtcdError(
      "PrioritiesNotSupported",
      Code.FAILED_PRECONDITION,
      `holdfast: member ${name || formatId(id)} runs etcd, which has no leader priorities; ` +
        "upgrade it first",
    );
  }

  hold(): void {
    if (this.areEqual) return;
    const { raft, logger } = this.#options;
    const { leader, term } = raft;
    const fields = { "leader-member-id": formatId(leader), term };
    const held = (record: PriorityRecord): PriorityRecord => ({
      ...record,
      heldTerm: Math.max(term, record.heldTerm ?? 0),
    });
    this.#update(held).then(
      () => logger.info("move-leader holds the leader; priorities do not move it", fields),
      (error: unknown) =>
        logger.warn("could not hold the leader; priorities may undo move-leader", {
          ...fields,
          error: errorText(error),
        }),
    );
  }

  async release(call?: Presence): Promise<void> {
    if (this.record === EMPTY_RECORD) return;
    await this.#update((record) => ({ ...record, heldTerm: undefined }), call);
  }

  /**
   * Stores this member's --leader-priority in the priority record, and rewrites the record when
   * some member may have an outdated copy. Call it only after the member is published.
   */
  tick(nowMs: number): void {
    if (nowMs < this.#checkAtMs) return;
    this.#checkAtMs = nowMs + CHECK_PERIOD_MS;
    const { logger } = this.#options;
    const releases = this.#releasesNow();
    const { record } = this;
    if (this.#releases === undefined || record === EMPTY_RECORD) this.#releases = releases;
    if (this.#releases === releases && this.#withOwnFlag(record) === undefined) return;
    this.#checkAtMs = Number.POSITIVE_INFINITY;
    // Skip the rewrite if another member has written the record in the meantime, since that write
    // reaches all members too.
    const change = (now: PriorityRecord): PriorityRecord | undefined =>
      this.#withOwnFlag(now) ?? (now === record ? now : undefined);
    void this.#update(change)
      .then(
        () => void (this.#releases = releases),
        (error: unknown) =>
          logger.debug("could not write the priority record yet", { error: errorText(error) }),
      )
      .finally(() => (this.#checkAtMs = nowMs + CHECK_PERIOD_MS));
  }

  /**
   * A string that changes whenever a member may lack the priority record: when a member migrates
   * from etcd, which skipped all writes of the record, and when an etcd member gains or loses
   * leadership, since its snapshots lack the record.
   */
  #releasesNow(): string {
    const { state, raft, negotiation } = this.#options;
    const etcdLeaderTerm = negotiation.releaseOf(raft.leader)?.version === "" ? raft.term : 0;
    return `${etcdLeaderTerm} ${state.current.machine.stored.features.text}`;
  }

  #withOwnFlag(record: PriorityRecord): PriorityRecord | undefined {
    const { id, settings } = this.#options;
    const self = this.#members.find((member) => member.id === id);
    return self && withFlag(record, named(self), settings.leaderPriority, this.#memberIds);
  }

  /** Replicates the record that `change` returns, if any. Rejects with an EtcdError. */
  async #update(
    change: (record: PriorityRecord) => PriorityRecord | undefined,
    call?: Presence,
  ): Promise<void> {
    const { id, state, proposer } = this.#options;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      const changed = change(this.record);
      if (changed === undefined) return;
      const revision = revisionOfRecord(state.current.machine.stored.priorities.text) + 1;
      const priorities = JSON.stringify({ ...changed, revision });
      const { name, clientUrls } = this.#member(id);
      const attributes = { name, clientUrls: [...clientUrls] };
      const entry = { kind: "memberAttributesSet", memberId: id, attributes, priorities } as const;
      await promised((waiter) => proposer.propose(entry, waiter), call);
      if (state.current.machine.stored.priorities.text === priorities) return;
    }
    throw errors.TooManyRequests;
  }
}

function named({ id, name }: ClusterMember): Named {
  return { id: formatId(id), name };
}
