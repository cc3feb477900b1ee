/** Fetches the cluster report, which `holdfast health` prints, through the client URLs. */
export { fetchDetails, findingsAt, isDetailsUrl } from "./fetch-pages.ts";
export {
  type ClusterReader,
  listByFirst,
  listByMajority,
  QUORUM_MS,
  waitingMembers,
} from "./list-members.ts";
export { pollCluster } from "./poll.ts";
export * from "./load.ts";
export { isIdle, LOAD_COLUMNS, type LoadColumn, loadCells } from "./load-columns.ts";
