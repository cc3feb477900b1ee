/**
 * Turns an operator's command into a change of the fleet record. The planner then changes the
 * membership to match the record. Pure.
 */
import { quorumSize } from "#quorum";
import { namesOf } from "#recovery";
import { array, boolean, count, type Infer, literal, object, string, union } from "#schema";
import { duplicateText } from "../duplicate-ids.ts";
import { mayVoteIn } from "../record.ts";
import { missingLinks } from "./links.ts";
import { outdatedReleaseRefusal, zonesText } from "./replicas.ts";
import { runsToRestart } from "./restart.ts";
import { missingStandbys } from "./standbys.ts";
import { type PlanStep, step } from "./step.ts";
import { type FleetView, hostsWithId, isHealthy, replicasOf, votersOf } from "./view.ts";

/**
 * The maximum number of voters. Every write waits for a majority, so more voters would only slow
 * the cluster down.
 */
export const SIZE_MAX = 9;

export type FleetCommand = Infer<typeof FLEET_COMMAND>;
export const FLEET_COMMAND = union(
  object({ kind: literal("resize"), size: count }),
  // `host` is a name or a host id.
  object({ kind: literal("drain"), host: string, undo: boolean }),
  object({ kind: literal("restart"), cancel: boolean }),
  // An empty list clears the voter zones.
  object({ kind: literal("voter-zones"), zones: array(string) }),
);

/** The request is wrong or not allowed now. Repeating it does not help. */
export class FleetRefusal extends Error {
  constructor(message: string) {
    super(message);
    this.name = "FleetRefusal";
  }
}

/** The plan step for an operator's command. Throws FleetRefusal if the command is not allowed. */
export function planCommand(command: FleetCommand, view: FleetView): PlanStep {
  switch (command.kind) {
    case "resize":
      return resize(command.size);
    case "drain":
      return drain(command.host, command.undo, view);
    case "restart":
      return command.cancel ? cancelRestart(view) : restart(view);
    case "voter-zones":
      return command.zones.length === 0
        ? clearVoterZones(view)
        : setVoterZones(command.zones, view);
  }
}

function resize(size: number): PlanStep {
  if (size < 1 || size > SIZE_MAX) throw new FleetRefusal(`the size must be 1 to ${SIZE_MAX}`);
  return step(`set the size to ${size}`, undefined, { size });
}

function setVoterZones(zones: readonly string[], view: FleetView): PlanStep {
  const { record, members, standbys } = view;
  const voterZones = [...new Set(zones)].sort();
  const text = `set the voter zones to ${zonesText(voterZones)}`;
  // If these zones are already set, succeed without a change. Any switchover in progress continues.
  if (zonesText(record.voterZones?.toSorted() ?? []) === zonesText(voterZones)) return step(text);
  const refusal = outdatedReleaseRefusal(view);
  if (refusal !== undefined) throw new FleetRefusal(refusal);
  const isInside = ({ zone }: { zone: string }): boolean => mayVoteIn(zone, { voterZones });
  const unknown = voterZones.find(
    (one) => ![...members, ...view.hosts].some(({ zone }) => zone === one),
  );
  if (unknown !== undefined) {
    throw new FleetRefusal(
      `no host is in zone "${unknown}"; "holdfast ctl fleet status" lists the zones`,
    );
  }
  const inside = members.filter((member) => isInside(member) && !member.isDrained);
  const causes = inside.flatMap((member) => {
    if (member.unfitness !== undefined) return `${member.name} cannot vote: ${member.unfitness}`;
    if (!isHealthy(member)) return `${member.name} is down, cut off or catching up`;
    return missingLinks(member.agent, inside) ?? [];
  });
  const ready = inside.length - causes.length + standbys.filter(isInside).length;
  // Refuse zones that have too few ready hosts, unless a quorum of the voters is already in those
  // zones.
  const voters = votersOf(view);
  if (ready < record.size && voters.filter(isInside).length < quorumSize(voters.length)) {
    throw new FleetRefusal(
      `${record.size} voters are needed, and zone ${zonesText(voterZones)} has ${ready} ready; ` +
        (causes.join("; ") || "start more hosts there"),
    );
  }
  return step(text, undefined, { voterZones });
}

