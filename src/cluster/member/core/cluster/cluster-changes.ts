/**
 * Carries a membership change from the request through the log to the member table, Raft and the
 * peer connections. The rules are in membership.ts and reconfig-checks.ts.
 */
import { EtcdError, errors } from "#errors";
import type { PeerNetwork } from "#peer-api";
import {
  applyConfChange,
  asConfChangeV2,
  configOf,
  confStateOf,
  decodeChange,
  isMember,
} from "#raft";
import type { Clock, Digests } from "#io";
import { hasGone } from "#scheduler";
import {
  type ConfChange,
  ConfChangeType,
  type ConfChangeV2,
  type ConfState,
  decodeConfChange,
  type Entry,
  EntryType,
} from "#wire";
import type { MembershipEffect } from "../common/change-observer.ts";
import type { Driver } from "../replication/driver.ts";
import type { Leadership } from "./leadership.ts";
import { CHANGES_WAITING_MAX } from "../common/limits.ts";
import {
  applyConfChangeEntry,
  planAdd,
  planPromote,
  planRemove,
  planUpdate,
} from "./membership.ts";
import {
  checkAdd,
  checkLearnerReady,
  checkPromote,
  checkRemove,
  type ReconfigView,
} from "./reconfig-checks.ts";
import type { ClusterMember, MembershipChange, Waiter } from "../common/types.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { RaftStatus } from "../replication/raft-status.ts";
import type { ConfStates } from "../log/conf-states.ts";

export type MatchIndexes = { readonly progress: ReadonlyMap<bigint, { readonly match: number }> };

export interface ClusterChangesOptions {
  readonly id: bigint;
  readonly state: CurrentState<"alarmSet" | "machine">;
  readonly driver: Pick<Driver, "applyConfChange" | "dropConfChange" | "proposeConfChange">;
  readonly raft: MatchIndexes & Pick<RaftStatus, "hasSnapshot">;
  readonly network: Pick<PeerNetwork, "connectedSinceMs">;
  readonly leadership: Pick<Leadership, "timeoutError">;
  readonly clock: Clock;
  readonly digests: Digests;
  readonly isStrict: boolean;
  readonly learnersMax: () => number;
  readonly confStates: ConfStates;
  readonly newRequestId: () => bigint;
  readonly onEffect: (effect: MembershipEffect) => void;
}

interface Pending {
  readonly change: ConfChange;
  readonly waiter: Waiter<MembershipChange>;
  readonly atMs: number;
}

export class ClusterChanges {
  readonly #options: ClusterChangesOptions;
  /** Pending membership changes by request ID, oldest first. */
  readonly #pending = new Map<bigint, Pending>();
  /** The error for all requests after `stop`. */
  #stopError: EtcdError | undefined;
  promotions = 0;
  readonly promotionFailures = new Map<string, number>();

  constructor(options: ClusterChangesOptions) {
    this.#options = options;
  }

  add(
    peerUrls: readonly string[],
    isLearner: boolean,
    waiter: Waiter<MembershipChange>,
    isReplacement = false,
    replaces?: bigint,
  ): void {
    const { clock, digests, newRequestId } = this.#options;
    const learnersMax = this.#options.learnersMax();
    const learners = this.#members().filter((member) => member.isLearner).length;
    const plan = {
      requestId: newRequestId(),
      peerUrls,
      isLearner,
      replaces,
      unixSeconds: clock.wallMs() / 1000,
      // A learner that replaces a lost member may exceed the limit on learners.
      learnersMax: isReplacement ? Math.max(learnersMax, learners + 1) : learnersMax,
    };
    const check = (view: ReconfigView) => (isReplacement ? undefined : checkAdd(view, isLearner));
    this.#propose(planAdd(plan, digests), check, waiter);
  }

  remove(id: bigint, waiter: Waiter<MembershipChange>): void {
    const change = planRemove(this.#options.newRequestId(), id);
    this.#propose(change, (view) => checkRemove(view, id), waiter);
  }

  /** Why the strict checks would refuse `add` now. */
  refusalToAdd(isLearner: boolean): EtcdError | undefined {
    const { isStrict } = this.#options;
    return this.#stopError ?? (isStrict ? checkAdd(this.#view(), isLearner) : undefined);
  }

  /** Why the strict checks would refuse `remove` now. */
  refusalToRemove(id: bigint): EtcdError | undefined {
    return this.#stopError ?? (this.#options.isStrict ? checkRemove(this.#view(), id) : undefined);
  }

  /** Removes a member without strict checks. The caller has verified that a quorum remains. */
  removeLost(id: bigint, waiter: Waiter<MembershipChange>): void {
    this.#propose(planRemove(this.#options.newRequestId(), id), () => undefined, waiter);
  }

  update(id: bigint, peerUrls: readonly string[], waiter: Waiter<MembershipChange>): void {
    const change = planUpdate(this.#options.newRequestId(), id, peerUrls);
    this.#propose(change, () => undefined, waiter);
  }

  /** Promotes a learner. Call it only on the leader, which alone knows the learner's progress. */
  promote(id: bigint, waiter: Waiter<MembershipChange>): void {
    this.#promote(id, {
      call: waiter.call,
      done: (change) => {
        this.promotions += 1;
        waiter.done(change);
      },
      refused: (error) => {
        this.promotionFailures.set(error.id, (this.promotionFailures.get(error.id) ?? 0) + 1);
        waiter.refused(error);
      },
    });
  }

