/**
 * Findings about hosts that do not respond, or that cannot reach each other. The advice depends on
 * the cluster's state, such as whether it has a quorum.
 */
import { ctlLine } from "#base";
import { inspection, recovery, replacement } from "./place.ts";
import {
  HOST_EFFECTS,
  related,
  type Relations,
  type RelationsOf,
  VOTER_EFFECTS,
} from "./relations.ts";
import { error, type Facts, list, progress, REDUNDANCY, type RunbookRow, warning } from "./row.ts";

const WORK = {
  restart: "the fleet is restarting it",
  election: "it waits for the new leader, while the fleet restarts or changes its voters",
  join: "it is joining the cluster",
  start: "its host is starting the member",
  renew: "its host has lost its data, and the fleet is replacing the member",
};
export type Work = keyof typeof WORK;

/** The facts that determine the advice about an unavailable host. */
export interface AbsentHostFacts {
  /** The planned operation, such as a restart, that explains why the host is unavailable. */
  readonly work?: Work | undefined;
  /** Whether membership changes are impossible, for lack of a quorum or because of a fork. */
  readonly isFrozen?: boolean;
  /** The hosts that are ready to replace a voter. */
  readonly standbys?: readonly string[];
  readonly voterZones?: readonly string[];
}

/** A group of hosts. `zone` is set if the group consists of all hosts of that zone. */
export interface Group {
  readonly hosts: readonly string[];
  readonly zone?: string | undefined;
}

type Outage = Partial<Group> & {
  /** The replicas that respond, if no voter does. */
  readonly replicas?: readonly string[];
};

export interface Absent extends AbsentHostFacts {
  readonly id: string;
  /** Set if the member's agent responds, but has no data or keeps the member stopped. */
  readonly host?: "empty" | "stopped" | undefined;
  readonly note?: string | undefined;
  /** The error of the request to the host, unless that was refused or timed out. */
  readonly cause?: string;
}

function withCause(problem: string, { cause }: Absent): string {
  return cause === undefined ? problem : `${problem} (${cause})`;
}

function groupText({ hosts = [], zone }: Partial<Group>): string {
  return zone === undefined ? list(hosts) : `zone ${zone} (${list(hosts)})`;
}

function planned({ work }: AbsentHostFacts): RunbookRow | undefined {
  const follow = "nothing; follow it with `holdfast ctl fleet plan`";
  return work && progress(WORK[work], "it serves no clients meanwhile", follow);
}

const FROZEN =
  "no member can be replaced or removed until the cluster has a quorum and is not split";

function ifLost(facts: Facts<AbsentHostFacts>, remedy: string): string {
  return `${inspection(facts)}; ${facts.isFrozen === true ? FROZEN : remedy}`;
}

function succession(facts: Facts<Absent>): string {
  const { standbys = [], voterZones = [], place } = facts;
  if (standbys.length > 0) {
    return `if it stays down for --dead-after, the fleet replaces it with ${standbys.join(" or ")}`;
  }
  const hasZones = voterZones.length > 0 && place?.runner !== "pod";
  const where = hasZones ? ` if it is in zone ${voterZones.join(" or ")}` : "";
  return `if it is lost, ${replacement(facts)}${where}`;
}

function withoutMember(
  { host, note }: Absent,
  make: typeof error,
  risk: string,
): RunbookRow | undefined {
  if (host === "empty") {
    const next = "nothing on that host; it rejoins once the cluster has a quorum and is not split";
    return make("its host responds, but has lost its data", risk, next);
  }
  return (
    host && make("its host responds, but does not run the member", risk, note ?? "read its log")
  );
}

function lastResort({ replicas = [] }: Outage): string {
  return replicas.length === 0
    ? "see docs/operating/recovery.md#quorum-loss"
    : `recover from the replicas on ${list(replicas)} (docs/operating/sites.md#two-sites)`;
}

const OUTAGE: Relations = {
  kind: "outage",
  explains: ["absence", ...VOTER_EFFECTS],
  isClusterWide: true,
};
const MEMBER_ABSENT: Relations = { kind: "absence", explains: VOTER_EFFECTS };
/**
 * Which other findings an unreachable replica explains. While the fleet is restarting the replica,
 * it explains why the fleet is blocked (the kind "shortage"). Otherwise it explains none.
 */
const REPLICA_ABSENT: RelationsOf = ({ work }) => ({
  kind: "absence",
  explains: work === "restart" ? ["shortage"] : [],
});