/**
 * Clears the voter zones. Refuses while there are hosts outside them, because the fleet would then
 * spread its voters over those hosts' zones too.
 */
function clearVoterZones(view: FleetView): PlanStep {
  const hosts = [...replicasOf(view), ...view.outsiders];
  if (hosts.length > 0) {
    throw new FleetRefusal(
      `${namesOf(hosts)} could become voters; first drain each host, or add its ` +
        "zone to the voter zones",
    );
  }
  return step("clear the voter zones", undefined, {
    voterZones: [],
    voterZonesUntil: view.lastIndex,
  });
}

function drain(wanted: string, undo: boolean, view: FleetView): PlanStep {
  const { record, hosts, standbys } = view;
  const known = [
    ...hosts,
    ...[...record.placements, ...missingStandbys(view)].map(({ host, name }) => ({
      id: host,
      name,
    })),
    ...record.drained.map((id) => ({ id, name: id })),
  ];
  // A host may also be specified by peer URL. Suggested commands use the URL when hosts share a
  // name, because host IDs may be confidential.
  const addresses = [
    ...view.members.map(({ hostId, peerUrls }) => ({ id: hostId, peerUrls })),
    ...missingStandbys(view).map(({ host, peerUrls }) => ({ id: host, peerUrls })),
    ...hosts,
  ];
  const atUrl = addresses.find(({ peerUrls }) => peerUrls.includes(wanted));
  const matches = known.filter(
    ({ id, name }) => [wanted, atUrl?.id].includes(id) || name === wanted,
  );
  const [host] = matches;
  if (host === undefined) {
    // A stopped, drained host cannot be found by name, because the record has only its ID. The hint
    // does not list those IDs, since they may be confidential.
    const hint =
      record.drained.length === 0
        ? ""
        : ". A drained host is known by its name only while it runs, and stays drained";
    throw new FleetRefusal(
      `no host is named "${wanted}"; "holdfast ctl fleet status" lists them${hint}`,
    );
  }
  const ids = [...new Set(matches.map(({ id }) => id))];
  if (ids.length > 1) {
    const choices = ids.map((id) => {
      const url = addresses.findLast((one) => one.id === id)?.peerUrls[0] ?? "an unknown address";
      const member = view.members.find(({ hostId }) => hostId === id);
      const role = member === undefined ? "no member" : member.isLearner ? "a learner" : "a voter";
      return `${id} (at ${url}, with ${role})`;
    });
    throw new FleetRefusal(
      `several hosts are named "${wanted}"; give the ID or peer URL of one: ${choices.join(", ")}`,
    );
  }
  const others = record.drained.filter((id) => id !== host.id);
  if (undo) return step(`stop draining ${host.name}`, undefined, { drained: others });
  const affected = hostsWithId(host.id, view);
  if (affected.length > 1) {
    throw new FleetRefusal(`cannot drain ${wanted}: ${duplicateText(affected)}`);
  }
  const remains =
    view.members.some((one) => !one.isReplica && one.hostId !== host.id && !one.isDrained) ||
    standbys.some(({ id }) => id !== host.id);
  if (!remains) {
    const hint = others.length === 0 ? "" : ', or undo a drain with "--undo"';
    throw new FleetRefusal(`${host.name} is the last host; start another one first${hint}`);
  }
  return step(`drain ${host.name}`, undefined, { drained: [...others, host.id] });
}

function restart(view: FleetView): PlanStep {
  // If a restart is already in progress, succeed without a change, so a client can retry safely.
  if (view.record.restart?.state === "running") return step("restart all hosts");
  const pending = runsToRestart(view);
  return step("restart all hosts", undefined, { restart: { state: "running", pending } });
}

function cancelRestart({ record: { restart } }: FleetView): PlanStep {
  if (restart?.state !== "running") throw new FleetRefusal("no restart is running");
  const stopped = { ...restart, state: "stopped", reason: "it was canceled" } as const;
  return step("cancel the restart", undefined, { restart: stopped });
}
