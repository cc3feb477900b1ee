/**
 * Prefix and user quotas on a running member: changes them, limits request rates, drives the
 * initial count of a prefix, and reports requests that go over a limit. Prefix limits are enforced
 * by the state machine. For --quota-backend-bytes, see core/store/backend-quota.ts.
 */
import type { ApplyResponse } from "#apply";
import type { Caller } from "#auth";
import { formatId } from "#datadir";
import { Code, EtcdError, RATE_QUOTA_EXCEEDED } from "#errors";
import type { Clock, Logger } from "#io";
import { releaseText } from "#peer-api";
import {
  checkQuota,
  describeQuota,
  type Excess,
  type LimitKind,
  type QuotaReader,
  quotaNotFound,
  type Usage,
} from "#quotas";
import type { Presence } from "#scheduler";
import { EMPTY_QUOTA, type QuotaAction, type QuotaSpec } from "#wire";
import type { Negotiation } from "../../core/cluster/negotiation.ts";
import type { Proposer } from "../../core/replication/proposer.ts";
import type { CurrentState } from "../../core/store/state-ref.ts";
import { promised } from "../../core/common/waiter.ts";
import { RateLimiter } from "./rate-limiter.ts";

/** A quota that is exceeded is logged at most this often. */
const LOG_PERIOD_MS = 10_000;

/** A quota and its usage. A user's request rate covers only requests to this member. */
export interface QuotaStatus extends Readonly<Usage> {
  readonly spec: QuotaSpec;
  /**
   * Whether the prefix's existing keys are still being counted. Its limits are not enforced until
   * the count ends.
   */
  readonly isCounting: boolean;
  /** The user's peak rate in the last 5 to 10 minutes, including refused requests. */
  readonly requestsPerSecond: number;
}

/** Quotas for prefixes and users. Promises reject with an EtcdError. */
export interface MemberQuotas {
  /** The quotas as applied on this member: prefix quotas in order, then user quotas in order. */
  list(): QuotaStatus[];
  /** Creates or replaces a quota. Fails if a member lacks support for quotas. */
  set(spec: QuotaSpec, caller: Caller, call?: Presence): Promise<void>;
  /** Deletes the quota of the prefix or user in `spec`. Call `Member.readIndex` first. */
  delete(spec: QuotaSpec, caller: Caller, call?: Presence): Promise<void>;
  /** Whether any user has a request rate quota. */
  readonly limitsUsers: boolean;
  /** Counts one request of `user`. Returns the error that refuses it, if any. */
  admit(user: string): EtcdError | undefined;
  /** Requests over a limit since startup. */
  readonly exceeded: Record<"refused" | "warned", Record<LimitKind, number>>;
}

export interface QuotaServiceOptions {
  readonly state: CurrentState<"machine">;
  readonly raft: { readonly isLeader: boolean };
  readonly proposer: Pick<Proposer, "propose" | "proposeAsLeader">;
  readonly negotiation: Pick<Negotiation, "blockingMembers">;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class QuotaService implements MemberQuotas {
  readonly exceeded: MemberQuotas["exceeded"] = {
    refused: { bytes: 0, keys: 0, rate: 0 },
    warned: { bytes: 0, keys: 0, rate: 0 },
  };
  readonly #options: QuotaServiceOptions;
  /**
   * Both maps are keyed by the quota's spec object, so setting a quota again resets its entries.
   */
  readonly #limiters = new WeakMap<QuotaSpec, RateLimiter>();
  readonly #logged = new WeakMap<QuotaSpec, { atMs: number; skipped: number }>();
  #isCounting = false;

  constructor(options: QuotaServiceOptions) {
    this.#options = options;
    this.followStore();
  }

  /** Subscribes to the current store's quota violations. Call it whenever the store is replaced. */
  followStore(): void {
    this.#table.onExcess = (excess) => this.#report(excess);
  }

  get #table(): QuotaReader {
    return this.#options.state.current.machine.stored.quota;
  }

