/** Findings for changes that are delayed by leader priorities or by the fleet's planner. */
import { ctlLine, shellLine } from "#base";
import { replacement } from "./place.ts";
import { type Kind, related, VOTER_EFFECTS } from "./relations.ts";
import { error, type Facts, list, progress, REDUNDANCY, warning, withCommands } from "./row.ts";

const RELEASE = "holdfast ctl member priority --release";
const FLEET_RESTART = "holdfast ctl fleet restart";
const PRIORITY_RISK = "a member with a lower priority leads";
const PREFERRED = "it has a higher leader priority than the leader";
const REACH_LEADER = "which needs the leader among its endpoints";

function moveLeader(leaderUrls: string, id: string): string {
  return `ETCDCTL_ENDPOINTS=${shellLine(leaderUrls)} ${ctlLine("move-leader", [id])}`;
}

/**
 * The fleet's planner reports the rule that blocks its next change. This maps each rule that is
 * usually a symptom of another problem to a finding kind, so that it is shown under that cause.
 */
const RULE_KINDS = new Map<unknown, Kind>([
  ["no-link", "link"],
  ["dead-after", "redundancy"],
  ["quorum", "redundancy"],
  ["repair", "redundancy"],
  ["restarting", "shortage"],
  ["no-standby", "shortage"],
]);

export const RULE_STATES = {
  /**
   * The leader was chosen with `move-leader`, which keeps a member with a higher leader priority
   * from taking over.
   */
  "leader-held": ({ name }: Facts) =>
    withCommands(
      warning(
        `move-leader holds ${name} as the leader, although another member has a higher priority`,
        PRIORITY_RISK,
        `to let priorities apply again, run \`${RELEASE}\``,
      ),
      RELEASE,
    ),
  /**
   * A member has lost its data or has a corrupt store, and cannot be repaired because the leader
   * runs etcd.
   *
   * `successor` is the ID of a healthy Holdfast follower, if there is one. `url` has the leader's
   * client URLs, which move-leader needs among its endpoints.
   */
  "leader-cannot-repair": related(
    { explains: VOTER_EFFECTS },
    (facts: Facts<{ id: string; leader: string; url: string; successor: string | undefined }>) => {
      const { leader, url, successor } = facts;
      const move = moveLeader(url, successor ?? "");
      const finding = error(
        `its data is lost or corrupt, and the leader ${leader} appears to run etcd, ` +
          "which cannot repair members",
        REDUNDANCY,
        successor === undefined ? replacement(facts) : `run \`${move}\`, ${REACH_LEADER}`,
      );
      return successor === undefined ? finding : withCommands(finding, move);
    },
  ),
  /** Leader priorities have no effect, because the leader runs etcd. */
  "leader-ignores-priorities": (facts: Facts<{ preferred: string; url: string }>) => {
    const { name, preferred, url } = facts;
    const move = moveLeader(url, preferred);
    return withCommands(
      warning(
        `${name} leads and ignores priorities: it reports none, like etcd`,
        PRIORITY_RISK,
        `upgrade it, or run \`${move}\`, ${REACH_LEADER}`,
      ),
      move,
    );
  },
  /**
   * A member has a higher priority than the leader, but must wait before it takes over, because it
   * recently failed or resigned as leader.
   */
  "preferred-leader-backoff": ({ cause, seconds }: Facts<{ cause: string; seconds: number }>) =>
    withCommands(
      warning(
        `${PREFERRED}, but waits another ${seconds} s because ${cause}`,
        PRIORITY_RISK,
        `wait, or end the wait with \`${RELEASE}\``,
      ),
      RELEASE,
    ),
  /**
   * A member has a higher priority than the leader, but does not take over because it cannot reach
   * a member that the current leader can reach.
   */
  "preferred-leader-disconnected": related(
    { kind: "link" },
    ({ peers }: Facts<{ peers: readonly string[] }>) =>
      warning(
        `${PREFERRED}, but has no connection to ${list(peers)}, which would be ` +
          "left without a leader",
        PRIORITY_RISK,
        "check the network and the firewall between their peer URLs; leadership " +
          "then moves by itself",
      ),
  ),
  /**
   * A member has a higher priority than the leader, but has not taken over yet. It is catching up,
   * has only just become healthy, or is held back by the fleet.
   */
  "preferred-leader-waiting": related({ kind: "lag" }, ({ cause }: Facts<{ cause: string }>) =>
    progress(
      `${PREFERRED}, but waits because ${cause}`,
      PRIORITY_RISK,
      "nothing; leadership moves automatically afterward",
    ),
  ),
  /**
   * The fleet cannot make its next change, for example because no standby is available. See
   * [Fleet](docs/operating/fleet.md).
   */
  "fleet-blocked": related(
    ({ rule }) => ({ kind: RULE_KINDS.get(rule) ?? "fault" }),
    ({ rule, text }: Facts<{ rule: string; text: string }>) =>
      (rule === "restarting" || rule === "repair" ? progress : warning)(
        `the fleet waits (rule ${rule}): ${text}`,
        rule === "no-standby"
          ? "it has fewer working voters than its size"
          : rule === "no-link"
            ? "the fleet cannot use these hosts to replace a voter"
            : "until then the fleet does not replace or restart any host",
        rule === "no-standby"
          ? "start more hosts, or lower the size with `holdfast ctl fleet resize`"
          : rule === "no-link"
            ? "open the peer port between these hosts"
            : "take the step that this message gives, if any, and follow the fleet with " +
              "`holdfast ctl fleet plan`",
      ),
  ),
  /**
   * `holdfast ctl fleet restart` stopped early. The finding clears when the remaining hosts have
   * restarted.
   */
  "fleet-restart-stopped": (
    facts: Facts<{ reason: string; hosts: readonly string[]; isReady: boolean }>,
  ) =>
    withCommands(
      warning(
        `the fleet's restart has stopped before ${list(facts.hosts)}: ${facts.reason}`,
        "the hosts may run different versions",
        facts.isReady
          ? `all hosts are ready now; run \`${FLEET_RESTART}\` to restart the rest`
          : `start, repair or replace that host, then run \`${FLEET_RESTART}\` again`,
      ),
      FLEET_RESTART,
    ),
  /**
   * Two hosts have the same host ID, or a host belongs to a different cluster. See
   * [Fleet](docs/operating/fleet.md).
   */
  "fleet-host-conflict": related({ kind: "other-cluster" }, ({ text }: Facts<{ text: string }>) =>
    warning(text, "the fleet cannot use one of these hosts", "see `holdfast ctl fleet status`"),
  ),
};
