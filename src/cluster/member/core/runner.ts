/**
 * Runs a member's core components and its features. It passes events between them, and starts and
 * closes them in the right order.
 */
import { assert, withinBudget } from "#base";
import { type EtcdError, errors } from "#errors";
import { type Timer, waitAtMost } from "#io";
import type { MemberAttributes } from "#wire";
import { publish } from "./cluster/publish.ts";
import { CLOSE_WAIT_MS, OVERLAY_BYTES_MAX, TICK_INTERVAL_MS } from "./common/limits.ts";
import { requestTimeoutMsOf } from "./common/settings.ts";
import type { Core } from "./core.ts";
import { EntryApplier } from "./entry-applier.ts";
import type { Feature, Ports } from "./feature.ts";
import { openOutbox } from "./outbox.ts";
import { PeerSide } from "./peer-side.ts";
import { answerCovered } from "./replication/covered-proposals.ts";
import type { Proposal } from "./replication/proposals.ts";
import { type ReadyEvents, ReadyLoop } from "./replication/ready-loop.ts";
import type { StateReplacement } from "./store/state-ref.ts";

export class Runner {
  readonly applier: EntryApplier;
  readonly loop: ReadyLoop;
  /**
   * Resolves to true once this member's name and client URLs have been published through Raft, or
   * to false if the member stops first.
   */
  readonly published: Promise<boolean>;
  readonly #core: Core;
  readonly #features: readonly Feature[];
  readonly #ports: Ports;
  readonly #attributes: MemberAttributes;
  readonly #timers: Timer[];

