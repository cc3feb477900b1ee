/**
 * Tracks reports over time: how long each member has been down, and whether it keeps up. This runs
 * on every member, so that a new leader does not restart the --dead-after timer.
 */
import { sharesUrl, storePassMsMax } from "#base";
import type { Clock } from "#io";
import { quorumSize } from "#quorum";
import { isSameCluster, leaderAmong } from "#recovery";
import type { LocalMember } from "./local-member.ts";
import {
  type FleetView,
  type ReplicationStatus,
  runsWithoutAgent,
  viewOf,
  votersOf,
} from "./plan/view.ts";
import { isRunOn, readRecord } from "./record.ts";
import type { HostReport, MemberReport } from "./report.ts";

/** After this many election timeouts without a leader, every member's downtime count is reset. */
const LEADERLESS_TIMEOUTS = 5;
/** A member is caught up if it has applied what was committed this many election timeouts ago. */
const LAG_TIMEOUTS = 1;
/** While its host responds, a new learner gets this long to start before it counts as down. */
const LEARNER_START_MS = 300_000;
/** A follower is down once its disk has hung for this many election timeouts. */
const HUNG_TIMEOUTS = 5;
const SAMPLES_MAX = 32;

export interface ObserverOptions {
  readonly electionTimeoutMs: number;
  readonly deadAfterMs: number;
  readonly isSizeLimit?: boolean | undefined;
  readonly clock: Clock;
  /** When another host's report was requested. */
  readonly askedMs: (host: HostReport) => number | undefined;
}

/** The parts of the local member that the observer reads. */
type Observed = Pick<
  LocalMember,
  "leaderTerm" | "committed" | "storeBytes" | "repairing" | "outdated"
> &
  Pick<LocalMember, "match" | "silentMs" | "isConnected" | "leaderPriority">;

export interface ObserverInput {
  readonly local: Observed | undefined;
  readonly hosts: readonly [HostReport, ...HostReport[]];
}

export class Observer {
  readonly #options: ObserverOptions;
  /** By member: when it was last active, and the time from which its downtime is counted. */
  readonly #seen = new Map<string, { readonly activeMs: number; readonly downFromMs: number }>();
  /** The commit index at recent ticks, oldest first. */
  #samples: { readonly atMs: number; readonly committed: number }[] = [];
  /** When each host became a responding standby, keyed by its agent's boot ID. */
  #standbySinceMs = new Map<string, number>();
  #hadLeaderAtMs = Number.NEGATIVE_INFINITY;
  /**
   * During a rolling restart, times the wait for the host that is restarting. The wait began at
   * `beganMs`. Its timeout runs from `sinceMs`, which is moved forward while the host opens its
   * store.
   */
  #restart:
    | { readonly boot: string | undefined; readonly beganMs: number; sinceMs: number }
    | undefined;

  constructor(options: ObserverOptions) {
    this.#options = options;
  }

