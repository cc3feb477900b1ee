/**
 * Plans the leader's next step toward the wanted number of voters. The planner is a list of rules,
 * and the first rule that applies decides. It is a pure function of the present state, so a new
 * leader needs no hand-over.
 */
import { ctlLine, plural, sharesUrl } from "#base";
import { othersNeeded, quorumSize } from "#quorum";
import { isTakenForCopy, namesOf } from "#recovery";
import { duplicateText } from "../duplicate-ids.ts";
import { type Placement, settled } from "../record.ts";
import { hasSameUrls, type HostReport } from "../report.ts";
import { drainBadDisk } from "./bad-disks.ts";
import { linkedTo, missingLinks } from "./links.ts";
import {
  addReplica,
  awaitReplicas,
  awaitServingReplicas,
  explainZones,
  replicaNotes,
  seedVoterZones,
  zonesText,
} from "./replicas.ts";
import { awaitRestart, nextRestart } from "./restart.ts";
import { withHostOf } from "./standbys.ts";
import { blocked, invite, type FleetPlan, seconds, step } from "./step.ts";
import {
  type FleetView,
  hostsWithId,
  isDead,
  isHealthy,
  learnersOf,
  type FleetMemberView,
  replicasOf,
  runsWithoutAgent,
  successorAmong,
  votersOf,
} from "./view.ts";
import {
  bestLearner,
  bestStandby,
  improvesSpread,
  isInFullestZone,
  surplusVoter,
} from "./zones.ts";

/**
 * With this many voters or fewer, a dead voter stays a member until a replacement is ready.
 * Removing it would not raise the failure tolerance, and it may still come back.
 */
const VOTERS_KEPT = 3;

interface Voters {
  readonly all: readonly FleetMemberView[];
  readonly dead: readonly FleetMemberView[];
  /** Voters that are dead, drained or outside the voter zones. */
  readonly leaving: readonly FleetMemberView[];
  /** Voters that leave only because of their zone. Each keeps voting until it is replaced. */
  readonly outside: readonly FleetMemberView[];
  readonly staying: readonly FleetMemberView[];
}

/**
 * Returns the fleet's next step, or the reason why there is none. `initialSize` is this host's
 * --size, or 0. It applies only until the fleet record has a size.
 */
export function plan(view: FleetView, initialSize: number): FleetPlan {
  const all = votersOf(view);
  const dead = all.filter((voter) => isDead(voter, view));
  const isGone = (voter: FleetMemberView): boolean => voter.isDrained || dead.includes(voter);
  const leaving = all.filter((voter) => isGone(voter) || voter.isOutside);
  const outside = leaving.filter((voter) => !isGone(voter));
  const staying = all.filter((voter) => !leaving.includes(voter));
  const voters = { all, dead, leaving, outside, staying };
  return (
    settleRecovery(view) ??
    awaitRestart(view) ??
    requireAgents(view) ??
    keepRecord(view, initialSize) ??
    seedVoterZones(view) ??
    cancelSharedDrain(view) ??
    requireQuorum(all) ??
    awaitRepair(view) ??
    updateAddress(view) ??
    awaitTlsTransition(view, voters) ??
    removeGone(view, voters) ??
    switchOver(view, voters) ??
    finishLearner(view, voters) ??
    addLearner(view, voters) ??
    shrink(view, voters) ??
    addReplica(view) ??
    awaitFormerAgents(view) ??
    nextRestart(view) ??
    drainBadDisk(view) ??
    explainWait(view, voters)
  );
}

/**
 * Completes an offline recovery. If the recovered member runs at its address in the member list,
 * the new cluster replaces the lost one. Otherwise the new cluster is treated as a copy. This rule
 * must run before any step that updates the listed address.
 */
function settleRecovery({ record, members }: FleetView): FleetPlan | undefined {
  const leader = members.find(({ isLeader }) => isLeader);
  if (record.unsettled === undefined || leader?.agent === undefined) return undefined;
  const isCopy = isTakenForCopy(leader.agent);
  const text = isCopy
    ? `${leader.name} has recovered data from another address, so it replaces no cluster`
    : `${leader.name} replaces the lost cluster`;
  return step(text, undefined, settled(record.unsettled, isCopy));
}

