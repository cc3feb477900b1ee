export {
  fetchCluster,
  fetchDowngradeEnabled,
  fetchIdentity,
  fetchVersions,
} from "./fetch.ts";
export { calleeOf, callerOf, fetchPeerReports } from "./report.ts";
export { openPeers } from "./peers.ts";
export type { PeerOptions, Peers } from "./types.ts";