  tick(input: ObserverInput): void {
    const { clock, electionTimeoutMs } = this.#options;
    const nowMs = clock.monotonicMs();
    if (input.local === undefined) this.#samples = [];
    else this.#samples.push({ atMs: nowMs, committed: input.local.committed });
    this.#samples = this.#samples.slice(-SAMPLES_MAX);
    const view = input.local && this.view(input);
    if (view?.leader === undefined) return;
    // Do not update downtimes while so many voters have hung disks that no quorum remains. Members
    // that share a storage system hang together, and each needs time to recover afterward.
    const voters = votersOf(view);
    if (voters.filter(({ isHung }) => !isHung).length < quorumSize(voters.length)) return;
    const isFresh = nowMs - this.#hadLeaderAtMs > LEADERLESS_TIMEOUTS * electionTimeoutMs;
    this.#hadLeaderAtMs = nowMs;
    const before = new Map(isFresh ? [] : this.#seen);
    this.#seen.clear();
    // Give extra time to a member that is opening a large store. That can outlast --dead-after, but
    // is still faster than replacing the member.
    const openMsMax = storePassMsMax(input.local?.storeBytes ?? 0);
    const opening = view.hosts.filter(({ isOpening }) => isOpening === true);
    for (const { id, isActive, isLearner, peerUrls } of view.members) {
      const last = (isActive ? undefined : before.get(id)) ?? {
        activeMs: nowMs,
        downFromMs: nowMs,
      };
      const isStarting =
        isLearner &&
        nowMs - last.activeMs < LEARNER_START_MS &&
        view.hosts.some((host) => sharesUrl(host.peerUrls, peerUrls));
      const isOpening =
        nowMs - last.activeMs < openMsMax && opening.some(({ stored }) => stored?.memberId === id);
      this.#seen.set(id, isStarting || isOpening ? { ...last, downFromMs: nowMs } : last);
    }
    const standing = new Map(isFresh ? [] : this.#standbySinceMs);
    this.#standbySinceMs = new Map(
      view.standbys.map((host) => [host.boot, standing.get(host.boot) ?? nowMs]),
    );
    const current = view.record.restart?.current;
    if (isFresh || this.#restart === undefined || current?.boot !== this.#restart.boot) {
      this.#restart = { boot: current?.boot, beganMs: nowMs, sinceMs: nowMs };
    }
    const isBack = current !== undefined && opening.some((host) => isRunOn(current, host));
    if (isBack && nowMs - this.#restart.beganMs < openMsMax) this.#restart.sinceMs = nowMs;
  }

  /**
   * Builds the view of the fleet from this host's member. A host without a member uses the leader's
   * report, or else the report of any member that responds.
   */
  view({ local, hosts }: ObserverInput): FleetView | undefined {
    const [self] = hosts;
    const own = hosts.filter((host) => isSameCluster(host.cluster, self.cluster));
    const source = self.member ?? (leaderAmong(own) ?? own.find((host) => host.member))?.member;
    if (self.cluster === undefined || source === undefined) return undefined;
    const { clock, deadAfterMs, isSizeLimit } = this.#options;
    const record = source.record ?? readRecord(undefined, "");
    const nowMs = clock.monotonicMs();
    const restart = this.#restart;
    const isTimed = restart !== undefined && restart.boot === record.restart?.current?.boot;
    return viewOf({
      cluster: self.cluster,
      leader: source.leader,
      record,
      members: source.members,
      hosts,
      progress: (id, agent) => this.#progress(id, agent, source, { local, hosts }),
      priorityOf: local && ((id) => local.leaderPriority(id)),
      repairing: local?.repairing ?? [],
      outdated: local?.outdated ?? [],
      lastIndex: source.lastIndex,
      deadAfterMs,
      isSizeLimit,
      standbyMs: ({ boot }) => nowMs - (this.#standbySinceMs.get(boot) ?? nowMs),
      restartWaitedMs: isTimed ? nowMs - restart.sinceMs : 0,
    });
  }

  /** How many committed entries the host's member had not applied when the host reported. */
  lag(agent: HostReport): number | undefined {
    const committed = this.#committedAt(this.#options.askedMs(agent));
    if (agent.member === undefined || committed === undefined) return undefined;
    return Math.max(0, committed - agent.member.applied);
  }

  #progress(
    id: string,
    agent: HostReport | undefined,
    source: MemberReport,
    { local, hosts }: ObserverInput,
  ): ReplicationStatus {
    const { clock, electionTimeoutMs, askedMs } = this.#options;
    const nowMs = clock.monotonicMs();
    const downMs = nowMs - (this.#seen.get(id)?.downFromMs ?? nowMs);
    const report = agent?.member;
    const isServing = report !== undefined && report.isServing && report.isStalled !== true;
    // Treat a follower with a hung disk as down, although it still answers heartbeats. A leader
    // with a hung disk steps down by itself.
    if (id !== source.leader && (report?.diskStalledMs ?? 0) >= HUNG_TIMEOUTS * electionTimeoutMs)
      return { isActive: false, isCaughtUp: false, isHung: true, downMs };
    // A member without an agent sends no reports, so its state comes from Raft alone.
    const isManaged =
      source.record?.placements.some(({ memberId }) => memberId === id) === true &&
      !source.members.some((row) => row.id === id && runsWithoutAgent(row, hosts));
    if (local?.leaderTerm === undefined) {
      if (agent === undefined && !isManaged) {
        const isUp = id === source.leader || local?.isConnected(id) === true;
        return { isActive: isUp, isCaughtUp: isUp, downMs };
      }
      const isActive = report !== undefined && report.leader === source.leader;
      return { isActive, isCaughtUp: isServing, downMs };
    }
    const isActive = local.silentMs(id) <= electionTimeoutMs;
    const lagMs = LAG_TIMEOUTS * electionTimeoutMs;
    const hasLog = local.match(id) >= (this.#committedAt(nowMs - lagMs) ?? 0);
    if (agent === undefined) return { isActive, isCaughtUp: hasLog && !isManaged, downMs };
    const committed = this.#committedAt((askedMs(agent) ?? nowMs) - lagMs) ?? 0;
    const hasApplied = isServing && report.applied >= committed;
    return { isActive, isCaughtUp: hasLog && hasApplied, downMs };
  }

  /** The commit index at the last tick before `atMs` (default: now), or else at the oldest tick. */
  #committedAt(atMs = Number.POSITIVE_INFINITY): number | undefined {
    return (this.#samples.findLast((sample) => sample.atMs <= atMs) ?? this.#samples[0])?.committed;
  }
}
