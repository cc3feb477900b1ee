/** Assesses a cluster through its client URLs: what `holdfast health` prints, for any program. */
export { type Assessment, assess } from "./assess.ts";
export {
  bytesText,
  HELD_METRIC,
  type MemberRow,
  PRIORITY_METRIC,
  secondsText,
} from "./member-row.ts";
export {
  type MemberPoll,
  type ClusterPoll,
  type ClusterReader,
  pollCluster,
  listByFirst,
  listByMajority,
  waitingMembers,
} from "./poll.ts";
export { checkMember, clusterVerdict } from "./member-check.ts";
export { MetricsPage } from "./metrics-page.ts";
export { parseRepairEvents, type RepairEventRow } from "./repair-events.ts";
export { fetchDetails, isDetailsUrl, parseSelfReport } from "./self-report.ts";
export { tlsHintOf, tlsRemedyOf } from "./tls-problem.ts";
export {
  type ClusterLoad,
  heaviest,
  LOAD_HISTORY_SECONDS,
  type LoadQuery,
  type LoadRates,
  pollLoad,
  RootNeeded,
} from "./load.ts";
export { isIdle, LOAD_COLUMNS, type LoadColumn, loadCells } from "./load-columns.ts";
