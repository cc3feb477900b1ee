export { readAll } from "./body.ts";
export {
  fetchCluster,
  fetchDowngradeEnabled,
  type FetchedCluster,
  fetchMemberId,
  fetchVersions,
  type FetchOptions,
} from "./fetch.ts";
export { callerOf, surveyPeers } from "./report.ts";
export { openPeers } from "./peers.ts";
export type { PeerOptions, Peers } from "./types.ts";