  #promote(id: bigint, waiter: Waiter<MembershipChange>): void {
    const target = this.#members().find((member) => member.id === id);
    if (target === undefined) return waiter.refused(errors.MemberNotFound);
    if (!target.isLearner) return waiter.refused(errors.MemberNotLearner);
    const { progress } = this.#options.raft;
    const leaderMatch = progress.get(this.#options.id)?.match ?? 0;
    const refusal = checkLearnerReady(progress.get(id)?.match, leaderMatch);
    if (refusal !== undefined) return waiter.refused(refusal);
    const change = planPromote(this.#options.newRequestId(), id);
    this.#propose(change, ({ members }) => checkPromote(members), waiter);
  }

  #members(): readonly ClusterMember[] {
    return this.#options.state.current.machine.members();
  }

  #view(): ReconfigView {
    const { id, clock, network, state } = this.#options;
    return {
      members: this.#members(),
      selfId: id,
      quarantined: state.current.alarmSet.scoped,
      nowMs: clock.monotonicMs(),
      connectedSinceMs: (other) => network.connectedSinceMs(other),
    };
  }

  #propose(
    change: ConfChange | EtcdError,
    check: (view: ReconfigView) => EtcdError | undefined,
    waiter: Waiter<MembershipChange>,
  ): void {
    if (this.#stopError !== undefined) return waiter.refused(this.#stopError);
    if (change instanceof EtcdError) return waiter.refused(change);
    if (this.#pending.size >= CHANGES_WAITING_MAX) return waiter.refused(errors.TooManyRequests);
    const { clock, driver, isStrict } = this.#options;
    const view = this.#view();
    const refusal = isStrict ? check(view) : undefined;
    if (refusal !== undefined) return waiter.refused(refusal);
    this.#pending.set(change.id, { change, waiter, atMs: view.nowMs });
    driver.proposeConfChange(change, () => hasGone(waiter.call, clock.monotonicMs()));
  }

  /** Applies a committed configuration change. Never throws for an entry's content (CL-12). */
  apply(entry: Entry): void {
    const machine = this.#options.state.current.machine;
    if (entry.index <= machine.appliedIndex) return this.#applyToRaftOnly(entry);
    if (entry.type !== EntryType.CONF_CHANGE) {
      // Apply a ConfChangeV2 as a no-op, since Holdfast never proposes this entry type.
      const change = decodeChange(entry);
      if (change !== undefined) this.#takeEffect({ ...change, changes: [] });
      return machine.advance(entry.index, entry.term);
    }
    const outcome = applyConfChangeEntry(entry.data, machine);
    const confState = this.#takeEffect(outcome.change);
    machine.putConfState(confState);
    this.#options.confStates.add(entry.index, confState);
    machine.advance(entry.index, entry.term);
    if (outcome.kind === "applied") this.#options.onEffect(outcome.effect);
    const pending = this.#claim(outcome.change.id, entry);
    if (pending === undefined) return;
    if (outcome.kind === "refused") return pending.waiter.refused(outcome.error);
    const members = this.#members();
    const member = members.find(({ id }) => id === outcome.change.nodeId);
    pending.waiter.done({ member, members });
  }

  /**
   * Applies a membership change to Raft, but not to the store. The store was copied from a peer
   * that had already applied this entry.
   */
  #applyToRaftOnly(entry: Entry): void {
    const change = decodeChange(entry);
    if (change === undefined) return;
    const isV1 = entry.type === EntryType.CONF_CHANGE;
    // Skip an added member that the store's configuration does not list: the peer that sent the
    // store rejected that addition.
    const { state, confStates } = this.#options;
    const known = configOf(state.current.machine.confState() ?? confStates.current);
    const changes = change.changes.filter(
      ({ type, nodeId }) =>
        type === ConfChangeType.REMOVE_NODE || known === undefined || isMember(known, nodeId),
    );
    confStates.restore(this.#takeEffect({ ...change, changes: isV1 ? changes : [] }));
    if (!isV1) return;
    const pending = this.#claim(decodeConfChange(entry.data).id, entry);
    // Report a timeout: a peer applied the change, so this member does not know its result.
    pending?.waiter.refused(errors.Timeout);
  }

  /**
   * Removes and returns the local request that produced `entry`, if any. A request ID has only 16
   * bits of the member's ID, so another member can use the same one for a different change.
   */
  #claim(id: bigint, entry: Entry): Pending | undefined {
    const pending = this.#pending.get(id);
    if (pending === undefined) return undefined;
    const { type, nodeId, context } = decodeConfChange(entry.data);
    const own = pending.change;
    if (type !== own.type || nodeId !== own.nodeId || !context.equals(own.context))
      return undefined;
    this.#pending.delete(id);
    return pending;
  }

  /**
   * Applies a committed change and returns the new configuration. If Raft has already accepted a
   * snapshot, its configuration is newer and must not be reverted by an older entry, so the result
   * is computed without Raft.
   */
  #takeEffect(change: ConfChange | ConfChangeV2): ConfState {
    const { driver, raft, confStates } = this.#options;
    if (!raft.hasSnapshot) return driver.applyConfChange(change);
    const config = configOf(confStates.current);
    if (config === undefined) return confStates.current;
    const outcome = applyConfChange(config, "changes" in change ? change : asConfChangeV2(change));
    return outcome.kind === "refused" ? confStates.current : confStateOf(outcome.config);
  }

  expire(deadlineMs: number): void {
    for (const [id, { change, waiter, atMs }] of this.#pending) {
      if (atMs > deadlineMs) return;
      this.#pending.delete(id);
      this.#options.driver.dropConfChange(change);
      waiter.refused(this.#options.leadership.timeoutError(atMs));
    }
  }

  /** Rejects all pending and future requests with `error`. */
  stop(error: EtcdError): void {
    this.#stopError = error;
    const pending = [...this.#pending.values()];
    this.#pending.clear();
    for (const { waiter } of pending) waiter.refused(error);
  }
}
