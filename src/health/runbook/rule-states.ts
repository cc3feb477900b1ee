/** Something waits because of a rule of Holdfast's own: for leader priorities, or of the fleet. */
import { ctlLine, shellLine } from "#base";
import { replacement } from "./place.ts";
import { type Kind, related, VOTER_EFFECTS } from "./relations.ts";
import { error, type Facts, list, progress, REDUNDANCY, warning, withCommands } from "./row.ts";

const RELEASE = "holdfast ctl member priority --release";
const FLEET_RESTART = "holdfast ctl fleet restart";
const PRIORITY_RISK = "a member with a lower priority leads";
const PREFERRED = "it has a higher leader priority than the leader";
const REACH_LEADER = "one of whose endpoints must reach the leader";

function moveLeader(leaderUrls: string, id: string): string {
  return `ETCDCTL_ENDPOINTS=${shellLine(leaderUrls)} ${ctlLine("move-leader", [id])}`;
}

/** The rules of the fleet that wait because of something that has a finding of its own. */
const RULE_KINDS = new Map<unknown, Kind>([
  ["no-link", "link"],
  ["dead-after", "redundancy"],
  ["quorum", "redundancy"],
  ["repair", "redundancy"],
  ["restarting", "shortage"],
  ["no-standby", "shortage"],
]);

export const RULE_STATES = {
  "leader-held": ({ name }: Facts) =>
    withCommands(
      warning(
        `move-leader holds ${name} as the leader, although another member has a higher priority`,
        PRIORITY_RISK,
        `to let priorities apply again, run \`${RELEASE}\``,
      ),
      RELEASE,
    ),
  /** `url` has the client URLs of the leader, which move-leader needs among its endpoints. */
  /** `successor` is the ID of a healthy Holdfast follower, if there is one. */
  "leader-cannot-repair": related(
    { explains: VOTER_EFFECTS },
    (facts: Facts<{ id: string; leader: string; url: string; successor: string | undefined }>) => {
      const { leader, url, successor } = facts;
      const move = moveLeader(url, successor ?? "");
      const finding = error(
        `its data is lost or corrupt, and the leader ${leader} runs etcd, which repairs no member`,
        REDUNDANCY,
        successor === undefined ? replacement(facts) : `run \`${move}\`, ${REACH_LEADER}`,
      );
      return successor === undefined ? finding : withCommands(finding, move);
    },
  ),
  "leader-ignores-priorities": (facts: Facts<{ preferred: string; url: string }>) => {
    const { name, preferred, url } = facts;
    const move = moveLeader(url, preferred);
    return withCommands(
      warning(
        `${name} leads and ignores priorities, because it runs etcd`,
        PRIORITY_RISK,
        `upgrade it, or run \`${move}\`, ${REACH_LEADER}`,
      ),
      move,
    );
  },
  "preferred-leader-backoff": ({ cause, seconds }: Facts<{ cause: string; seconds: number }>) =>
    withCommands(
      warning(
        `${PREFERRED}, but waits another ${seconds} s because ${cause}`,
        PRIORITY_RISK,
        `wait, or end the wait with \`${RELEASE}\``,
      ),
      RELEASE,
    ),
  "preferred-leader-disconnected": related(
    { kind: "link" },
    ({ peers }: Facts<{ peers: readonly string[] }>) =>
      warning(
        `${PREFERRED}, but has no connection to ${list(peers)}, which would be left without a leader`,
        PRIORITY_RISK,
        "check the network and the firewall between their peer URLs; leadership then moves by itself",
      ),
  ),
  "preferred-leader-waiting": related({ kind: "lag" }, ({ cause }: Facts<{ cause: string }>) =>
    progress(
      `${PREFERRED}, but waits because ${cause}`,
      PRIORITY_RISK,
      "nothing; leadership moves by itself when that has ended",
    ),
  ),
  "fleet-blocked": related(
    ({ rule }) => ({ kind: RULE_KINDS.get(rule) ?? "fault" }),
    ({ rule, text }: Facts<{ rule: string; text: string }>) =>
      (rule === "restarting" || rule === "repair" ? progress : warning)(
        `the fleet waits (rule ${rule}): ${text}`,
        rule === "no-standby"
          ? "it has fewer working voters than its size"
          : rule === "no-link"
            ? "the fleet cannot use these hosts to replace a voter"
            : "until then it replaces and restarts no host",
        rule === "no-standby"
          ? "start more hosts, or lower the size with `holdfast ctl fleet resize`"
          : rule === "no-link"
            ? "open the peer port between these hosts"
            : "do what the rule asks, if anything, and follow the fleet with `holdfast ctl fleet plan`",
      ),
  ),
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
  "fleet-host-conflict": related({ kind: "other-cluster" }, ({ text }: Facts<{ text: string }>) =>
    warning(text, "the fleet cannot use one of these hosts", "see `holdfast ctl fleet status`"),
  ),
};