  /** Connects to the peers and starts Raft. */
  constructor(
    core: Core,
    features: readonly Feature[],
    ports: Ports,
    attributes: MemberAttributes,
  ) {
    const { cluster, driver, timers, settings, lifecycle, recovered, owner } = core;
    this.#core = core;
    this.#features = features;
    this.#ports = ports;
    this.#attributes = attributes;
    this.applier = new EntryApplier({ ...core, listeners: listenersOf(features) });
    this.loop = this.#openLoop();
    core.proposer.memoryLimit = ports.memory;
    core.proposer.replicas = core.replicas;
    cluster.leaderChoice = ports.leaderChoice;
    this.#listen();

    cluster.connect(recovered.knownPeers);
    const tickMs = TICK_INTERVAL_MS / (settings.heartbeatMs < TICK_INTERVAL_MS ? 2 : 1);
    this.#timers = [
      timers.every(settings.heartbeatMs, () => this.#onHeartbeat()),
      timers.every(tickMs, () => this.#onTick()),
    ];
    core.negotiation.reloadRecord();
    core.repair.start();
    driver.wake();
    core.elections.campaignIfAlone();
    this.published = publish({ ...core, attributes, tokenId: owner.tokenId });
    void this.published.then((isPublished) => (lifecycle.isPublished = isPublished));
  }

  #openLoop(): ReadyLoop {
    const core = this.#core;
    const { state, stateRepair, snapshots } = core;
    const overlayBytesMax = withinBudget(OVERLAY_BYTES_MAX, core.settings.memory?.overlay);
    return new ReadyLoop({
      ...core,
      hardState: core.recovered.log.hardState,
      applier: this.applier,
      isHeldBack: () => state.current.backend.overlayBytes > overlayBytesMax,
      isApplyHeld: () => stateRepair.needsStore && !snapshots.isInstalling,
      detector: core.repair.detector,
      outbox: openOutbox(core, this.#ports.leaderChoice),
      events: this.#readyEvents(),
    });
  }

  /* Events */

  /** Connects each component's events to the components that were built after it. */
  #listen(): void {
    const { lifecycle, state, network, driver, proposer, alarms, cluster, owner } = this.#core;
    const { stateRepair, repair, releaser, snapshots } = this.#core;
    const { loop } = this;
    lifecycle.onFailed = (error) => {
      loop.stop();
      cluster.stop();
      if (error !== undefined) this.#ports.files.failed(error);
    };
    state.listen({
      durable: (point) => {
        releaser.durable(point);
        loop.storeCaughtUp();
      },
      failed: (error) => stateRepair.repairOrFail(error),
    });
    state.onReplaced((replacement) => this.#storeReplaced(replacement));
    proposer.barrier = this.#core.barrier;
    proposer.onQuotaExceeded = (costBytes) => alarms.noSpace(costBytes);
    stateRepair.onResync = (id) => snapshots.resync(id);
    stateRepair.onResumed = () => loop.storeCaughtUp();
    cluster.onRemoved = () => {
      // A rolled-back member's old ID is removed as part of its replacement, so it must not exit.
      if (repair.rollbackEvidence !== undefined) return;
      // No peer replicates to this member any more, so waiting requests could only time out.
      lifecycle.beginClose();
      this.#core.serving.stopping();
      driver.refuseAll();
      owner.onRemoved();
    };
    network.listen(new PeerSide(this.#core, loop, this.#ports.leases));
  }

  #readyEvents(): ReadyEvents {
    const { state, raft, cluster, snapshots, lifecycle, repair, stateRepair, serving } = this.#core;
    const answered = this.#features.flatMap(({ followerAnswered }) => followerAnswered ?? []);
    return {
      leadershipChanged: () => {
        const { lessor } = state.current;
        if (!raft.isLeader && lessor.isPrimary) lessor.demote();
        for (const feature of this.#features) feature.leaderChanged?.();
        cluster.leaderChanged();
        serving.leaderChanged();
        this.#core.forwarder.leaderChanged();
      },
      evidence: (evidence) => repair.evidence(evidence),
      followerAnswered: (message) => {
        stateRepair.consistency.reported(message.from, message.digest);
        serving.followerAnswered(message.from);
        for (const listener of answered) listener(message);
      },
      installSnapshot: (snapshot) => snapshots.install(snapshot, this.loop),
      damaged: (error) => {
        state.current.abandon();
        return stateRepair.tryRepair(error);
      },
      broken: (error) => lifecycle.fail(error),
    };
  }

  /**
   * Updates the components after a snapshot has replaced the store. The membership is updated
   * first. Waiting reads are released only after the auth feature has dropped revoked tokens.
   */
  #storeReplaced({ previous, confState, isRepair }: StateReplacement): void {
    const { cluster, driver, raft, negotiation, watch, proposer, timers, settings } = this.#core;
    this.applier.followStore();
    cluster.restored(confState, previous.machine.members());
    negotiation.reloadRecord();
    this.#core.repair.storeReplaced();
    for (const feature of this.#features) feature.storeReplaced?.(previous);
    if (isRepair) watch.hub.endStreams();
    watch.hub.storeReplaced();
    driver.reads.appliedTo(raft.applied);
    const waitMs = settings.heartbeatMs + 2 * driver.distance.roundTrips.requestMs;
    answerCovered(driver.proposals, raft, timers, waitMs);
    proposer.releaseHeld();
  }

  /* Timers */

  #onHeartbeat(): void {
    const { driver, elections, repair, serving } = this.#core;
    for (const feature of this.#features) feature.heartbeat?.();
    serving.heartbeat();
    driver.tick(repair.detector.mayCampaign);
    elections.tick();
  }

  #onTick(): void {
    const core = this.#core;
    const { driver, cluster } = core;
    const nowMs = core.clock.monotonicMs();
    const deadlineMs = nowMs - requestTimeoutMsOf(core.settings);
    driver.nowMs = nowMs;
    driver.proposals.expire(deadlineMs, (proposal) => this.#timedOut(proposal));
    driver.changes.expire(deadlineMs);
    driver.reads.tick(nowMs, deadlineMs, (atMs) => cluster.leadership.timeoutError(atMs));
    cluster.tick(nowMs, deadlineMs);
    core.forwarder.tick(nowMs);
    core.blockedLeader.tick(nowMs);
    // Update the memory limit's state before ticking `repair`, which must not clear NOSPACE while
    // the memory budget is exceeded.
    this.#ports.memory?.tick();
    core.repair.tick(nowMs, this.loop);
    for (const feature of this.#features) feature.tick?.(nowMs);
    core.watch.hub.tick(nowMs);
    core.scheduler.tick(nowMs);
    if (core.lifecycle.isPublished) core.negotiation.tick(nowMs, this.#attributes);
    if (driver.reads.isBusy) driver.wake();
  }

  #timedOut({ atMs, isLeaders, term }: Proposal): EtcdError {
    this.#core.proposer.failed += 1;
    // Report a leader-only proposal that timed out in the queue as TooManyRequests. This tells
    // leader-leases.ts that the proposal never reached the log.
    if (isLeaders && term === 0) return errors.TooManyRequests;
    // The proposal is still queued, so it cannot commit. DeadlineExceeded tells etcd clients that a
    // retry is safe.
    if (term === 0) return errors.DeadlineExceeded;
    return this.#core.cluster.leadership.timeoutError(atMs);
  }

  /* Shutdown */

  /** Transfers leadership, completes pending requests, flushes the store and closes all files. */
  async close(untilMs: number): Promise<void> {
    const core = this.#core;
    const { lifecycle, cluster, recovered } = core;
    const leftMs = (): number => Math.max(0, untilMs - core.clock.monotonicMs());
    if (!lifecycle.hasFailed && !cluster.isRemoved) {
      const transfer = cluster.tryTransferLeadership();
      await (Number.isFinite(untilMs) ? waitAtMost(core.timers, leftMs(), transfer) : transfer);
    }
    lifecycle.beginClose();
    core.serving.stopping();
    cluster.versions.close();
    const stopped = this.#stopRaft(Math.min(CLOSE_WAIT_MS, leftMs()));
    const parts = [core.repair, ...this.#features];
    await Promise.all([stopped, ...parts.map(async (one) => one.close?.(stopped))]);
    await core.network.close();
    await core.snapshots.close();
    await recovered.eventLog.close();
    await core.releaser.close();
    await core.state.current.close(lifecycle.hasFailed);
    await recovered.wal.close();
  }

  async #stopRaft(waitMs: number): Promise<void> {
    const { lifecycle, cluster, repair, timers } = this.#core;
    // Wait for pending requests, unless the member has failed or its disk was rolled back. Its
    // proposals can then never complete.
    if (!lifecycle.hasFailed && repair.rollbackEvidence === undefined) {
      await waitAtMost(timers, waitMs, this.loop.idle());
    }
    for (const timer of this.#timers) timer.cancel();
    cluster.stop();
    this.loop.stop();
  }
}

/** Maps each kind of log entry to the `applied` hook of the feature that declares it. */
function listenersOf(features: readonly Feature[]): Map<string, Feature["applied"]> {
  const listeners = new Map<string, Feature["applied"]>();
  for (const { stored, applied } of features) {
    const kinds = stored === undefined || stored.entries === "none" ? [] : stored.entries.kinds;
    assert(applied === undefined || kinds.length > 0, "a feature without entries has `applied`");
    for (const kind of kinds) listeners.set(kind, applied);
  }
  return listeners;
}
