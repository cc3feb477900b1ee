/** Applies the steps that the shipped `dataStep` and `decideHost` choose to a host of the model. */
import { permitWithoutData } from "#lineage";
import {
  assertAllowed,
  type DataStep,
  dataStep,
  hasAgent,
  isLeader,
  nextSeatStep,
  succeeds,
  withoutForks,
} from "#recovery";
import { decideHost, type HostDecision } from "../../../../src/cluster/fleet/host/decide.ts";
import type { HostReport } from "../../../../src/cluster/fleet/report.ts";
import { isOneCluster, newCluster } from "./log.ts";
import { checkLeaving, checkStop, removedBy } from "./promises.ts";
import { isRunning, quorumOf, type Sight, sightOf } from "./raft.ts";
import { hostReport, hostReports, otherHosts, responds } from "./reports.ts";
import { checkGivingWay } from "./rules.ts";
import {
  changed,
  emptied,
  hasData,
  type Holder,
  type Host,
  type Move,
  replaced,
  started,
} from "./world.ts";

type Reports = readonly [HostReport, ...HostReport[]];

type HostStep = DataStep | HostDecision;

function shippedStep({ hasAgent: isAgent, bootstrapVote, data }: Host, reports: Reports): HostStep {
  const [self, ...others] = reports;
  const step = dataStep(isAgent ? reports : withSeat(reports));
  assertAllowed(step, reports);
  if (step.kind !== "run") return step;
  // The model stops a member that is replaced. Without an agent, the real one is only fenced.
  if (!isAgent) return data?.state === "stopped" ? { kind: "resume" } : step;
  const side = withoutForks(self, others).filter(hasAgent);
  const plain = others.filter((other) => !hasAgent(other));
  return decideHost(self, side, bootstrapVote, [], [], plain);
}

/** The reports once a leader has added the learner that `nextSeatStep` asks for, if any. */
function withSeat([self, ...others]: Reports): Reports {
  const { peerUrls } = self;
  const seat = { id: "5ea7", name: "", peerUrls, clientUrls: [], isLearner: true };
  const seated = (other: HostReport): HostReport =>
    other.member && nextSeatStep([other, self])
      ? { ...other, member: { ...other.member, members: [...other.member.members, seat] } }
      : other;
  return [self, ...others.map(seated)];
}

function stepOf(host: Host, [self, ...others]: Reports): HostStep {
  if (host.hasGate) return shippedStep(host, [self, ...others]);
  // Without the gate, a host gives way to any successor with a leader, knows no fence, and moves
  // data aside at once.
  const known = others.filter((other) => isLeader(other) || !succeeds(other, self.cluster));
  const step =
    known.some((other) => succeeds(other, self.cluster)) && self.hasData
      ? ({ kind: "set-replaced" } as const)
      : shippedStep(host, [self, ...known]);
  const leave = { kind: "leave", permit: permitWithoutData(), successor: undefined } as const;
  if (step.kind === "stop-removed" || self.isRemoved) return { ...leave, reason: "removed" };
  if (step.kind === "fence") return { kind: "none" };
  return step.kind === "set-replaced" ? { ...leave, reason: "disaster" } : step;
}

function withoutLineage(report: HostReport): HostReport {
  return report.lineage ? { ...report, lineage: undefined, omitsLineage: true } : report;
}

export function hostMoves(sight: Sight, host: Host, given?: Reports): Move[] {
  if (!host.hasAgent && (!host.hasGate || !responds(host))) return [];
  const step = stepOf(host, given ?? hostReports(sight, host));
  if (step.kind === "inspect") return hostMoves(sight, host);
  return hasData(host)
    ? withData(sight, host, step, given === undefined)
    : whileEmpty(sight, host, step);
}

/** The agent's first step after a crash, when it has not read its lineage yet. */
export function restartMoves({ hosts }: Sight, host: Holder): Move[] {
  if (host.data.state === "wal-only") return [];
  const stopped = changed(host, { state: "stopped" });
  const sight = sightOf(replaced(hosts, [stopped]));
  const [self, ...others] = hostReports(sight, stopped);
  const [move = { text: `${host.name} waits`, hosts: [stopped] }] = hostMoves(sight, stopped, [
    withoutLineage(self),
    ...others,
  ]);
  return [{ ...move, text: `after a crash, ${move.text}` }];
}