/**
 * Blocks all steps while a running member has no agent, as when converting a plain cluster. The
 * exception is storing the voter zones, which a replica under an agent needs in order to serve.
 */
function requireAgents(view: FleetView): FleetPlan | undefined {
  const unmanaged = view.members.filter(({ isActive, hostId }) => isActive && hostId === undefined);
  return unmanaged.length === 0 ? undefined : (seedVoterZones(view) ?? lackAgents(unmanaged));
}

/** A member that has lost its agent cannot be restarted, but dead voters are still replaced. */
function awaitFormerAgents({ members, hosts }: FleetView): FleetPlan | undefined {
  const plain = members.filter((one) => one.isActive && !one.agent && runsWithoutAgent(one, hosts));
  return plain.length === 0 ? undefined : lackAgents(plain);
}

function lackAgents(members: readonly FleetMemberView[]): FleetPlan {
  const advice = 'restart each as "holdfast agent" with its flags';
  return blocked("no-agent", `no agent runs ${namesOf(members)}; ${advice}`);
}

function keepRecord(view: FleetView, initialSize: number): FleetPlan | undefined {
  const { record, members, hosts } = view;
  // The leader's fleet record may be stale if it ran a version that ignores record updates.
  const copies = hosts.flatMap(({ member }) => member?.record ?? []);
  const newer = copies.find(({ revision }) => revision > record.revision);
  if (newer !== undefined)
    return { ...step("take over a newer record"), changes: newer, isQuiet: true };
  if (record.size === 0) {
    const expected = hosts.map(({ bootstrapExpect }) => bootstrapExpect);
    const size = initialSize || Math.max(VOTERS_KEPT, votersOf(view).length, ...expected);
    return step(`set the size to ${size}`, undefined, { size });
  }
  const placements = members.flatMap(({ id, hostId, name, zone }): Placement[] =>
    hostId === undefined ? [] : [{ memberId: id, host: hostId, name, zone }],
  );
  if (JSON.stringify(placements) === JSON.stringify(record.placements)) return undefined;
  return { ...step("record the members' hosts", undefined, { placements }), isQuiet: true };
}

/**
 * Cancels the drain of a host id that two members share. The second member may have got the id
 * after the drain command.
 */
function cancelSharedDrain(view: FleetView): FleetPlan | undefined {
  const { drained } = view.record;
  const id = drained.find((one) => view.members.filter(({ hostId }) => hostId === one).length > 1);
  if (id === undefined) return undefined;
  return step(`cancel the drain: ${duplicateText(hostsWithId(id, view))}`, undefined, {
    drained: drained.filter((other) => other !== id),
  });
}

function requireQuorum(voters: readonly FleetMemberView[]): FleetPlan | undefined {
  const down = voters.filter(({ isActive }) => !isActive);
  if (voters.length - down.length >= quorumSize(voters.length)) return undefined;
  return blocked(
    "quorum",
    `no quorum: ${down.length} of ${voters.length} voters are down or cut off${hungText(down)}`,
  );
}

/**
 * Waits while a member whose disk was rolled back rejoins under a new member ID. If no host runs
 * the old member any more, clears the old member's alarm.
 */
function awaitRepair({ repairing, members, hosts }: FleetView): FleetPlan | undefined {
  const isSuccessor = (one: FleetMemberView): boolean =>
    one.isNew || (one.isLearner && !one.isReplica);
  if (members.some(isSuccessor)) return undefined;
  const id = repairing.find((old) => !members.some((member) => member.id === old));
  if (id === undefined) return undefined;
  const host = hosts.find(({ member }) => member?.id === id);
  if (host !== undefined) return blocked("repair", `${host.name} is replacing its own member`);
  return step(`clear the alarm of removed member ${id}`, { kind: "clear-alarm", id });
}

function movedMembers({
  members,
}: FleetView): { member: FleetMemberView; urls: readonly string[] }[] {
  return members.flatMap((member) => {
    const urls = member.agent?.peerUrls;
    return urls === undefined || hasSameUrls(urls, member.peerUrls) ? [] : [{ member, urls }];
  });
}

