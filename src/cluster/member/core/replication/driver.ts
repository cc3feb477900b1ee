/**
 * The interface through which components use Raft. Its methods only queue work and wake the Ready
 * loop (ready-loop.ts), so components do not depend on the loop, which itself depends on them.
 */
import { Prng, withinBudget } from "#base";
import { errors } from "#errors";
import type { Clock, Entropy, Timers } from "#io";
import type { PeerNetwork } from "#peer-api";
import { ETCD_RAFT_OPTIONS, NONE, RawNode } from "#raft";
import type { Scheduler } from "#scheduler";
import type { ConfChange, ConfChangeV2, ConfState } from "#wire";
import { APPLYING_BYTES_MAX, INFLIGHT_BYTES_MAX, UNCOMMITTED_BYTES_MAX } from "../common/limits.ts";
import { electionTicksOf, type MemberSettings } from "../common/settings.ts";
import type { RaftStorage } from "../log/raft-storage.ts";
import { PendingConfChanges } from "./pending-conf-changes.ts";
import { ProposalWindow } from "./proposal-window.ts";
import { Proposals } from "./proposals.ts";
import { RaftStatus } from "./raft-status.ts";
import { ReadRounds } from "./read-rounds.ts";
import { ReadyScheduler } from "./ready-scheduler.ts";
import { Distance } from "./round-trips.ts";

export interface DriverOptions {
  readonly id: bigint;
  readonly storage: RaftStorage;
  readonly network: Pick<PeerNetwork, "roundTripMs" | "send">;
  readonly timers: Timers;
  readonly entropy: Entropy;
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, "isContended">;
  readonly settings: MemberSettings;
}

export class Driver {
  readonly status: RaftStatus;
  readonly distance: Distance;
  readonly proposals: Proposals;
  readonly window: ProposalWindow;
  readonly reads: ReadRounds;
  /** Only the Ready loop and the runner use `node`, `changes` and `scheduler`. */
  readonly node: RawNode;
  readonly changes: PendingConfChanges;
  readonly scheduler: ReadyScheduler;
  /** The monotonic time as of the member's last tick, which is precise enough for timeouts. */
  nowMs: number;

  constructor(options: DriverOptions) {
    const { id, storage, network, entropy, timers, clock, settings } = options;
    const { memory } = settings;
    this.nowMs = clock.monotonicMs();
    const epoch = entropy.bytes(8).readBigUInt64BE(0);
    const node = new RawNode({
      ...ETCD_RAFT_OPTIONS,
      id,
      storage,
      prng: new Prng(entropy.bytes(4).readUInt32BE(0)),
      electionTimeoutTicks: electionTicksOf(settings),
      preVote: settings.preVote,
      appliedIndex: storage.applied,
      applyingBytesMax: APPLYING_BYTES_MAX,
      uncommittedBytesMax: withinBudget(UNCOMMITTED_BYTES_MAX, memory?.writes),
      inflightBytesMax: withinBudget(INFLIGHT_BYTES_MAX, memory?.queue),
      readEpoch: epoch,
      asyncStorageWrites: true,
      gatherCommits: true,
      commitInVotes: true,
    });
    this.node = node;
    this.status = new RaftStatus(node, storage);
    this.distance = new Distance(node.raft, network, () => this.nowMs);
    this.scheduler = new ReadyScheduler(timers);
    this.changes = new PendingConfChanges(node);
    this.proposals = new Proposals(Number(id & 0xffffn), memory?.writes);
    const roundTripMs = (): number => this.distance.roundTrips.requestMs;
    const peers = { isAlone: () => node.raft.tracker.ids.length === 1, roundTripMs };
    this.window = new ProposalWindow(clock, options.scheduler, peers, memory?.queue);
    this.reads = new ReadRounds({
      id,
      epoch,
      ask: (context) => node.raft.lead !== NONE && node.readIndex(context) === "ok",
      send: (message) => network.send(message),
      applied: () => storage.applied,
      term: () => node.raft.term,
      roundTripMs,
    });
    storage.onLoaded = () => {
      for (const [follower] of node.status().progress) node.resumeSending(follower);
      this.wake();
    };
  }

  /**
   * Schedules the Ready loop. Call it when a proposal or read is queued, or may be able to proceed.
   */
  wake(): void {
    this.scheduler.wake();
  }

  /** Like `wake`, but a lone request does not wait for others to join its batch. */
  wakeFor(pendingRequests: number): void {
    if (pendingRequests <= 1) this.scheduler.wakeNow();
    else this.scheduler.wake();
  }

  tick(mayCampaign: boolean): void {
    this.distance.tick();
    // While a leader is known, tick even if this member may not campaign. Otherwise it would never
    // notice that the leader is gone, and would refuse to vote for another candidate.
    if (this.scheduler.isStopped || (!mayCampaign && this.status.leader === NONE)) return;
    this.node.tick(mayCampaign);
    this.scheduler.wakeNow();
  }

  /**
   * Queues a configuration change, which is proposed once there is a leader unless `isAbandoned`
   * returns true. The caller enforces the timeout.
   */
  proposeConfChange(change: ConfChange, isAbandoned?: () => boolean): void {
    this.#unlessStopped(() => this.changes.add(change, isAbandoned));
  }

  /** Drops a change whose caller has given up. */
  dropConfChange(change: ConfChange): void {
    this.changes.drop(change);
  }

  /** Gives Raft a committed configuration change, and returns the resulting configuration. */
  applyConfChange(change: ConfChange | ConfChangeV2): ConfState {
    this.distance.changed();
    return this.node.applyConfChange(change).confState;
  }

  /** Forgets a restarted peer's acknowledgements, since its disk may have been rolled back. */
  forgetPromises(id: bigint): void {
    this.node.forgetPromises(id);
  }

  /** Becomes a follower in a later term, which a peer has reported outside Raft. */
  enterTerm(term: number): void {
    this.#unlessStopped(() => this.node.enterTerm(term));
  }

  /** Sends heartbeats now, so that a peer that has just started finds its leader without delay. */
  sendHeartbeats(): void {
    this.#unlessStopped(() => this.node.sendHeartbeats());
  }

  campaign(mayCampaign: boolean): void {
    if (mayCampaign) this.#unlessStopped(() => this.node.campaign());
  }

  /** Forgets a leader whose process is known to be gone, before the election timeout. */
  forgetLeader(): void {
    this.#unlessStopped(() => this.node.forgetLeader());
  }

  transferLeader(to: bigint): void {
    this.#unlessStopped(() => this.node.transferLeader(to));
  }

  unreachable(id: bigint): void {
    this.#unlessStopped(() => this.node.reportUnreachable(id));
  }

  snapshotSent(id: bigint, isFailure: boolean): void {
    this.#unlessStopped(() => this.node.reportSnapshot(id, isFailure));
  }

  #unlessStopped(step: () => void): void {
    if (this.scheduler.isStopped) return;
    step();
    this.wake();
  }

  /** Fails all pending proposals and reads with `Stopped`. */
  refuseAll(): void {
    this.proposals.refuseAll(errors.Stopped);
    this.reads.refuseAll(errors.Stopped);
  }
}
