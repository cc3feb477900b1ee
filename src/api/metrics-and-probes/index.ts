export { counter, gauge, type MetricSource } from "#prometheus";
export { peerMetrics } from "./peer-metrics.ts";
export { openGateway } from "./routes.ts";