function updateAddress(view: FleetView): FleetPlan | undefined {
  for (const { member, urls } of movedMembers(view)) {
    if (view.members.some((other) => other !== member && sharesUrl(other.peerUrls, urls))) continue;
    const text = `change the peer URLs of ${member.name} to ${urls.join(",")}`;
    return step(text, { kind: "update", id: member.id, peerUrls: urls });
  }
  return undefined;
}

/**
 * Blocks the replacement of a dead voter while hosts are at different steps of a TLS transition.
 * The voter is probably unreachable only because it skipped a step. It is still replaced if it is
 * drained or has lost its data.
 */
function awaitTlsTransition({ hosts }: FleetView, { dead }: Voters): FleetPlan | undefined {
  if (new Set(hosts.map(({ secretUse }) => secretUse)).size < 2) return undefined;
  if (dead.length === 0 || dead.some(({ isDrained, isLost }) => isDrained || isLost)) {
    return undefined;
  }
  const text =
    `${namesOf(dead)} is down or cut off, and is not replaced while the hosts differ in ` +
    "--cluster-secret-file or --tls-transition; start it with both flags, or " +
    "drain it if it is lost";
  return blocked("tls-transition", text);
}

/**
 * Removes a member that lost its data, is drained or is dead. Assumes that the other members have a
 * quorum. A replica that has served is kept while it is down, since its site may only be cut off.
 */
function removeGone(view: FleetView, { all, dead, staying }: Voters): FleetPlan | undefined {
  for (const member of view.members) {
    const remove = { kind: "remove", id: member.id } as const;
    const { name, isLearner, isActive, isLost, isDrained, hostId } = member;
    const failure = isLearner ? { failedHost: hostId } : undefined;
    if (isLost) return step(`remove ${name}: its host has lost its data`, remove, failure);
    if (isDrained && (isLearner || !isActive)) return step(`remove ${name}: it is drained`, remove);
    const isRemovable = all.length > VOTERS_KEPT || staying.length >= view.record.size;
    if (member.isReplica && !member.isNew) continue;
    if (isLearner ? isDead(member, view) : dead.includes(member) && isRemovable) {
      const changes =
        member.isReplica || !isLearner
          ? { ...failure, standbys: withHostOf(member, view) }
          : failure;
      return step(`remove ${name}: ${deathOf(member, view)}`, remove, changes);
    }
  }
  return undefined;
}

function deathOf({ isHung }: FleetMemberView, { deadAfterMs }: FleetView): string {
  const state = isHung ? "its disk has hung" : "down or cut off";
  return `${state} for more than ${seconds(deadAfterMs)}`;
}

function hungText(members: readonly FleetMemberView[]): string {
  const hung = members.filter(({ isHung }) => isHung);
  return hung.length === 0 ? "" : ` (the disk of ${namesOf(hung)} hangs)`;
}

/** Whether the fleet needs a voter in this zone: to reach its size, or to spread its voters. */
function isWanted(zone: string, { record }: FleetView, { staying }: Voters): boolean {
  if (staying.length !== record.size) return staying.length < record.size;
  return improvesSpread(zone, staying);
}

/** Whether to postpone a move that only improves the zone spread, because a voter is unhealthy. */
function mustWait({ record }: FleetView, { staying }: Voters): boolean {
  return staying.length === record.size && !staying.every(isHealthy);
}

/**
 * How much longer a standby must keep responding before a healthy voter is moved to it. Without
 * this delay, a zone with an unstable connection would repeatedly gain and lose a voter.
 */
function probationMs(host: HostReport, view: FleetView, { staying }: Voters): number {
  return staying.length < view.record.size ? 0 : view.deadAfterMs - view.standbyMs(host);
}

/**
 * Moves the voters into the voter zones one at a time. Each promotion is followed at once by a
 * removal, because voters split evenly between two sites lose the quorum in a partition. The next
 * promotion waits until the removed voter serves as a replica, so that its site keeps its
 * endpoints.
 */
