/**
 * Turns an operation into a proposal for the next batch. Assigns a request ID, and rejects the
 * operation early if it exceeds the quota or a memory, queue or size limit, or if the member is
 * stopping.
 *
 * Writes are held until a new or restored cluster has set its first cluster version, because that
 * log entry carries the incarnation ID. Data written without this ID could not be distinguished
 * from another cluster's data.
 */
import { type ApplyResponse, costOfOperation, mayChangeData } from "#apply";
import { ANONYMOUS, type Caller } from "#auth";
import { Code, EtcdError, errors } from "#errors";
import type { Clock, Timers } from "#io";
import type { Requester } from "#scheduler";
import {
  type AlarmRequest,
  raisesHiddenAlarm,
  marshalRaftRequest,
  type RaftOperation,
  type RaftRequest,
} from "#wire";
import type { ChangeObserver } from "../common/change-observer.ts";
import type { Lifecycle } from "../common/lifecycle.ts";
import type { Driver } from "./driver.ts";
import type { Proposal } from "./proposals.ts";
import type { ReadBarrier } from "./read-barrier.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { Waiter } from "../common/types.ts";

export interface ProposerOptions {
  readonly id: bigint;
  /**
   * The wall-clock time at startup. It seeds request IDs, so that IDs from before a restart are not
   * reused.
   */
  readonly wallMs: number;
  readonly requestBytesMax: number;
  readonly state: CurrentState<"alarmSet" | "quota" | "hasLeaseCapacity">;
  readonly hasClusterVersion: () => boolean;
  readonly driver: Pick<Driver, "proposals" | "wake" | "wakeFor">;
  readonly lifecycle: Pick<Lifecycle, "isStopped">;
  readonly clock: Clock;
  readonly timers: Timers;
}

export interface MemoryLimit {
  /**
   * Returns the error with which to refuse a write of `bytes` for lack of memory, or undefined if
   * the write may proceed.
   */
  refusalOf(bytes: number): EtcdError | undefined;
  readonly isStateFull: boolean;
}

/** The member has too little memory for another lease. See [Limits](docs/limits.md). */
const TOO_MANY_LEASES = new EtcdError(
  "TooManyLeases",
  Code.RESOURCE_EXHAUSTED,
  "holdfast: too many leases for this member's memory; revoke unused leases, " +
    "share leases between keys, or raise " +
    "the memory limit and --max-old-space-size in NODE_OPTIONS on every member",
);

/**
 * The share of the quota that the store may reach while automatic compaction frees space, as after
 * a burst of writes. Beyond it, writes wait for the compaction.
 */
const OVERDRAWN_SHARE = 1.25;

type NewProposal = Proposal & { readonly waiter: Waiter<ApplyResponse> };

export class Proposer {
  readonly #options: ProposerOptions;
  readonly #memberPrefix: number;
  /** Request sequence number, below 2^48: Unix milliseconds (40 bits) and a counter, as in etcd. */
  #sequence: number;
  #isPaused = false;
  #isSpaceAwaited = false;
  /** The number of proposals that were rejected before reaching Raft, or that timed out. */
  failed = 0;
  observer: ChangeObserver | undefined;
  onQuotaExceeded: ((costBytes: number) => void) | undefined;
  /** Whether automatic compaction is about to free space, so that writes may overdraw the quota. */
  mayFreeSpace: (() => boolean) | undefined;
  memoryLimit: MemoryLimit | undefined;
  barrier: Pick<ReadBarrier, "readIndex"> | undefined;
  /**
   * Whether this member is a replica. A replica must store whatever the voters accept, so it does
   * not enforce its own quota.
   */
  replicas: { readonly includesSelf: boolean } | undefined;

  constructor(options: ProposerOptions) {
    this.#options = options;
    this.#memberPrefix = Number(options.id & 0xffffn);
    this.#sequence = (options.wallMs % 2 ** 40) * 256;
  }

  /**
   * Proposes `operation`, through the leader if need be. Never calls the waiter synchronously.
   * Without a `requester`, it goes ahead of clients' proposals.
   */
  propose(
    operation: RaftOperation,
    waiter: Waiter<ApplyResponse>,
    caller = ANONYMOUS,
    requester?: Requester,
  ): void {
    this.#propose(operation, waiter, caller, false, requester);
  }

  /** Like `propose`, but fails instead of forwarding if this member is no longer the leader. */
  proposeAsLeader(
    operation: RaftOperation,
    waiter: Waiter<ApplyResponse>,
    caller = ANONYMOUS,
  ): void {
    this.#propose(operation, waiter, caller, true);
  }

