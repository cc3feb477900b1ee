export { counter, gauge, type MetricSource, withAlias } from "#prometheus";
export { peerMetrics } from "./peer-metrics.ts";
export { openMonitoring } from "./routes.ts";