function switchOver(view: FleetView, voters: Voters): FleetPlan | undefined {
  const { staying, outside } = voters;
  const surplus = staying.length + outside.length - view.record.size;
  const voter = surplusVoter(outside);
  if (voter === undefined || surplus < 0) return undefined;
  if (surplus > 0 && staying.every(({ isActive }) => isActive)) {
    const next = removeVoter(voter, "it is outside the voter zones", view);
    const isRemoval = next.state === "acting" && next.action?.kind === "remove";
    return isRemoval ? { ...next, changes: { standbys: withHostOf(voter, view) } } : next;
  }
  if (!staying.every(isHealthy)) return awaitVoters(view, staying);
  if (staying.length === 0) return undefined;
  // Skip the host whose learner failed last. The plan does not wait for that host to join, so its
  // invitation would be overwritten when the next host is invited.
  const outsiders = view.outsiders.filter(({ id }) => id !== view.record.failedHost);
  const next = addReplica({ ...view, outsiders }) ?? awaitReplicas(view);
  // Wait for the replicas to serve only if the site that the voters are leaving is reachable.
  return (
    next ?? (outside.some(({ isActive }) => isActive) ? awaitServingReplicas(view) : undefined)
  );
}

function finishLearner(view: FleetView, voters: Voters): FleetPlan | undefined {
  const learner = bestLearner(learnersOf(view), voters.staying);
  if (learner === undefined) return undefined;
  const { id, name } = learner;
  if (!isWanted(learner.zone, view, voters)) {
    return step(`remove learner ${name}: it is not needed`, { kind: "remove", id });
  }
  if (learner.unfitness !== undefined) {
    return blocked(
      "voter-zones",
      `${name} cannot vote: ${learner.unfitness}; correct that, or drain it`,
    );
  }
  if (!isHealthy(learner)) {
    const state = learner.isActive ? "is catching up" : "is starting, down or cut off";
    return blocked("catching-up", `learner ${name} ${state}${hungText([learner])}`);
  }
  if (mustWait(view, voters)) return explainWait(view, voters);
  const unlinked = requireLinks([learner.agent], voters);
  if (unlinked !== undefined) {
    if (!view.standbys.some((host) => requireLinks([host], voters) === undefined)) return unlinked;
    const text = `remove learner ${name}: ${missingLinks(learner.agent, voters.staying)}`;
    return step(text, { kind: "remove", id }, { failedHost: learner.hostId });
  }
  const [dead] = voters.dead;
  if (dead === undefined) return step(`promote ${name} to a voter`, { kind: "promote", id });
  const text = `remove ${dead.name}: ${deathOf(dead, view)}, and ${name} replaces it`;
  return step(text, { kind: "remove", id: dead.id }, { standbys: withHostOf(dead, view) });
}

/**
 * Blocks the plan unless each of `hosts` is connected to every running voter that will remain in
 * the cluster.
 */
function requireLinks(
  hosts: readonly (HostReport | undefined)[],
  voters: Voters,
): FleetPlan | undefined {
  const missing = hosts.flatMap((host) => missingLinks(host, voters.staying) ?? []);
  if (missing.length === 0) return undefined;
  return blocked("no-link", `${missing.join("; ")}, and so cannot become a voter`);
}

function addLearner(view: FleetView, voters: Voters): FleetPlan | undefined {
  if (mustWait(view, voters)) return undefined;
  const wanted = view.standbys.filter(
    (host) =>
      isWanted(host.zone, view, voters) &&
      probationMs(host, view, voters) <= 0 &&
      requireLinks([host], voters) === undefined,
  );
  const host = bestStandby(wanted, voters, view.record.failedHost);
  return host && invite(host, "learner");
}

/** Removes a drained or surplus voter. */
function shrink(view: FleetView, voters: Voters): FleetPlan | undefined {
  const { all, staying } = voters;
  const { record } = view;
  const drained = all.filter(({ isDrained }) => isDrained);
  const voter = surplusVoter(
    drained.length === 0 && staying.length > record.size ? staying : drained,
  );
  if (voter === undefined) return undefined;
  // Keep the voter while a missing connection prevents a standby from replacing it.
  const unlinked = staying.length < record.size && requireLinks(view.standbys, voters);
  if (unlinked) return unlinked;
  // Do not remove a lagging voter unless its zone has the most voters. A distant voter may lag only
  // briefly, and removing it would force the fleet to move another voter back to its zone.
  if (!voter.isDrained && voter.isActive && !isInFullestZone(voter, staying)) {
    return blocked("catching-up", `${voter.name} is catching up`);
  }
  return removeVoter(voter, voter.isDrained ? "it is drained" : `the size is ${record.size}`, view);
}