export interface Partition extends Group {
  /**
   * "silence": the hosts do not respond. "inbound": only connections to the hosts fail. "links":
   * any other broken connection between running hosts.
   */
  readonly evidence: "silence" | "links" | "inbound";
  readonly from: Group;
  /** The name of the other side, if it is a single host. The fault could be on either side. */
  readonly peer?: string | undefined;
  /** Whether the partition reduces the cluster's failure tolerance. */
  readonly affectsVoters: boolean;
  /** The errors with which the members' dials have failed, if they report any. */
  readonly errors?: readonly string[];
}

function partition(facts: Facts<Partition>): RunbookRow {
  const { evidence, affectsVoters, errors = [] } = facts;
  const [these, those] = [groupText(facts), groupText(facts.from)];
  const make = affectsVoters ? error : warning;
  const risk = affectsVoters
    ? "the cluster tolerates fewer failures, and clients there may be unable to write"
    : "those hosts may fall behind, and cannot take over from a voter";
  if (evidence === "silence") {
    return make(
      `${these} does not respond: its hosts are down, or the link to it is cut`,
      risk,
      "check that zone's power and network, and run `holdfast health` there; its hosts catch up " +
        "when they return. If it is lost for good, replace them one at a time " +
        `(docs/operating/${facts.place?.isFleet === true ? "fleet" : "cluster"}.md)`,
    );
  }
  const problem =
    evidence === "inbound"
      ? `the peer port of ${these} accepts no connections from ${those}`
      : `there is no connection between ${these} and ${those}, although both sides are running`;
  return make(
    errors.length === 0 ? problem : `${problem} (${errors.join("; ")})`,
    risk,
    "check the network, the firewall and the TLS files between their peer URLs; stop no member " +
      "until they reach each other",
  );
}

