/** Membership faults: members are added as learners or voters, promoted and removed. */
import type { MembershipChange, Waiter } from "#member";
import type { ClusterMember, ClusterNode } from "../../cluster/node.ts";
import { urlOf } from "./hosts.ts";
import type { FaultRun } from "./run.ts";

/** Name prefix of hosts that are added during the run. */
const GUEST = "guest";
const GUESTS_MAX = 2;
const ANSWER_MAX_MS = 10_000;

/** Adds a member, or promotes or removes one that was added earlier. */
export function changeMembers(run: FaultRun): void {
  const { cluster, prng, hosts } = run;
  // Do not change the membership while a member is damaged.
  if (!hosts.areWhole) return;
  const guests = cluster.nodes.filter(({ host }) => host.startsWith(GUEST));
  if (guests.length === 0 || (guests.length < GUESTS_MAX && prng.chance(0.3))) {
    return void addGuest(run, prng.chance(0.6));
  }
  const guest = prng.pick(guests);
  void (prng.chance(0.5) ? promote(run, guest) : remove(run, guest));
}

/** A member's machine is lost for good: the member is removed and a new one is added. */
export function replaceMember(run: FaultRun): void {
  const { cluster, prng } = run;
  const hasFewVoters = cluster.nodes.filter(({ isReplica }) => !isReplica).length < 3;
  const nodes = cluster.nodes.filter(({ isReplica }) => isReplica || !hasFewVoters);
  if (nodes.length === 0 || !run.hosts.areWhole) return;
  const node = prng.pick(nodes);
  run.hosts.beginRemoval();
  if (node.isRunning) node.crash();
  void remove(run, node).then((isGone) => {
    if (isGone) void (node.isReplica ? addReplica(run) : addGuest(run, prng.chance(0.5)));
    // The removal was not confirmed, so the host comes back.
    else run.later(run.lengthMs, () => run.hosts.restart([node]));
  });
}

async function ask(
  { cluster, prng, done, later }: FaultRun,
  request: (member: ClusterMember, waiter: Waiter<MembershipChange>) => void,
): Promise<MembershipChange | undefined> {
  const { live } = cluster;
  if (live.length === 0) return undefined;
  const node = prng.pick(live);
  // Keep the run going for a limited time, so that the response can arrive.
  later(ANSWER_MAX_MS, () => undefined);
  try {
    const change = await cluster.ask<MembershipChange>(node, request);
    done.membershipChanges += 1;
    return change;
  } catch (error) {
    cluster.note(`${node.host} does not change the members: ${String(error)}`);
    return undefined;
  }
}

async function addGuest(run: FaultRun, isLearner: boolean): Promise<void> {
  // Named after the time at which it is added, to make the trace easier to read.
  const name = `${GUEST}${Math.floor(run.cluster.nowMs)}`;
  run.hosts.expect(name);
  await ask(run, (member, waiter) => member.cluster.add([urlOf(name)], isLearner, waiter));
}

async function addReplica(run: FaultRun): Promise<void> {
  const name = `r${Math.floor(run.cluster.nowMs)}`;
  run.hosts.expect(name, true);
  await ask(run, (member, waiter) => member.cluster.add([urlOf(name)], true, waiter));
}

async function promote(run: FaultRun, guest: ClusterNode): Promise<void> {
  const id = guest.member?.id;
  if (id !== undefined) await ask(run, (member, waiter) => member.cluster.promote(id, waiter));
}

/** Returns whether the member was certainly removed. */
async function remove(run: FaultRun, guest: ClusterNode): Promise<boolean> {
  const [url] = guest.peerUrls;
  const rows = run.cluster.live[0]?.running.members() ?? [];
  const id = rows.find(({ peerUrls }) => peerUrls[0] === url)?.id;
  if (id === undefined) return false;
  const change = await ask(run, (member, waiter) => member.cluster.remove(id, waiter));
  // The member may have handled the request itself, and exited before it could respond.
  const isGone = change !== undefined || guest.wasRemoved;
  if (isGone && run.cluster.nodes.includes(guest)) run.cluster.forget(guest);
  return isGone;
}