/** Removes the voter, provided that the remaining healthy voters form a quorum. */
function removeVoter(voter: FleetMemberView, why: string, view: FleetView): FleetPlan {
  const { id, name } = voter;
  const all = votersOf(view);
  const rest = all.filter((other) => other !== voter);
  const healthy = rest.filter(isHealthy);
  const needed = othersNeeded(all.length, "remove");
  const successor = successorAmong(linkedTo(needed, healthy), view);
  if (successor === undefined && healthy.length >= Math.max(1, needed)) {
    return blocked("no-link", `${name} stays: ${missingLinks(healthy[0]?.agent, healthy)}`);
  }
  if (successor === undefined) {
    const share = `${healthy.length} of ${rest.length}`;
    const text = `${name} stays: without it, ${share} voters would be healthy`;
    return blocked("quorum", text);
  }
  if (voter.isLeader) {
    const text = `transfer the leadership to ${successor.name} before ${name} is removed`;
    return step(text, { kind: "transfer", id: successor.id });
  }
  return step(`remove ${name}: ${why}`, { kind: "remove", id });
}

/**
 * Returns a blocked plan that says which voter the fleet is waiting for. At least one of `voters`
 * must be unhealthy.
 */
function awaitVoters(view: FleetView, voters: readonly FleetMemberView[]): FleetPlan {
  const down = voters.find(({ isActive }) => !isActive);
  if (down === undefined) {
    return blocked(
      "catching-up",
      `${namesOf(voters.filter((one) => !isHealthy(one)))} is catching up`,
    );
  }
  const left = seconds(view.deadAfterMs - down.downMs);
  const state = down.isHung ? "has a disk that hangs" : "is down or cut off";
  return blocked("dead-after", `${down.name} ${state}, and will be considered dead in ${left}`);
}

function explainWait(view: FleetView, voters: Voters): FleetPlan {
  const { all, dead, outside, staying } = voters;
  const { size, voterZones = [] } = view.record;
  if (staying.some(({ isActive }) => !isActive)) return awaitVoters(view, staying);
  const unlinked = requireLinks(view.standbys, voters);
  if (unlinked !== undefined) return unlinked;
  const where = voterZones.length === 0 ? "" : ` in zone ${zonesText(voterZones)}`;
  if (dead.length + outside.length > 0) {
    const text =
      `no standby can replace ${namesOf([...dead, ...outside])}${hungText(dead)}; ` +
      `start another host${where}`;
    const zones = [...new Set(outside.map(({ zone }) => zone))].join();
    const back = `, or go back with "${ctlLine("fleet voter-zones", [zones])}"`;
    return blocked("no-standby", outside.length > staying.length ? text + back : text);
  }
  if (all.length < size && (view.isSizeLimit !== true || view.unfit.length > 0)) {
    const hosts = plural(size - all.length, "more host");
    return blocked("no-standby", `${all.length} of ${size} voters; start ${hosts}${where}`);
  }
  const [moved] = movedMembers(view);
  if (moved !== undefined) {
    const text =
      `${moved.member.name} is at ${moved.urls.join(",")}, which is another ` +
      "member's peer URL; drain one of them";
    return blocked("address-in-use", text);
  }
  if (!all.every(isHealthy)) return awaitVoters(view, all);
  return awaitReplicas(view) ?? explainZones(view) ?? converged(view, voters);
}

function converged(view: FleetView, voters: Voters): FleetPlan {
  const { all, staying } = voters;
  const replicas = replicasOf(view);
  const ofReplicas = ` and ${replicas.filter(isHealthy).length} of ${replicas.length} replicas`;
  const text =
    `${all.length} of ${all.length} voters${replicas.length > 0 ? ofReplicas : ""} are ` +
    `healthy${replicaNotes(replicas)}`;
  const [next] = view.standbys
    .filter(({ zone }) => improvesSpread(zone, staying))
    .sort((a, b) => view.standbyMs(b) - view.standbyMs(a));
  if (next === undefined) return { state: "converged", text };
  const left = seconds(probationMs(next, view, voters));
  return {
    state: "converged",
    text: `${text}; one voter moves to the zone of ${next.name} in ${left}`,
  };
}