  #propose(
    operation: RaftOperation,
    waiter: Waiter<ApplyResponse>,
    { username, authRevision, peer }: Caller,
    isLeaders: boolean,
    requester?: Requester,
  ): void {
    const { state, lifecycle, requestBytesMax } = this.#options;
    const nowMs = this.#options.clock.monotonicMs();
    if (lifecycle.isStopped) return this.#refuse(waiter, errors.Stopped);
    const cost = costOfOperation(operation);
    let awaitsSpace = false;
    if (cost > 0) {
      const { quota } = state.current;
      if (this.replicas?.includesSelf !== true && !quota.admits(cost)) {
        if (this.mayFreeSpace?.() !== true) {
          this.onQuotaExceeded?.(cost);
          return this.#refuse(waiter, errors.NoSpace);
        }
        awaitsSpace = !quota.admits(cost, OVERDRAWN_SHARE);
      }
      const refusal = this.memoryLimit?.refusalOf(cost);
      if (refusal !== undefined) return this.#refuse(waiter, refusal);
    }
    if (operation.kind === "leaseGrant" && !state.current.hasLeaseCapacity) {
      return this.#refuse(waiter, TOO_MANY_LEASES);
    }
    const request: RaftRequest = {
      header: {
        memberPrefix: this.#memberPrefix,
        sequence: this.#nextSequence(),
        username,
        authRevision,
      },
      operation: operation.kind === "alarm" ? alarmOperation(operation.alarm) : operation,
    };
    const data = marshalRaftRequest(request);
    if (data.length > requestBytesMax) return this.#refuse(waiter, errors.RequestTooLarge);
    const proposal = {
      data,
      request,
      waiter,
      atMs: nowMs,
      isLeaders,
      term: 0,
      isBound: false,
      requester,
    };
    if (cost > 0 && this.#isCapped) this.#queueUnlessCapped(proposal, peer, awaitsSpace);
    else this.#queue(proposal, peer, awaitsSpace);
  }

  /** Whether applying a write would fail with NoSpace. CORRUPT takes precedence there. */
  get #isCapped(): boolean {
    const { alarmSet } = this.#options.state.current;
    return alarmSet.isCapped && !alarmSet.isCorrupt;
  }

  /**
   * Keeps a write that NOSPACE refuses out of the WAL, where it could fill a disk.
   * It catches up first, because the alarm may have been cleared through another member.
   */
  #queueUnlessCapped(proposal: NewProposal, peer: Caller["peer"], awaitsSpace: boolean): void {
    const { waiter, requester } = proposal;
    const refused = (error: EtcdError): void => this.#refuse(waiter, error);
    const done = (): void =>
      this.#isCapped ? refused(errors.NoSpace) : this.#queue(proposal, peer, awaitsSpace);
    if (this.barrier === undefined) done();
    else this.barrier.readIndex({ done, refused }, false, requester);
  }

  #queue(proposal: NewProposal, peer: Caller["peer"], awaitsSpace: boolean): void {
    const { request, waiter, isLeaders } = proposal;
    const { driver } = this.#options;
    const { proposals } = driver;
    if (proposals.isFull && !proposals.shedHeaviest("clients")) {
      return this.#refuse(waiter, errors.TooManyRequests);
    }
    this.observer?.proposed(request.header.sequence, peer);
    if (!this.#options.hasClusterVersion() && mayChangeData(request.operation)) {
      return proposals.hold(proposal);
    }
    this.#isSpaceAwaited ||= awaitsSpace;
    if (awaitsSpace || (this.#isPaused && !isLeaders)) return proposals.hold(proposal);
    proposals.add(proposal);
    driver.wakeFor(proposals.size);
  }

  /** Releases the writes that wait for a compaction, once there is space or no more will come. */
  recheckSpace(): void {
    if (!this.#isSpaceAwaited) return;
    const hasCapacity = this.#options.state.current.quota.admits(1, OVERDRAWN_SHARE);
    if (!hasCapacity && this.mayFreeSpace?.() === true) return;
    this.#isSpaceAwaited = false;
    this.releaseHeld();
  }

  /** While paused, new proposals are held back. Earlier proposals proceed as usual. */
  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.releaseHeld();
  }

  /** Releases the held proposals, if the cluster version is now set and proposing is not paused. */
  releaseHeld(): void {
    const { driver, hasClusterVersion } = this.#options;
    if (!hasClusterVersion() || this.#isPaused) return;
    driver.proposals.release();
    driver.wake();
  }

  /** Built like etcd's request IDs: 16 bits of the member's id, then the sequence number. */
  newRequestId(): bigint {
    return (BigInt(this.#memberPrefix) << 48n) | BigInt(this.#nextSequence());
  }

  #nextSequence(): number {
    this.#sequence += 1;
    return this.#sequence;
  }

  #refuse(waiter: Waiter<ApplyResponse>, error: EtcdError): void {
    this.failed += 1;
    this.#options.timers.soon(() => waiter.refused(error));
  }
}

/** Marks a member-scoped alarm as optional, which is encoded so that etcd members skip it. */
function alarmOperation(alarm: AlarmRequest): RaftOperation {
  const isOptional = raisesHiddenAlarm(alarm);
  return { kind: "alarm", alarm: isOptional ? { ...alarm, isOptional } : alarm };
}