export const REACH_STATES = {
  /**
   * Too few voters are available to elect a leader or commit writes. Voters that refuse connections
   * may be stopped or behind a firewall. Start them if you can. See
   * [Quorum loss](docs/operating/recovery.md#quorum-loss).
   *
   * `mayBeCutOff`: the voters that refuse connections could have a quorum behind a firewall.
   * `recovering`: the voters that take no part in Raft. Set only if all voters respond.
   */
  "no-quorum": related(
    OUTAGE,
    (
      facts: Facts<
        Outage & {
          missing: number;
          voters: number;
          mayBeCutOff: boolean;
          emptied?: readonly string[];
          recovering?: readonly string[];
        }
      >,
    ) => {
      const { missing, voters, mayBeCutOff, hosts = [], emptied = [], recovering = [] } = facts;
      const either = ": stopped, or behind a firewall and possibly with a quorum there";
      const problem = [
        `no quorum: ${missing} more of the ${voters} voters must be available`,
        ...(emptied.length > 0 ? [`the data of ${list(emptied)} is lost`] : []),
        ...(hosts.length > 0
          ? [`no response from ${groupText(facts)}${mayBeCutOff ? either : ""}`]
          : []),
      ].join("; ");
      const risk = "nothing can be written through the members that respond";
      if (recovering.length > 0) {
        return error(
          `${problem}; all respond, but some take no part in Raft`,
          risk,
          `follow the findings about ${list(recovering)} with \`holdfast health --watch\``,
        );
      }
      if (emptied.length > 0 && hosts.length === 0) {
        const recover = `recover from a host that has data: ${recovery(facts.place)}`;
        return error(
          problem,
          risk,
          "if a volume is merely unmounted, mount it and restart the host's " +
            `service; otherwise ${recover}`,
        );
      }
      return error(
        problem,
        risk,
        "check the network between the members, and start any that are stopped; " +
          (mayBeCutOff
            ? "run `holdfast health` on their hosts, and only if their data is lost for good, " +
              `${lastResort(facts)}`
            : `if they are lost for good, ${recovery(facts.place)}`),
      );
    },
  ),
  /**
   * The reachable members have no leader. The unreachable members may be stopped, or may still have
   * a quorum on the other side of a network partition. See
   * [Quorum loss](docs/operating/recovery.md#quorum-loss).
   */
  "quorum-unknown": related(OUTAGE, (facts: Facts<Outage & { silent: readonly string[] }>) =>
    error(
      "no member that responds has a leader, and there is no response from " +
        `${groupText({ hosts: facts.silent, ...facts })}`,
      "nothing can be written here; the others may be stopped, or have a quorum among themselves",
      "check the network, run `holdfast health` on those hosts, and start any that are stopped; " +
        `only if they are lost for good, ${lastResort(facts)}`,
    ),
  ),
  /**
   * Running hosts cannot reach each other, or a whole zone does not respond. The parameters `hosts`
   * and `from` list the two sides.
   */
  partition: related(
    ({ affectsVoters }) => ({
      kind: "partition",
      explains: affectsVoters
        ? ["outage", "absence", ...VOTER_EFFECTS]
        : ["absence", "shortage", ...HOST_EFFECTS],
    }),
    partition,
  ),
  /**
   * A member was added to the cluster, or the Helm chart expects a pod, but it has never joined.
   */
  "never-started": related(
    ({ isPod }) => (isPod ? { kind: "absence" } : MEMBER_ABSENT),
    (
      facts:
        | Facts<Absent & { peerUrls: readonly string[]; isLearner: boolean }>
        | Facts<{ isPod: true }>,
    ) => {
      if ("isPod" in facts) {
        return warning(
          "the chart expects this pod, but it has not joined the fleet",
          "the cluster has fewer members than the chart's replicas value",
          `unless you have just scaled, ${inspection(facts)}; to do without it, lower replicas ` +
            "in the chart's values",
        );
      }
      const urls = list(facts.peerUrls);
      const remove = ctlLine("member remove", [facts.id]);
      const [first, otherwise] =
        facts.place?.isFleet === true
          ? [
              `read the log of the agent at ${urls}`,
              "; the fleet removes a member that does not start",
            ]
          : [`start it at ${urls}`, ` or, if it was added by mistake, run \`${remove}\``];
      return (
        planned(facts) ??
        error(
          withCause(
            "it was added but has never joined: it has not started, or cannot reach the others",
            facts,
          ),
          facts.isLearner ? "this learner cannot be promoted" : REDUNDANCY,
          facts.isFrozen === true ? `${first}; ${FROZEN}` : first + otherwise,
        )
      );
    },
  ),
  /**
   * A member responds neither to `holdfast health` nor to its peers. If the agent on its host
   * responds, the parameter `host` is `empty` or `stopped`.
   *
   * `isSeenByMembers` is false if only the client that checks health has tried to reach the member.
   */
  unreachable: related(MEMBER_ABSENT, (facts: Facts<Absent & { isSeenByMembers: boolean }>) => {
    if (!facts.isSeenByMembers) {
      return error(
        "it cannot be reached from here, and no other member reports whether it is running",
        `if it is down, ${REDUNDANCY}`,
        `run \`holdfast health\` on its host, and ${inspection(facts)}`,
      );
    }
    return (
      planned(facts) ??
      withoutMember(facts, error, REDUNDANCY) ??
      error(withCause("it does not respond", facts), REDUNDANCY, ifLost(facts, succession(facts)))
    );
  }),
  /**
   * A read replica does not respond. Replicas do not vote, so the cluster tolerates as many
   * failures as before. See [Sites](docs/operating/sites.md).
   */
  "replica-unreachable": related(REPLICA_ABSENT, (facts: Facts<Absent>) => {
    const { name, id, place } = facts;
    const remove = place?.isFleet ? ctlLine("fleet drain", [name]) : ctlLine("member remove", [id]);
    const risk = "its clients need another endpoint, and its data becomes stale";
    return (
      planned(facts) ??
      withoutMember(facts, warning, risk) ??
      warning(
        withCause("this replica does not respond", facts),
        risk,
        ifLost(facts, `if it is lost, run \`${remove}\``),
      )
    );
  }),
  /**
   * A standby no longer responds. If the parameter `wasVoter` is set, the host is a former voter
   * that was replaced and is still down.
   */
  "standby-missing": related(
    { kind: "absence", explains: ["shortage"] },
    (facts: Facts<AbsentHostFacts & { cause: string; wasVoter?: boolean | undefined }>) =>
      planned(facts) ??
      warning(
        facts.wasVoter === true
          ? `this host was removed as a voter, and still does not respond: ${facts.cause}`
          : `this standby does not respond: ${facts.cause}`,
        facts.standbys?.length === 0
          ? "no standby is left to take the place of a voter that fails"
          : "it cannot take the place of a voter that fails",
        ifLost(
          facts,
          "if it is gone for good, start another host, or run " +
            `\`${ctlLine("fleet drain", [facts.name])}\` to do without it`,
        ),
      ),
  ),
  /** A member responds, but is not in contact with a leader. */
  isolated: related(
    { kind: "isolation", explains: ["lag", "forwarding", "redundancy", "shortage"] },
    (facts: Facts<Pick<AbsentHostFacts, "work">>) =>
      planned(facts) ??
      error(
        "it has no leader",
        "its clients cannot write",
        "check the network between the peer URLs, and that a majority is running",
      ),
  ),
};
