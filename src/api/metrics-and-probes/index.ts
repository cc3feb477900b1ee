export { counter, gauge, type MetricSource } from "./exposition.ts";
export { peerMetrics } from "./peer-metrics.ts";
export { openGateway } from "./routes.ts";
