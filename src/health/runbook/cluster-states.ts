/** Problems that only a comparison of all members reveals. */
import { ctlLine } from "#base";
import { flagsAt } from "./place.ts";
import { related, TWO_TIMELINES, VOTER_EFFECTS } from "./relations.ts";
import { error, type Facts, list, progress, REDUNDANCY, warning, withCommands } from "./row.ts";

const SEE_MEMBERS = "see the findings about the voters that cannot be reached or have no leader";

export const CLUSTER_STATES = {
  /** The cluster has no leader. An election may be in progress. */
  "no-leader": related(
    { kind: "outage", explains: ["isolation", "lag", "forwarding"], isClusterWide: true },
    (_: Facts) =>
      warning(
        "no leader responds; an election may be in progress",
        "nothing can be written",
        "follow the election with `holdfast health --watch`",
      ),
  ),
  /** A voter or a connection between voters is down, and one more failure can stop all writes. */
  "no-fault-tolerance": related({ kind: "redundancy" }, (_: Facts) =>
    warning(
      "the cluster cannot tolerate another voter failure",
      "the next failure stops all writes",
      SEE_MEMBERS,
    ),
  ),
  /**
   * In a cluster without agents, a learner is running but has not been promoted. Promoting it would
   * let the cluster survive one more failure.
   */
  "learner-not-promoted": ({ id }: Facts<{ id: string }>) => {
    const command = ctlLine("member promote", [id]);
    const action =
      `once it has caught up, run \`${command}\`; if it should not vote, restart ` +
      "it with --replica";
    return withCommands(warning("it is still a learner", REDUNDANCY, action), command);
  },
  /**
   * One zone has so many of the voters that losing it would stop all writes. See
   * [Sites](docs/operating/sites.md).
   *
   * `voterZone` is a zone that could host all voters. It is set only in a fleet with two voter
   * zones.
   */
  "zone-holds-quorum": (
    facts: Facts<{ zones: readonly string[]; voterZone?: string | undefined; isMoving?: boolean }>,
  ) => {
    const zones = facts.zones.join(", or of zone ");
    const problem = `there is no quorum without the voters of zone ${zones}`;
    const risk = "the loss of that zone stops all writes";
    if (facts.isMoving === true) {
      const follow = "follow it with `holdfast ctl fleet plan`";
      return progress(`the fleet is moving its voters, and ${problem}`, risk, follow);
    }
    if (facts.voterZone === undefined) {
      const spread =
        "spread the voters over three or more zones, with fewer than half of them in each";
      return warning(problem, risk, `${spread} (docs/operating/sites.md)`);
    }
    const command = ctlLine("fleet voter-zones", [facts.voterZone]);
    const action =
      `with two sites, keep all voters in one site: run \`${command}\` ` +
      "(docs/operating/sites.md#two-sites)";
    return withCommands(warning(problem, risk, action), command);
  },
  /** Some voters are down. Until they return, losing one zone would stop all writes. */
  "no-zone-tolerance": related(
    { kind: "redundancy" },
    ({ zones }: Facts<{ zones: readonly string[] }>) =>
      warning(
        `while voters are missing, the quorum depends on zone ${zones.join(" and on zone ")}`,
        "the loss of that zone stops all writes",
        SEE_MEMBERS,
      ),
  ),
  /**
   * Only some of the voters have a `--zone`, or a host has no `--zone` in a fleet that uses voter
   * zones.
   */
  "zone-missing": ({
    members,
    place,
    hasVoterZones,
  }: Facts<{ members: readonly string[]; hasVoterZones?: true }>) =>
    warning(
      `${hasVoterZones ? "only some zones may vote" : "some voters have a zone"}, but no zone ` +
        `is known for ${list(members)}`,
      hasVoterZones
        ? "a host without a zone runs a replica, and never replaces a voter"
        : "it is not known whether the cluster survives the loss of a zone",
      `restart them with --zone${flagsAt(place)}`,
    ),
  /**
   * A member or standby is running, but `holdfast health` cannot connect to it with the TLS options
   * that you gave. See [TLS](docs/operating/tls.md).
   */
  "tls-rejected": related({ kind: "handshake" }, ({ remedy }: Facts<{ remedy: string }>) =>
    warning(
      "it is running, but the TLS handshake fails",
      "clients with these TLS options cannot use it",
      remedy,
    ),
  ),
  /** A different cluster responds at a member's address. */
  "address-taken": related(
    { kind: "intruder", explains: VOTER_EFFECTS },
    ({ foreignMember }: Facts<{ foreignMember: string }>) =>
      error(
        `${foreignMember} responds at its address`,
        "clients of that address reach another cluster",
        "stop the process that does not belong there; if it should be this member, correct its " +
          "--initial-cluster-token and --initial-cluster, and move its data directory aside",
      ),
  ),
  /** The endpoints given to `holdfast health` belong to more than one cluster. */
  "different-clusters": related(
    ({ isOneFleet }) => ({
      ...(isOneFleet === true && TWO_TIMELINES),
      kind: "other-cluster",
      isSplit: true,
    }),
    ({ clusters, isOneFleet }: Facts<{ clusters: readonly string[]; isOneFleet?: true }>) =>
      error(
        `the endpoints belong to ${clusters.length} different clusters: ${clusters.join("; ")}`,
        "what a client writes through one endpoint is missing at another",
        isOneFleet
          ? "they share a host but do not reach each other, as after `holdfast disaster` during " +
              "a network partition; send all clients to one side, move no data, and repair the " +
              "network: `holdfast health` then compares their writes " +
              "(docs/operating/recovery.md#split-brain)"
          : "correct the endpoints; if they should be one cluster, choose the one to keep, stop " +
              "the other hosts, move their data directories aside and let them join it",
      ),
  ),
  /**
   * A member has a leader, but reads from it fail. While a new member of a fleet catches up, this
   * finding is shown as progress.
   */
  "check-failed": related(
    ({ isStalledVoter }) => ({
      kind: "lag",
      explains: isStalledVoter ? ["lag", "forwarding", "redundancy", "shortage"] : ["forwarding"],
    }),
    ({ detail, isJoining }: Facts<{ detail: string; isJoining?: true; isStalledVoter?: true }>) =>
      isJoining
        ? progress(
            detail,
            "it serves no clients meanwhile",
            "nothing; follow it with `holdfast ctl fleet plan`",
          )
        : warning(detail, "it may not serve clients", "read its log"),
  ),
};
