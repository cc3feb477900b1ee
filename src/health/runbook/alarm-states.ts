/** Problems that are diagnosed from the cluster's alarms. */
import { flagsAt } from "./place.ts";
import { related } from "./relations.ts";
import {
  enlargeDisk,
  freeSpace,
  withCommands,
  error,
  type Facts,
  type CompactionFacts,
  RAISE_MEMORY,
  raiseQuota,
  type RunbookRow,
  warning,
} from "./row.ts";

const DISARM_COMMAND = "holdfast ctl alarm disarm";
const DISARM = `\`${DISARM_COMMAND}\``;
const PUTS_REFUSED = "puts are refused, while reads and deletes work";

type NoSpaceFacts = CompactionFacts & {
  /** Set if the member clears the alarm once there is space. etcd and 0.8.0 do not. */
  readonly clearsItself?: true | undefined;
  /** Whether the quota counts the whole file, as etcd's does. */
  readonly needsDefrag?: boolean;
  /** The key prefixes that take the most space, with their history. Shown only to root. */
  readonly prefixes?: readonly { readonly prefix: string; readonly size: string }[] | undefined;
};

function noSpace(cause: string, facts: Facts<NoSpaceFacts>, otherwise: string): RunbookRow {
  const { clearsItself, needsDefrag, prefixes = [] } = facts;
  const disarm = clearsItself ? [] : [DISARM_COMMAND];
  const defrag = needsDefrag ? ["holdfast ctl defrag --cluster"] : [];
  const { action, commands } = freeSpace(facts, otherwise, ...defrag, ...disarm);
  const sizes = prefixes.map(({ prefix, size }) => `${prefix} ${size}`).join(", ");
  const largest = sizes && `; the largest prefixes, with their history: ${sizes}`;
  const end = clearsItself ? "; the alarm clears itself below 90 %" : "";
  const row = error(`alarm NOSPACE: ${cause}${largest}`, PUTS_REFUSED, action + end);
  return withCommands(row, ...commands);
}

export const ALARM_STATES = {
  /**
   * The members' stores have diverged, and no majority has the same data. See
   * [Repair one member](docs/operating/one-member.md).
   */
  "corrupt-cluster": (_: Facts) =>
    error(
      "alarm CORRUPT for all members: their states differ, and no majority agrees yet",
      "all requests are rejected; any member may hold the only correct copy",
      "start any stopped members, and the alarm clears once a majority has repaired the rest; " +
        "if it stays, compare them with `holdfast ctl repair log`, run `holdfast ctl member " +
        `remove\` for the member that you do not trust (keep its data directory), then ${DISARM}`,
    ),
  /**
   * A member has the CORRUPT alarm, and is not repairing itself. See
   * [Repair one member](docs/operating/one-member.md).
   */
  "corrupt-member": (_: Facts) =>
    error(
      "alarm CORRUPT: its store is corrupt or differs from the others'",
      "it may hold the only copy of the data",
      "`holdfast ctl repair log` shows what was found; without a healthy peer, copy its data " +
        "directory, then restore a backup with `holdfast utl snapshot restore`",
    ),
  /**
   * The NOSPACE alarm is active, because the store reached `--quota-backend-bytes` or a write would
   * have exceeded it. See [Capacity](docs/operating/capacity.md).
   *
   * `percent` is how much of the quota is in use. It is set only if usage is well below the quota.
   */
  "quota-exceeded": related(
    ({ largerQuota }) => ({
      explains: largerQuota === undefined ? ["quota-use"] : ["quota-setting", "quota-use"],
      isClusterWide: true,
    }),
    (facts: Facts<NoSpaceFacts & { percent?: number; largerQuota?: number }>) => {
      if (facts.largerQuota !== undefined) {
        return error(
          "alarm NOSPACE: the storage quota is used up, and is smaller than that of other voters",
          PUTS_REFUSED,
          `restart it with --quota-backend-bytes=${facts.largerQuota}${flagsAt(facts.place)}; ` +
            `if the alarm stays, ${DISARM}`,
        );
      }
      if (facts.percent === undefined) {
        return noSpace("the storage quota is used up", facts, raiseQuota(facts));
      }
      const cause =
        `${facts.percent} % of the storage quota is in use: a write was larger than the rest of ` +
        "the quota, or space has just been freed";
      return noSpace(cause, { ...facts, clearsItself: undefined }, raiseQuota(facts));
    },
  ),
  /** An operator has raised the NOSPACE alarm. It does not clear itself. */
  "nospace-raised-by-hand": (_: Facts) =>
    withCommands(
      error("alarm NOSPACE: an operator has raised it", PUTS_REFUSED, `to allow puts, ${DISARM}`),
      DISARM_COMMAND,
    ),
  /**
   * The NOSPACE alarm is active, because keys, revisions and leases use all the memory that is
   * allowed for them. See [Capacity](docs/operating/capacity.md).
   */
  "key-index-full": related(
    { explains: ["index-use"], isClusterWide: true },
    (facts: Facts<NoSpaceFacts>) =>
      noSpace(
        "keys, revisions and leases have used up their share of its memory limit",
        facts,
        RAISE_MEMORY,
      ),
  ),
  /**
   * The NOSPACE alarm is active, because free disk space fell below the disk reserve. See
   * [Capacity](docs/operating/capacity.md).
   */
  "disk-full": related(
    { explains: ["disk-use"] },
    ({ place, isReplica, refusesPuts }: Facts<{ isReplica?: true; refusesPuts?: boolean }>) =>
      isReplica
        ? error(
            "its disk is nearly full",
            "this replica stops if the disk fills up",
            enlargeDisk(place),
          )
        : error(
            "alarm NOSPACE: its disk is nearly full",
            refusesPuts
              ? PUTS_REFUSED
              : "puts still work, but this member stops if the disk fills up",
            `${enlargeDisk(place)}, and the alarm clears`,
          ),
  ),
  /** A member has an alarm, but does not provide a health report that gives the cause. */
  "alarm-unexplained": ({ alarm }: Facts<{ alarm: string }>) =>
    error(
      `alarm ${alarm}, and the member does not say why`,
      "writes may be rejected while the alarm is active",
      `read its log, check its disk with \`df\`, remove the cause, then ${DISARM}`,
    ),
  /** An alarm is still active for a member that has been removed. */
  "alarm-of-removed-member": related(
    ({ alarm }) => (alarm === "TIME_TRAVEL" ? { kind: "redundancy" } : {}),
    ({ alarm, id }: Facts<{ alarm: string; id: string }>) =>
      withCommands(
        warning(
          `alarm ${alarm} of removed member ${id}`,
          // The alarm may still be in effect: one that was restored from a snapshot or raised
          // manually can have an ID that this cluster never removed.
          alarm === "NOSPACE" || alarm === "CORRUPT"
            ? "writes may be rejected while the alarm is active"
            : "none; the member is gone or is being replaced",
          `if it stays for more than a minute, ${DISARM}`,
        ),
        DISARM_COMMAND,
      ),
  ),
};
