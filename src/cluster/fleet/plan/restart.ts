/**
 * Plans a `fleet restart`. Hosts restart one at a time: first the standbys, then the followers, and
 * the leader last. Pure.
 */
import { quorumSize, restartRank } from "#quorum";
import { namesOf } from "#recovery";
import { type HostRun, isRunOn, type Restart, UNKNOWN_BOOT } from "../record.ts";
import type { HostReport } from "../report.ts";
import { linkedTo, missingLinks } from "./links.ts";
import { missingStandbys } from "./standbys.ts";
import { blocked, type FleetPlan, seconds, step } from "./step.ts";
import {
  type FleetView,
  isDead,
  isHealthy,
  isServing,
  type FleetMemberView,
  successorAmong,
  votersOf,
} from "./view.ts";

/** Includes the hosts that do not respond, because they may be only slow or briefly cut off. */
export function runsToRestart(view: FleetView): HostRun[] {
  const placed = view.members.flatMap(({ agent, hostId: host, name, peerUrls }) =>
    agent === undefined && host !== undefined ? { host, name, peerUrls } : [],
  );
  const silent = [...placed, ...missingStandbys(view)]
    .map(({ host, name, peerUrls: [peerUrl] }) => ({ host, name, boot: UNKNOWN_BOOT, peerUrl }))
    .filter((run) => !hostOf(run, view));
  const runs = [
    ...view.hosts.map(({ id, name, boot, peerUrls: [peerUrl] }) => ({
      host: id,
      name,
      boot,
      peerUrl,
    })),
    ...silent,
  ];
  // Only clones are told apart by their address, so any other host may return at a new one.
  return runs.map(({ peerUrl, ...run }) =>
    runs.filter(({ host }) => host === run.host).length > 1 ? { ...run, peerUrl } : run,
  );
}

function bootOf(run: HostRun, view: FleetView): string {
  return run.boot === UNKNOWN_BOOT ? (hostOf(run, view)?.boot ?? run.boot) : run.boot;
}

/** Of a host and its clones, the one that has a member counts first, even if it is silent. */
function hostOf(run: HostRun, { hosts, members }: FleetView): HostReport | undefined {
  const silent = members.find(({ hostId, agent }) => hostId === run.host && agent === undefined);
  const peerUrl = run.peerUrl ?? silent?.peerUrls[0];
  const matches = hosts.filter((host) => isRunOn({ ...run, peerUrl }, host));
  return matches.find((host) => members.some(({ agent }) => agent === host)) ?? matches[0];
}

/** Whether the run stands for a silent host at an address that the host no longer has. */
function hasMoved(run: HostRun, view: FleetView): boolean {
  if (run.boot !== UNKNOWN_BOOT || run.peerUrl === undefined || hostOf(run, view)) return false;
  const placed = view.members.filter(({ hostId }) => hostId === run.host);
  // A standby's record can be outdated once the host has a member.
  const standbys = (view.record.standbys ?? []).filter(({ host }) => host === run.host);
  const places: readonly { peerUrls: readonly string[] }[] = placed.length > 0 ? placed : standbys;
  return !places.some(({ peerUrls }) => isRunOn(run, { id: run.host, peerUrls }));
}

/** A host that moved as the restart began was taken for its own clone. This makes it one run. */
function withoutMoved(pending: readonly HostRun[], view: FleetView): HostRun[] {
  const moved = pending.filter((run) => hasMoved(run, view));
  return pending
    .filter((run) => !moved.includes(run))
    .map((run) =>
      moved.some(({ host }) => host === run.host) ? { ...run, peerUrl: undefined } : run,
    );
}

/**
 * Waits for the host that is restarting, and blocks all other steps meanwhile. Returns undefined if
 * no host is restarting.
 */
