export { MemberStateReader } from "./member-state.ts";
export { peerMetrics } from "./peer-metrics.ts";
export { openMonitoring, clusterReportRoute } from "./routes.ts";