  list(): QuotaStatus[] {
    const nowMs = this.#options.clock.monotonicMs();
    const prefixes = this.#table.prefixes.map(({ spec, bytes, keys, uncountedFrom }) => {
      return { spec, bytes, keys, isCounting: uncountedFrom !== undefined, requestsPerSecond: 0 };
    });
    const users = [...this.#table.users.values()].map((spec) => {
      const requestsPerSecond = this.#limiters.get(spec)?.requestsPerSecond(nowMs) ?? 0;
      return { spec, bytes: 0, keys: 0, isCounting: false, requestsPerSecond };
    });
    return [...prefixes, ...users.sort((a, b) => (a.spec.user < b.spec.user ? -1 : 1))];
  }

  /* Changes */

  async set(spec: QuotaSpec, caller: Caller, call?: Presence): Promise<void> {
    const refusal = checkQuota(spec) ?? this.#checkMembers();
    if (refusal !== undefined) throw refusal;
    await this.#propose("set", spec, caller, call);
  }

  async delete({ prefix, user }: QuotaSpec, caller: Caller, call?: Presence): Promise<void> {
    const spec = { ...EMPTY_QUOTA, prefix, user };
    // Check that the quota exists before proposing its deletion. A cluster without quotas may have
    // members that cannot apply a quota entry.
    if (!this.#table.has(spec)) throw quotaNotFound(spec);
    await this.#propose("delete", spec, caller, call);
  }

  #checkMembers(): EtcdError | undefined {
    const [blockingMember] = this.#options.negotiation.blockingMembers("quota");
    if (blockingMember === undefined) return undefined;
    const { id, name, release } = blockingMember;
    const problem =
      release === undefined
        ? "has not been reached, so it may lack quotas; start it or remove it first"
        : `runs ${releaseText(release)}, which has no quotas; upgrade it or remove it first`;
    const member = name === "" ? formatId(id) : `${name} (${formatId(id)})`;
    const message = `holdfast: cannot set a quota: member ${member} ${problem}`;
    /**
     * A member does not support quotas, or has not been reached. Upgrade, start or remove that
     * member before you set a quota.
     */
    return new EtcdError("QuotasNotSupported", Code.FAILED_PRECONDITION, message);
  }

  #propose(
    action: QuotaAction,
    quota: QuotaSpec,
    caller: Caller,
    call?: Presence,
  ): Promise<ApplyResponse> {
    const { proposer } = this.#options;
    return promised(
      (waiter) => proposer.propose({ kind: "quota", action, quota }, waiter, caller),
      call,
    );
  }

  /**
   * On the leader, continues counting the existing keys under a new prefix quota, by proposing one
   * counting step at a time.
   */
  tick(): void {
    const { raft, proposer, logger } = this.#options;
    if (this.#isCounting || !raft.isLeader) return;
    const counting = this.#table.prefixes.find(({ uncountedFrom }) => uncountedFrom !== undefined);
    if (counting === undefined) return;
    this.#isCounting = true;
    const quota = { ...EMPTY_QUOTA, prefix: counting.spec.prefix };
    // After a failure the count is still unfinished, so a later tick retries.
    const refused = (): void => void (this.#isCounting = false);
    const done = (): void => {
      this.#isCounting = false;
      const { uncountedFrom, keys, bytes } = counting;
      if (uncountedFrom === undefined) {
        logger.info("counted a quota's keys", { quota: describeQuota(quota), keys, bytes });
      }
      this.tick();
    };
    proposer.proposeAsLeader({ kind: "quota", action: "count", quota }, { done, refused });
  }

  /* Request rates */

  get limitsUsers(): boolean {
    return this.#table.users.size > 0;
  }

  admit(user: string): EtcdError | undefined {
    const spec = this.#table.users.get(user);
    if (spec === undefined) return undefined;
    let limiter = this.#limiters.get(spec);
    if (limiter === undefined) {
      limiter = new RateLimiter();
      this.#limiters.set(spec, limiter);
    }
    const limit = spec.requestsPerSecondMax;
    if (limiter.take(this.#options.clock.monotonicMs(), limit)) return undefined;
    const text =
      `${describeQuota(spec)} is over its limit of ${limit} requests per second ` +
      "on this member";
    this.#report({ spec, kind: "rate", text });
    if (spec.isWarnOnly) return undefined;
    /**
     * The user has exceeded their request rate quota, and the request had no effect. The message
     * starts with `holdfast: request rate quota exceeded`.
     */
    return new EtcdError(
      "RateQuotaExceeded",
      Code.RESOURCE_EXHAUSTED,
      `${RATE_QUOTA_EXCEEDED}: ${text}; retry later, or raise the limit with ` +
        "`holdfast ctl quota set`",
    );
  }

  #report({ spec, kind, text }: Excess): void {
    const { clock, logger } = this.#options;
    const action = spec.isWarnOnly ? "warned" : "refused";
    this.exceeded[action][kind] += 1;
    const nowMs = clock.monotonicMs();
    const last = this.#logged.get(spec);
    if (last !== undefined && nowMs - last.atMs < LOG_PERIOD_MS) return void (last.skipped += 1);
    this.#logged.set(spec, { atMs: nowMs, skipped: 0 });
    logger.warn("quota exceeded", { detail: text, action, "not-logged": last?.skipped ?? 0 });
  }
}
