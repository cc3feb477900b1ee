/**
 * The exchange of health reports. Each host serves its own report on its peer port, and any member
 * can collect the reports of all hosts.
 */
export * from "./collector.ts";
export { Exchange, type Sender } from "./exchange.ts";
export { Relay, type RelayedClient, relayedRoutes } from "./relay.ts";
export {
  CLUSTER_HEADER,
  HOST_HEALTH,
  type HostHealth,
  REPORT_PATH,
  type Reporter,
  reportRoutes,
  REVOCATIONS_PATH,
} from "./report-routes.ts";
export * from "./revocation-lists.ts";