/** The agent's steps if its reports of the others are one entry old, or omit the lineage. */
export function staleMoves(sight: Sight, host: Holder): Move[] {
  const earlier = (other: Host): HostReport => {
    if (!hasData(other)) return hostReport(sight, other);
    const { log, id, upgradedAt } = other.data;
    const wasMember = log !== upgradedAt && log.parent?.seats.some((seat) => seat.id === id);
    return hostReport(sight, wasMember ? changed(other, { log: log.parent! }) : other);
  };
  // An agent asks for no lineage from a fellow member that had the same leader at the last poll.
  const brief = (other: Host): HostReport => {
    const { log, id } = host.data;
    const isFellow = log.seats.some((seat) => seat.host === other.name && seat.id !== id);
    const report = hostReport(sight, other);
    return isFellow || !isRunning(other) ? withoutLineage(report) : report;
  };
  return Object.entries({ "old reports": earlier, "reports without lineages": brief }).flatMap(
    ([what, report]) =>
      hostMoves(sight, host, [hostReport(sight, host), ...otherHosts(sight, host).map(report)]).map(
        (move) => ({ ...move, text: `on ${what}, ${move.text}` }),
      ),
  );
}

/** `isCurrent`: the step is based on reports that are up to date. */
function withData(sight: Sight, host: Holder, step: HostStep, isCurrent: boolean): Move[] {
  const move = (text: string, next: Host, loss?: string): Move[] => [
    { text: `${host.name} ${text}`, hosts: [next], breach: loss ?? checkStop(sight, host, next) },
  ];
  switch (step.kind) {
    case "resume":
      return move("starts its member", changed(host, { state: "running" }));
    case "suspend":
      return move("stops as a copy", changed(host, { state: "stopped" }));
    case "stop-removed":
      return move("stops as removed", removedBy(host, successorsOf(sight, host, "removed")));
    case "set-replaced": {
      const state = host.data.state === "removed" ? "removed" : "stopped";
      const text = step.by === undefined ? "is no longer replaced" : "stops as replaced";
      const side = step.by && quorumOf(sight, host);
      const isInformed = side && isCurrent && host.data.log === side[0].data.log;
      const breach = isInformed ? checkGivingWay(sight, side) : undefined;
      const isReleased = host.data.isReleased === true;
      return move(text, changed(host, { state, isReleased, replacedBy: step.by }), breach);
    }
    case "leave": {
      const loss = checkLeaving(host, successorsOf(sight, host, step.reason), step.reason);
      return move(`moves its data aside (${step.reason})`, emptied(host), loss);
    }
    case "run":
    case "none":
    case "fence":
    case "wait":
      return [];
    default:
      throw new Error(`a host with data is told to ${step.kind}`);
  }
}

/** The members of the side that `host` gives way to. */
function successorsOf(sight: Sight, host: Holder, reason: string): Holder[] {
  const { id, log, replacedBy } = host.data;
  return sight.hosts.filter(isRunning).filter((other) => {
    const theirs = other.data.log;
    if (other === host) return false;
    if (reason === "removed")
      return isOneCluster(log, theirs) && theirs.seats.every((seat) => seat.id !== id);
    if (quorumOf(sight, other) === undefined) return false;
    if (reason === "wal") return true;
    if (reason === "copy") return isOneCluster(log, theirs);
    return replacedBy === undefined
      ? !isOneCluster(log, theirs)
      : replacedBy.id === theirs.cluster.id;
  });
}

/** A standby has nothing to lose, so it is only an empty host that any leader may add. */
function whileEmpty(sight: Sight, host: Host, step: HostStep): Move[] {
  const { name, ticket } = host;
  if (step.kind === "bootstrap-vote") {
    const text = `${name} casts its bootstrap vote for ${step.bootstrapVote?.name ?? "nobody"}`;
    return [{ text, hosts: [{ ...host, bootstrapVote: step.bootstrapVote, ticket: ticket + 1 }] }];
  }
  if (step.kind !== "bootstrap") return [];
  const id = `b${name}${ticket}`;
  const log = newCluster(id, id, [{ id, host: name, isLearner: false }]);
  const breach = sight.hosts.some(hasData) ? "a cluster is created beside data" : undefined;
  return [{ text: `${name} creates a cluster`, hosts: [started(host, log, id)], breach }];
}
