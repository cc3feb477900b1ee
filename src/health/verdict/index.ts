/** Derives the cluster's health from the responses at its client URLs, for any release. No I/O. */
export * from "./answers.ts";
export { differentClusters, type EndpointCluster } from "./endpoint-clusters.ts";
export { HELD_METRIC, PRIORITY_METRIC } from "./fallback.ts";
export { checkMember, clusterVerdict } from "./member-check.ts";
export { absenceOf, memberPollOf, type MemberPoll } from "./member-poll.ts";
export { type Answers, hasLeader, mergeAnswers, type OtherEndpoint } from "./merge.ts";
export { MetricsPage } from "./metrics-page.ts";
export { parseRepairEvents, type RepairEventRow } from "./repair-events.ts";
export { foreignAddresses, parseSelfReport } from "./self-report.ts";
export { tlsHintOf, tlsRemedyOf } from "./tls-problem.ts";
export { type Assessment, assessPoll, type ClusterPoll } from "./verdict.ts";
