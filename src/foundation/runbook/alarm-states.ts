/** Problems that are diagnosed from the cluster's alarms. */
import { error, type Facts, RAISE_MEMORY, warning } from "./row.ts";

const DISARM = "`holdfast ctl alarm disarm`";

export const ALARM_STATES = {
  "corrupt-cluster": (_: Facts) =>
    error(
      "alarm CORRUPT for all members: their states differ, and no majority agrees yet",
      "all requests are rejected; any member may hold the only correct copy",
      "start any stopped members, and the alarm clears once a majority has repaired the rest; " +
        "if it stays, compare them with `holdfast ctl repair log`, run `holdfast ctl member remove` " +
        `for the one you do not trust (keep its data directory), then ${DISARM}`,
    ),
  "corrupt-member": (_: Facts) =>
    error(
      "alarm CORRUPT: its store is corrupt or differs from the others'",
      "it may hold the only copy of the data",
      "`holdfast ctl repair log` shows what was found; without a healthy peer, copy its data " +
        "directory, then restore a backup with `holdfast utl snapshot restore`",
    ),
  "quota-exceeded": (_: Facts) =>
    error(
      "alarm NOSPACE: the storage quota is used up",
      "writes are rejected",
      `delete keys and run \`holdfast ctl compaction\`, or raise --quota-backend-bytes; then ${DISARM}`,
    ),
  "key-index-full": (_: Facts) =>
    error(
      "alarm NOSPACE: keys, revisions and leases have used up their share of its memory limit",
      "writes are rejected",
      `delete keys, run \`holdfast ctl compaction\` and then ${DISARM}; or ${RAISE_MEMORY}`,
    ),
  "disk-full": (_: Facts) =>
    error(
      "alarm NOSPACE although the quota is not used up: its disk may be nearly full",
      "writes are rejected unless a quorum of the others has space",
      "check with `df` and free space, and the alarm clears; if there is enough, a write may have " +
        `been larger than the rest of the quota: raise --quota-backend-bytes, then ${DISARM}`,
    ),
  "alarm-of-removed-member": ({ alarm, id }: Facts<{ alarm: string; id: string }>) =>
    warning(
      `alarm ${alarm} of removed member ${id}`,
      // An alarm restored from a snapshot or raised manually may name an ID that was not removed.
      alarm === "NOSPACE" || alarm === "CORRUPT"
        ? "writes may be rejected while it stands"
        : "none; the member is gone or is being replaced",
      `if it stays for more than a minute, ${DISARM}`,
    ),
};