export function awaitRestart(view: FleetView): FleetPlan | undefined {
  const { restart } = view.record;
  if (restart?.current === undefined) return undefined;
  const { current } = restart;
  const { host, name, boot } = current;
  const reports = view.hosts.filter((report) => isRunOn(current, report));
  const back = reports.some((report) => report.boot === boot) ? undefined : reports[0];
  const members = view.members.filter(({ hostId }) => hostId === host);
  const isOverdue = view.restartWaitedMs >= view.deadAfterMs;
  // Wait for replicas to serve, so that their site keeps a client endpoint. Replicas do not vote,
  // so stop waiting for them once the restart is overdue.
  const isReady = (one: FleetMemberView): boolean =>
    one.isReplica ? isServing(one) || isOverdue : isHealthy(one);
  if (back !== undefined && members.every(isReady)) {
    const changes = { restart: { ...restart, current: undefined } };
    return step(`${name} is back with version ${back.version}`, undefined, changes);
  }
  if (!isOverdue) {
    return blocked("restarting", `waiting for ${name} to restart and catch up`);
  }
  const failure = back === undefined ? "did not come back" : "restarted, but was not healthy";
  return stop(restart, `${name} ${failure} within ${seconds(view.deadAfterMs)}`);
}

function stop({ pending }: Restart, reason: string): FleetPlan {
  return step(`stop the restart: ${reason}`, undefined, {
    restart: { state: "stopped", pending, reason },
  });
}

/** The next step of a `fleet restart`. Undefined if none is in progress. */
export function nextRestart(view: FleetView): FleetPlan | undefined {
  const { restart } = view.record;
  if (restart?.state !== "running") return undefined;
  const unhealthy = view.members.filter((member) => !isHealthy(member) && !member.isReplica);
  const dead = unhealthy.filter((member) => isDead(member, view));
  if (dead.length > 0)
    return stop(restart, `${namesOf(dead)} is down or cut off, and no standby can replace it`);
  if (unhealthy.length > 0) {
    return blocked(
      "quorum",
      `the restart waits until ${namesOf(unhealthy)} is healthy or replaced`,
    );
  }
  const reportOf = ({ boot }: HostRun): HostReport | undefined =>
    view.hosts.find((host) => host.boot === boot);
  const memberOf = (run: HostRun): FleetMemberView | undefined =>
    view.members.find(({ agent }) => agent?.boot === run.boot);
  const rank = (run: HostRun): number => {
    const { isLearner = true, isLeader = false } = memberOf(run) ?? {};
    return restartRank({ isVoter: !isLearner, isLeader });
  };
  // Skip hosts that have restarted since the command: they run the installed version. A silent
  // standby or replica is not awaited, but gets its turn if it responds before the end.
  const runs = withoutMoved(restart.pending, view);
  const silent = runs.filter((run) => !hostOf(run, view));
  const [current, ...due] = runs
    .map((run) => ({ ...run, boot: bootOf(run, view) }))
    .filter((run) => reportOf(run) !== undefined)
    .sort((a, b) => rank(a) - rank(b));
  if (current === undefined) {
    const except = silent.length === 0 ? "" : `, except ${namesOf(silent)}, which did not respond`;
    const done: Restart = { state: "done", pending: [] };
    return step(`all hosts have restarted${except}`, undefined, { restart: done });
  }
  if (reportOf(current)?.cannotRestart === true) {
    const cause = "its secret, token key or TLS files are unusable, as `holdfast health` explains";
    return stop(restart, `${current.name} could not start again: ${cause}`);
  }
  const followers = votersOf(view).filter(({ isLeader }) => !isLeader);
  const needed = Math.min(followers.length, quorumSize(followers.length + 1));
  const successor = successorAmong(linkedTo(needed, followers), view);
  if (memberOf(current)?.isLeader === true && followers.length > 0) {
    if (successor === undefined) {
      return blocked(
        "no-link",
        `the restart waits: ${missingLinks(followers[0]?.agent, followers)}`,
      );
    }
    const text = `transfer the leadership to ${successor.name} before ${current.name} restarts`;
    return step(text, { kind: "transfer", id: successor.id });
  }
  const hasClone =
    current.peerUrl !== undefined ||
    view.hosts.some(({ id, boot }) => id === current.host && boot !== current.boot);
  const run = { ...current, peerUrl: hasClone ? reportOf(current)?.peerUrls[0] : undefined };
  const pending = [...due, ...silent];
  return step(`restart ${run.name}`, undefined, { restart: { ...restart, pending, current: run } });
}
