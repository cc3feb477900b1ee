/** The cluster and member commands, for the v3 and v2 APIs. */
import type { CtlCommandEntry } from "./command.ts";

const member = () => import("./commands/member.ts");
const endpoint = () => import("./commands/endpoint.ts");
const fleet = () => import("./fleet/commands.ts");
const alarm = () => import("./commands/alarm.ts");
const downgrade = () => import("./commands/downgrade.ts");
const quota = () => import("./quota/commands.ts");
const memberV2 = () => import("./v2/member.ts");

/** The `health` command, also available as `holdfast health`. The v2 and v3 APIs share it. */
const HEALTH: CtlCommandEntry = {
  group: "Cluster",
  name: "health",
  summary: "Shows all members at a glance, and what is wrong",
  load: async () => (await import("./health/command.ts")).health,
};

/** Commands of the v3 API. */
export const CLUSTER_COMMANDS: readonly CtlCommandEntry[] = [
  HEALTH,
  {
    group: "Cluster",
    name: "member list",
    summary: "Lists the members",
    load: async () => (await member()).memberList,
  },
  {
    group: "Cluster",
    name: "member add",
    summary: "Adds a member",
    load: async () => (await member()).memberAdd,
  },
  {
    group: "Cluster",
    name: "member remove",
    summary: "Removes a member",
    load: async () => (await member()).memberRemove,
  },
  {
    group: "Cluster",
    name: "member update",
    summary: "Changes a member's peer URLs",
    load: async () => (await member()).memberUpdate,
  },
  {
    group: "Cluster",
    name: "member promote",
    summary: "Promotes a learner to a voting member",
    load: async () => (await member()).memberPromote,
  },
  {
    group: "Cluster",
    name: "member priority",
    summary: "Shows or changes the members' leader priorities",
    load: async () => (await import("./priority/command.ts")).memberPriority,
  },
  {
    group: "Cluster",
    name: "member replace",
    summary: "Replaces a failed member with a new one",
    load: async () => (await import("./commands/member-replace.ts")).memberReplace,
  },
  {
    group: "Cluster",
    name: "fleet status",
    summary: "Shows the hosts of a fleet and how many failures it tolerates",
    load: async () => (await fleet()).status,
  },
  {
    group: "Cluster",
    name: "fleet plan",
    summary: "Shows the fleet's next step, or the rule that blocks it",
    load: async () => (await fleet()).plan,
  },
  {
    group: "Cluster",
    name: "fleet resize",
    summary: "Sets the number of voters",
    load: async () => (await fleet()).resize,
  },
  {
    group: "Cluster",
    name: "fleet voter-zones",
    summary: "Moves the votes to other zones; all other hosts run replicas",
    load: async () => (await fleet()).voterZones,
  },
  {
    group: "Cluster",
    name: "fleet drain",
    summary: "Moves the member off a host",
    load: async () => (await fleet()).drain,
  },
  {
    group: "Cluster",
    name: "fleet restart",
    summary: "Restarts all hosts into the installed version, one at a time",
    load: async () => (await fleet()).restart,
  },
  {
    group: "Cluster",
    name: "rolling-restart",
    summary: "Restarts or upgrades all members, one at a time",
    load: async () => (await import("./commands/rolling-restart.ts")).rollingRestart,
  },
  {
    group: "Cluster",
    name: "top",
    summary: "Shows the live load by member, client or prefix",
    load: async () => (await import("./top/command.ts")).top,
  },
  {
    group: "Cluster",
    name: "repair log",
    summary: "Shows the members' integrity and repair events",
    load: async () => (await import("./commands/repair-log.ts")).repairEvents,
  },
  {
    group: "Cluster",
    name: "endpoint health",
    summary: "Checks the health of each endpoint",
    load: async () => (await endpoint()).endpointHealth,
  },
  {
    group: "Cluster",
    name: "endpoint status",
    summary: "Shows version, size, role and Raft indexes of each endpoint",
    load: async () => (await endpoint()).endpointStatus,
  },
  {
    group: "Cluster",
    name: "endpoint hashkv",
    summary: "Shows a hash of each endpoint's data",
    load: async () => (await endpoint()).endpointHashKv,
  },
  {
    group: "Cluster",
    name: "alarm list",
    summary: "Lists the alarms",
    load: async () => (await alarm()).alarmList,
  },
  {
    group: "Cluster",
    name: "alarm disarm",
    summary: "Clears the alarms",
    load: async () => (await alarm()).alarmDisarm,
  },
  {
    group: "Cluster",
    name: "quota set",
    summary: "Limits the size of a prefix, or the request rate of a user",
    load: async () => (await quota()).quotaSet,
  },
  {
    group: "Cluster",
    name: "quota list",
    summary: "Lists the quotas and their usage",
    load: async () => (await quota()).quotaList,
  },
  {
    group: "Cluster",
    name: "quota delete",
    summary: "Deletes a quota",
    load: async () => (await quota()).quotaDelete,
  },
  {
    group: "Cluster",
    name: "defrag",
    summary: "Defragments the members' stores",
    load: async () => (await import("./commands/defrag.ts")).defrag,
  },
  {
    group: "Cluster",
    name: "snapshot save",
    // etcdctl has no other snapshot command, so it accepts this abbreviation.
    aliases: ["snapshot s"],
    summary: "Saves a snapshot of a member's store to a file",
    load: async () => (await import("./commands/snapshot-save.ts")).snapshotSave,
  },
  ...["snapshot restore", "snapshot status"].map(
    (name): CtlCommandEntry => ({
      group: "Cluster",
      name,
      summary: `Same as etcdutl ${name}`,
      load: async () => (await import("./commands/offline.ts")).offlineCommand(name),
    }),
  ),
  {
    group: "Cluster",
    name: "move-leader",
    summary: "Transfers leadership to another member",
    load: async () => (await import("./commands/move-leader.ts")).moveLeader,
  },
  {
    group: "Cluster",
    name: "downgrade validate",
    summary: "Checks whether the cluster can be downgraded",
    load: async () => (await downgrade()).downgradeValidate,
  },
  {
    group: "Cluster",
    name: "downgrade enable",
    summary: "Starts a downgrade to an older version",
    load: async () => (await downgrade()).downgradeEnable,
  },
  {
    group: "Cluster",
    name: "downgrade cancel",
    summary: "Cancels a downgrade",
    load: async () => (await downgrade()).downgradeCancel,
  },
  {
    group: "Utility",
    name: "check perf",
    summary: "Checks whether the cluster keeps up with a load",
    load: async () => (await import("./commands/check-perf.ts")).checkPerf,
  },
  {
    group: "Utility",
    name: "check datascale",
    summary: "Checks how much memory a number of keys takes",
    load: async () => (await import("./commands/check-datascale.ts")).checkDatascale,
  },
  {
    group: "Utility",
    name: "make-mirror",
    summary: "Mirrors keys to another cluster",
    load: async () => (await import("./commands/make-mirror.ts")).makeMirror,
  },
];

/** Commands of the v2 API. */
export const CLUSTER_COMMANDS_V2: readonly CtlCommandEntry[] = [
  HEALTH,
  {
    group: "Cluster",
    name: "cluster-health",
    summary: "Checks the health of each member",
    load: async () => (await import("./v2/cluster-health.ts")).clusterHealth,
  },
  {
    group: "Cluster",
    name: "backup",
    summary: "Copies a member's store into a new data directory",
    load: async () => (await import("./v2/backup.ts")).backup,
  },
  {
    group: "Cluster",
    name: "member list",
    summary: "Lists the members and the leader",
    load: async () => (await memberV2()).memberListV2,
  },
  {
    group: "Cluster",
    name: "member add",
    summary: "Adds a member",
    load: async () => (await memberV2()).memberAddV2,
  },
  {
    group: "Cluster",
    name: "member remove",
    summary: "Removes a member",
    load: async () => (await memberV2()).memberRemoveV2,
  },
  {
    group: "Cluster",
    name: "member update",
    summary: "Changes a member's peer URLs",
    load: async () => (await memberV2()).memberUpdateV2,
  },
];
