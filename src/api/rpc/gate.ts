/**
 * Admits calls before a service sees them. It refuses calls that require a leader while there is
 * none (FR-21), calls that a learner other than a replica may not serve (FR-25), and calls that
 * use the state of a quarantined member (integrity/).
 */
import { type EtcdError, errors } from "#errors";
import type { ServerCall, ServerStream } from "#grpc";
import type { Member } from "#member";
import type { Timer, Timers } from "#io";
import { quarantineErrorOf, failCall } from "./context.ts";
import { type Policy, wantsLeader } from "./policy.ts";

/** Election timeouts without a leader before require-leader streams end. Reopening is costly. */
const ELECTIONS_WITHOUT_LEADER = 3;
/**
 * For this many election timeouts without a leader, new require-leader streams are still admitted.
 * etcd takes up to as long to notice the loss, and clients reopen their watches in that time.
 */
const GRACE_ELECTION_TIMEOUTS = 2;
const NO_REQUEST: Buffer = Buffer.alloc(0);

export interface GateOptions {
  readonly member: Member;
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
  #grace: Timer | undefined = undefined;

  constructor(options: GateOptions) {
    this.#options = options;
    this.#unsubscribe = options.member.onLeaderChange((leader) => this.#onLeader(leader));
  }

  /** Returns the error that refuses a unary call, or undefined to admit it. */
  unary(call: ServerCall, policy: Policy, request: Buffer): EtcdError | undefined {
    const isLeaderless = this.#options.member.leader === 0n;
    const refusal = this.#refusalOf(policy, request);
    return refusal ?? (isLeaderless && wantsLeader(call) ? errors.NoLeader : undefined);
  }

  /** Like `unary`, for a new stream. An admitted one is tracked, so that it can be ended later. */
  stream(call: ServerStream, policy: Policy, request = NO_REQUEST): EtcdError | undefined {
    const refusal = this.#refusalOf(policy, request);
    // Clients give up a stream after a learner's own error, and reopen it after Unavailable.
    const isEarly = this.#options.member.serving.obstacle === "catching up";
    if (isEarly && policy.duration === "endless") return errors.NoConnection;
    if (refusal !== undefined) return refusal;
    const isLeaderless = this.#options.member.leader === 0n && this.#grace === undefined;
    if (isLeaderless && wantsLeader(call)) return errors.NoLeader;
    if (this.#isClosed && policy.duration === "endless") return errors.Stopped;
    this.#streams.set(call, policy);
    call.atEnd(() => this.#streams.delete(call));
    return undefined;
  }

  #refusalOf(policy: Policy, request: Buffer): EtcdError | undefined {
    const { member } = this.#options;
    const isLimited = member.isLearner && !member.replica.isServing;
    if (isLimited && !isForLearner(policy, request)) return errors.NotSupportedForLearner;
    const quarantine = quarantineErrorOf(member);
    if (quarantine === undefined || policy.inQuarantine === "served") return undefined;
    const isClusterWide = quarantine === errors.Corrupt;
    return isClusterWide && policy.inQuarantine !== "refused" ? undefined : quarantine;
  }

  /**
   * Ends a quarantined member's streams, since watches would stay silent until the repair. Under a
   * cluster-wide alarm they stay open, because no other member could serve them.
   */
  checkQuarantine(): void {
    const quarantine = quarantineErrorOf(this.#options.member);
    if (quarantine === errors.MemberQuarantined)
      this.#end(quarantine, (_, policy) => policy.inQuarantine !== "served");
  }

  /**
   * The member is stopping (WA-15). Streams end with Unavailable, so that clients move to another
   * member; at Canceled, Go clients would abandon their watches.
   */
  close(): void {
    this.#isClosed = true;
    this.#unsubscribe();
    this.#noLeaderTimer?.cancel();
    this.#endGrace();
    this.#end(errors.Stopped, (_, policy) => policy.duration === "endless");
  }

  #onLeader(leader: bigint): void {
    this.#noLeaderTimer?.cancel();
    this.#noLeaderTimer = undefined;
    this.#endGrace();
    if (leader !== 0n) return;
    const { timers, electionTimeoutMs } = this.#options;
    const delayMs = ELECTIONS_WITHOUT_LEADER * electionTimeoutMs;
    this.#noLeaderTimer = timers.after(delayMs, () => this.#end(errors.NoLeader, wantsLeader));
    this.#grace = timers.after(GRACE_ELECTION_TIMEOUTS * electionTimeoutMs, () => this.#endGrace());
  }

  #endGrace(): void {
    this.#grace?.cancel();
    this.#grace = undefined;
  }

  #end(error: EtcdError, shouldEnd: (call: ServerStream, policy: Policy) => boolean): void {
    const ending = [...this.#streams].filter(([call, policy]) => shouldEnd(call, policy));
    for (const [call] of ending) failCall(call, error);
  }
}

function isForLearner({ isServedByLearner }: Policy, request: Buffer): boolean {
  return typeof isServedByLearner === "boolean" ? isServedByLearner : isServedByLearner(request);
}
