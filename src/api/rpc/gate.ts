/**
 * Decides whether a call may reach its gRPC handler, given the member's state.
 *
 * While there is no leader, calls that require one are refused (FR-21). A learner refuses most
 * methods, unless it is a read replica (FR-25). A quarantined member refuses calls that use its
 * stored data (see integrity/). A restarted member that has not caught up refuses all calls that it
 * cannot forward.
 */
import { type EtcdError, errors } from "#errors";
import type { ServerCall, ServerStream } from "#grpc";
import type { Member } from "#member";
import type { Clock, Timer, Timers } from "#io";
import { quarantineErrorOf, failCall } from "./status.ts";
import type { Failover } from "./failover/failover.ts";
import { forwardsItself, type Policy, wantsLeader } from "./policy.ts";

/**
 * Streams that require a leader are ended after this many election timeouts without a leader. They
 * are not ended sooner, because reopening them is costly.
 */
const ELECTIONS_WITHOUT_LEADER = 3;
/**
 * New streams that require a leader are still admitted for this many election timeouts after the
 * leader is lost. etcd can take this long to notice the loss, and clients reopen their watches
 * during that time.
 */
const GRACE_ELECTION_TIMEOUTS = 2;
/**
 * After this many election timeouts without a leader, streams that require a leader are no longer
 * redirected. Other members may have lost the leader at the same moment. They admit such streams
 * only for `GRACE_ELECTION_TIMEOUTS`, and then refuse them with an error that clients do not retry.
 */
const REOPEN_ELECTION_TIMEOUTS = 1.5;
const NO_REQUEST: Buffer = Buffer.alloc(0);

export interface GateOptions {
  readonly member: Member;
  readonly failover: Pick<Failover, "keeps" | "linkFor">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly electionTimeoutMs: number;
}

export class Gate {
  readonly #options: GateOptions;
  /** All open streams. */
  readonly #streams = new Map<ServerStream, Policy>();
  #isClosed = false;
  readonly #unsubscribe: () => void;
  #noLeaderTimer: Timer | undefined = undefined;
  /**
   * When the leader was lost. A member that has never had a leader is treated as having lost it
   * long ago, so it refuses streams that require a leader from the start.
   */
  #leaderLostMs = Number.NEGATIVE_INFINITY;

  constructor(options: GateOptions) {
    this.#options = options;
    this.#unsubscribe = options.member.onLeaderChange((leader) => this.#onLeader(leader));
    if (options.member.leader === 0n) this.#endLeaderlessLater();
  }

  /** Returns the error that refuses a unary call, or undefined to admit it. */
  unary(call: ServerCall, policy: Policy, request: Buffer): EtcdError | undefined {
    if (this.isForwarded(call, policy)) return undefined;
    const isLeaderless = this.#options.member.leader === 0n;
    const refusal = this.#refusalOf(policy, request);
    return refusal ?? (isLeaderless && wantsLeader(call) ? errors.NoLeader : undefined);
  }

  /** Like `unary`, for a new stream. An admitted one is tracked, so that it can be ended later. */
  stream(call: ServerStream, policy: Policy, request = NO_REQUEST): EtcdError | undefined {
    const isForwarded = this.isForwarded(call, policy);
    const refusal = isForwarded ? undefined : this.#streamRefusalOf(call, policy, request);
    if (refusal !== undefined) return refusal;
    if (this.#isClosed && policy.duration === "endless") return errors.Stopped;
    this.#streams.set(call, policy);
    call.atEnd(() => this.#streams.delete(call));
    return undefined;
  }

  /** Whether a peer does the call's work, in which case this member's state does not matter. */
  isForwarded(call: ServerCall, policy: Policy): boolean {
    return forwardsItself(policy) && this.#options.failover.linkFor(call) !== undefined;
  }

  #streamRefusalOf(call: ServerCall, policy: Policy, request: Buffer): EtcdError | undefined {
    // Return Unavailable, after which clients reopen a stream. After NotSupportedForLearner they
    // would abandon it.
    const isEarly = this.#options.member.serving.state === "catching up";
    if (isEarly && policy.duration === "endless") return errors.NoConnection;
    const isLeaderless = this.#isLeaderlessFor(GRACE_ELECTION_TIMEOUTS) && wantsLeader(call);
    return this.#refusalOf(policy, request) ?? (isLeaderless ? errors.NoLeader : undefined);
  }

  /** Whether a stream that requires a leader would be admitted if its client reopened it now. */
  get mayReopen(): boolean {
    return !this.#isLeaderlessFor(REOPEN_ELECTION_TIMEOUTS);
  }

  #isLeaderlessFor(electionTimeouts: number): boolean {
    const { member, clock, electionTimeoutMs } = this.#options;
    const forMs = clock.monotonicMs() - this.#leaderLostMs;
    return member.leader === 0n && forMs >= electionTimeouts * electionTimeoutMs;
  }

  #refusalOf(policy: Policy, request: Buffer): EtcdError | undefined {
    const { member } = this.#options;
    if (member.servingReport.onlyForwards) return errors.NoConnection;
    const isLimited = member.isLearner && !member.replica.isServing;
    if (isLimited && !isForLearner(policy, request)) return errors.NotSupportedForLearner;
    const quarantine = quarantineErrorOf(member);
    if (quarantine === undefined || policy.inQuarantine === "served") return undefined;
    const isClusterWide = quarantine === errors.Corrupt;
    return isClusterWide && policy.inQuarantine !== "refused" ? undefined : quarantine;
  }

  /**
   * If this member is quarantined, ends the streams that are not forwarded, since they would get no
   * more responses. Under a cluster-wide alarm they stay open, because no other member could serve
   * them.
   */
  checkQuarantine(): void {
    const quarantine = quarantineErrorOf(this.#options.member);
    if (quarantine === errors.MemberQuarantined)
      this.#end(
        quarantine,
        (call, policy) => policy.inQuarantine !== "served" && !this.#options.failover.keeps(call),
      );
  }

  /**
   * Ends the streams because the member is stopping (WA-15). They end with Unavailable, so that
   * clients move to another member. Canceled would make Go clients abandon their watches.
   */
  close(): void {
    this.#isClosed = true;
    this.#unsubscribe();
    this.#noLeaderTimer?.cancel();
    this.#end(errors.Stopped, (_, policy) => policy.duration === "endless");
  }

  #onLeader(leader: bigint): void {
    this.#noLeaderTimer?.cancel();
    this.#noLeaderTimer = undefined;
    if (leader !== 0n) return;
    this.#leaderLostMs = this.#options.clock.monotonicMs();
    this.#endLeaderlessLater();
  }

  /**
   * Schedules ending the streams that require a leader. Forwarded streams are left open, so the
   * timer repeats to catch any that stop being forwarded later.
   */
  #endLeaderlessLater(): void {
    const { timers, failover, electionTimeoutMs } = this.#options;
    this.#noLeaderTimer = timers.after(ELECTIONS_WITHOUT_LEADER * electionTimeoutMs, () => {
      this.#endLeaderlessLater();
      this.#end(errors.NoLeader, (call) => wantsLeader(call) && !failover.keeps(call));
    });
  }

  #end(error: EtcdError, shouldEnd: (call: ServerStream, policy: Policy) => boolean): void {
    const ending = [...this.#streams].filter(([call, policy]) => shouldEnd(call, policy));
    for (const [call] of ending) failCall(call, error);
  }
}

function isForLearner({ isServedByLearner }: Policy, request: Buffer): boolean {
  return typeof isServedByLearner === "boolean" ? isServedByLearner : isServedByLearner(request);
}
