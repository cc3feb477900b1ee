/** Problems of replicas. None of them lowers the cluster's failure tolerance. */
import { flagsAt } from "./place.ts";
import { related } from "./relations.ts";
import { type Facts, warning } from "./row.ts";

export const REPLICA_STATES = {
  /** A read replica was last up to date more than 10 seconds ago. */
  "replica-lagging": related({ kind: "lag" }, ({ seconds }: Facts<{ seconds: number }>) =>
    warning(
      `this replica was last up to date ${seconds}s ago`,
      "its watches and serializable reads are late, and a recovery from it " +
        "would lose the newer writes",
      "check its link to the leader, its disk and its CPU",
    ),
  ),
  /** A member runs with `--replica`, but is a voter. */
  "replica-votes": ({ place }: Facts) =>
    warning(
      "it was started with --replica, but it is a voter",
      "writes may wait for it, and it counts toward the quorum",
      `if it is meant to vote, restart it without --replica${flagsAt(place)}; otherwise remove ` +
        "it, and add it again with `holdfast ctl member add --learner`",
    ),
};
