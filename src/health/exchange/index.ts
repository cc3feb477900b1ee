/** Hosts pass their health reports over the peer port, and any member collects them. */
export * from "./collector.ts";
export { Exchange, type Sender } from "./exchange.ts";
export { Relay, type RelayedClient, relayedRoutes } from "./relay.ts";
export { type HostHealth, type Reporter, reportRoutes, REVOCATIONS_PATH } from "./report-routes.ts";
export * from "./revocation-lists.ts";
