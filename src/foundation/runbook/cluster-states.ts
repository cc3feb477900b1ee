/** Problems that only a comparison of all members reveals. */
import { error, type Facts, IN_A_FLEET, list, REDUNDANCY, warning } from "./row.ts";

export const CLUSTER_STATES = {
  "no-quorum": ({ missing, voters }: Facts<{ missing: number; voters: number }>) =>
    error(
      `no quorum: ${missing} more of the ${voters} voters must take part`,
      "nothing can be written",
      "check the network between the members, and start any that are stopped; if they are lost " +
        "for good, see `holdfast disaster --help`",
    ),
  "no-leader": (_: Facts) =>
    warning(
      "no leader responds; an election may be in progress",
      "nothing can be written",
      "`holdfast health --watch`",
    ),
  "no-fault-tolerance": (_: Facts) =>
    warning(
      "no further voter may fail",
      "the next failure stops all writes",
      "a voter cannot be reached or has no leader: check the network and its process; if it is " +
        `lost, ${IN_A_FLEET}, and otherwise run \`holdfast ctl member replace\` for it`,
    ),
  "zone-holds-quorum": ({ zones }: Facts<{ zones: readonly string[] }>) =>
    warning(
      `there is no quorum without the voters of zone ${zones.join(", or of zone ")}`,
      "the loss of that zone stops all writes",
      "spread the voters over three or more zones, with fewer than half of them in each " +
        "(docs/operating/sites.md)",
    ),
  "no-zone-tolerance": ({ zones }: Facts<{ zones: readonly string[] }>) =>
    warning(
      `while voters are missing, the quorum depends on zone ${zones.join(" and on zone ")}`,
      "the loss of that zone stops all writes",
      "some voters cannot be reached or have no leader: check the network and their processes; " +
        `if one is lost, ${IN_A_FLEET}, and otherwise run \`holdfast ctl member replace\` for it`,
    ),
  "zone-missing": ({ members }: Facts<{ members: readonly string[] }>) =>
    warning(
      `some voters have a zone, but none is known of ${list(members)}`,
      "it is not known whether the cluster survives the loss of a zone",
      "restart them with --zone, on Holdfast 0.3.0 or later",
    ),
  "never-started": ({
    peerUrls,
    isLearner,
  }: Facts<{ peerUrls: readonly string[]; isLearner: boolean }>) =>
    error(
      "it was added but has never started",
      isLearner ? "this learner cannot be promoted" : REDUNDANCY,
      `start it at ${list(peerUrls)}`,
    ),
  unreachable: ({ id }: Facts<{ id: string }>) =>
    error(
      "it does not respond",
      REDUNDANCY,
      `check its process and the network; if it is lost, ${IN_A_FLEET}, and ` +
        `otherwise run \`holdfast ctl member replace ${id}\``,
    ),
  "tls-rejected": ({ remedy }: Facts<{ remedy: string }>) =>
    warning("it is running, but the TLS handshake fails", "its health is unknown", remedy),
  "address-taken": ({ foreignMember }: Facts<{ foreignMember: string }>) =>
    error(
      `${foreignMember} responds at its address`,
      "clients of that address reach another cluster",
      "stop the process that does not belong there; if it should be this member, correct its " +
        "--initial-cluster-token and --initial-cluster, and move its data directory aside",
    ),
  "different-clusters": ({ clusters }: Facts<{ clusters: readonly string[] }>) =>
    error(
      `the endpoints belong to ${clusters.length} different clusters: ${clusters.join("; ")}`,
      "what a client writes through one endpoint is missing at another",
      "correct the endpoints; if they should be one cluster, choose the one to keep, stop the " +
        "other hosts, move their data directories aside and let them join it",
    ),
  isolated: (_: Facts) =>
    error(
      "it has no leader",
      "its clients cannot write",
      "check the network between the peer URLs, and that a majority is running",
    ),
  "check-failed": ({ detail }: Facts<{ detail: string }>) =>
    warning(detail, "it may not serve clients", "read its log"),
};
